# The world is what takes time when it runs; the tests are what takes time to compile.
file(GLOB WORLD_SOURCES CONFIGURE_DEPENDS world/*.cc chaos/*.cc)
add_library(sim_world STATIC ${WORLD_SOURCES})
target_link_libraries(sim_world PUBLIC hearsay_gossip hearsay_options)
hearsay_unite(sim_world)

file(GLOB SIM_SOURCES CONFIGURE_DEPENDS *_test.cc)
add_executable(sim_tests ${SIM_SOURCES})
target_link_libraries(sim_tests PRIVATE sim_world hearsay_catch)
hearsay_test_sources(sim_tests)
hearsay_unite_tests(sim_tests)

file(GLOB LOAD_SOURCES CONFIGURE_DEPENDS load/*.cc churn/*.cc)
list(FILTER LOAD_SOURCES EXCLUDE REGEX "_test\\.cc$")
add_library(sim_load STATIC ${LOAD_SOURCES})
target_link_libraries(sim_load PUBLIC sim_world)
hearsay_unite(sim_load AS_ONE)

# The tests in bandwidth/ and churn/ are a unity group of their own. sim_bandwidth is a program of
# them alone, which is quicker to rebuild while tuning the engine.
file(GLOB BANDWIDTH_SOURCES CONFIGURE_DEPENDS bandwidth/*_test.cc churn/*_test.cc)
set_source_files_properties(${BANDWIDTH_SOURCES} PROPERTIES UNITY_GROUP bandwidth)
add_executable(sim_bandwidth EXCLUDE_FROM_ALL)
hearsay_test_sources(sim_bandwidth)
foreach(NAME sim_tests sim_bandwidth)
  target_sources(${NAME} PRIVATE ${BANDWIDTH_SOURCES})
  target_link_libraries(${NAME} PRIVATE sim_load hearsay_catch)
  hearsay_link_first(${NAME} hearsay_gossip sim_world sim_load)
  set_target_properties(${NAME} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
endforeach()

# The limit only ends a hang. On a slow machine the longest simulation needs 55 minutes of a core, and the
# runner starts three on two cores.
set(LONG_TIMEOUT 10800)

# Networks that last: a program of its own, for the same reason.
file(GLOB YEARS_SOURCES CONFIGURE_DEPENDS years/*.cc)
add_executable(sim_years ${YEARS_SOURCES})
target_link_libraries(sim_years PRIVATE sim_stories hearsay_catch)
hearsay_test_sources(sim_years)
hearsay_link_first(sim_years hearsay_gossip sim_world sim_load hearsay_messaging sim_stories)
set_target_properties(sim_years PROPERTIES UNITY_BUILD ON)
add_test(NAME sim_years COMMAND sim_years)
set_tests_properties(sim_years PROPERTIES LABELS sim TIMEOUT 1800)
add_test(NAME sim_years_long COMMAND sim_years "[two_years]")
set_tests_properties(sim_years_long PROPERTIES LABELS "sim;long" TIMEOUT ${LONG_TIMEOUT}
  ENVIRONMENT HEARSAY_SIM_PASSING=10000)

# Hosts with several addresses: likewise.
add_executable(sim_paths paths/paths_test.cc)
target_link_libraries(sim_paths PRIVATE sim_world hearsay_catch)
hearsay_test_sources(sim_paths)
hearsay_link_first(sim_paths hearsay_gossip sim_world)
add_test(NAME sim_paths COMMAND sim_paths)
add_test(NAME sim_paths_long COMMAND sim_paths)
set_tests_properties(sim_paths PROPERTIES LABELS sim TIMEOUT 1800)
set_tests_properties(sim_paths_long PROPERTIES LABELS "sim;long" TIMEOUT ${LONG_TIMEOUT}
  ENVIRONMENT HEARSAY_SIM_SEEDS=500)

# Programs on top of the engines. sim_programs is a program of their tests alone.
file(GLOB STORY_SOURCES CONFIGURE_DEPENDS programs/*.cc)
list(FILTER STORY_SOURCES EXCLUDE REGEX "_test\\.cc$")
add_library(sim_stories STATIC ${STORY_SOURCES})
target_link_libraries(sim_stories PUBLIC sim_load hearsay_job_store)
hearsay_unite(sim_stories AS_ONE)
add_executable(sim_programs EXCLUDE_FROM_ALL)
hearsay_test_sources(sim_programs)
foreach(NAME sim_tests sim_programs)
  target_sources(${NAME} PRIVATE programs/programs_test.cc programs/cases_test.cc
    programs/requests_test.cc programs/routes_test.cc programs/positions_test.cc programs/catch_up_test.cc
    programs/slow_line_test.cc programs/judge_test.cc programs/group_clocks_test.cc
    programs/reader_clocks_test.cc programs/route_history_test.cc programs/backlog_test.cc
    programs/full_store_test.cc)
  target_link_libraries(${NAME} PRIVATE sim_stories hearsay_catch)
  hearsay_link_first(${NAME} hearsay_gossip sim_world sim_load hearsay_messaging sim_stories)
endforeach()

add_test(NAME exemptions COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/exemptions_test.py")
set_tests_properties(exemptions PROPERTIES LABELS source)

# Durable queues, on those daemons.
file(GLOB QUEUE_SOURCES CONFIGURE_DEPENDS queues/*.cc)
add_executable(sim_queues ${QUEUE_SOURCES})
target_link_libraries(sim_queues PRIVATE sim_stories hearsay_catch)
hearsay_test_sources(sim_queues)
hearsay_link_first(sim_queues hearsay_gossip sim_world sim_load hearsay_messaging sim_stories)
set_target_properties(sim_queues PROPERTIES UNITY_BUILD ON)
add_test(NAME sim_queues COMMAND sim_queues)
add_test(NAME sim_queues_long COMMAND sim_queues "[story],[many]")
set_tests_properties(sim_queues PROPERTIES LABELS sim TIMEOUT 1800)
set_tests_properties(sim_queues_long PROPERTIES LABELS "sim;long" TIMEOUT ${LONG_TIMEOUT}
  ENVIRONMENT HEARSAY_SIM_SEEDS=500)

# CI runs only this simulation under sanitizers, where all of sim_tests takes minutes to compile.
if(HEARSAY_SANITIZE)
  add_executable(sim_invariant bandwidth/invariant_test.cc)
  target_link_libraries(sim_invariant PRIVATE sim_load hearsay_catch)
  hearsay_test_sources(sim_invariant)
  hearsay_link_first(sim_invariant hearsay_gossip sim_world sim_load)
endif()

# sim_part(NAME LABELS CASES [VARIABLE=VALUE...])
function(sim_part NAME LABELS CASES)
  set(PROGRAM sim_tests)
  if(HEARSAY_SANITIZE AND NAME STREQUAL sim_invariant)
    set(PROGRAM sim_invariant)
  endif()
  add_test(NAME ${NAME} COMMAND ${PROGRAM} "${CASES}")
  set_tests_properties(${NAME} PROPERTIES LABELS "${LABELS}" TIMEOUT 1800)
  if("long" IN_LIST LABELS)
    set_tests_properties(${NAME} PROPERTIES TIMEOUT ${LONG_TIMEOUT})
  endif()
  set_property(TEST ${NAME} PROPERTY ENVIRONMENT ${ARGN})
endfunction()

set(OTHERS "~[.]~[long]~[chaos]~[hostile]~[hours]~[liveness]~[liars]~[invariant]~[slow_links]~[churn]~[programs]\
~[routed]")
sim_part(sim_tests sim ${OTHERS}
  HEARSAY_SIM_SEEDS=25 HEARSAY_SIM_ASKED=24 HEARSAY_SIM_KEPT=24 HEARSAY_SIM_DAY_NODES=6)
sim_part(sim_hostile sim "[hostile]~[long]")
sim_part(sim_liars sim "[liars]~[long]" HEARSAY_SIM_MESSAGES=100)
sim_part(sim_liveness sim "[liveness]~[long]" HEARSAY_SIM_REPEATS=1)
sim_part(sim_chaos sim "[chaos][even]")
sim_part(sim_hours sim "[hours][even]" HEARSAY_SIM_HOURS=20)
sim_part(sim_invariant sim "[invariant]" HEARSAY_SIM_SEEDS=6)
sim_part(sim_churn sim "[churn]" HEARSAY_SIM_SEEDS=6)
sim_part(sim_programs sim "[programs]" HEARSAY_SIM_SEEDS=24)
sim_part(sim_routed sim "[routed]" HEARSAY_SIM_SEEDS=24)
# The named cases of the flood once more, with every topic routed.
sim_part(sim_programs_routed sim "[programs]~[flood]~[requests]~[judge]" HEARSAY_SIM_ROUTED=1)
sim_part(sim_slow_links sim "[slow_links]")

# The same code with more seeds, hosts and hours: for what is rare.
sim_part(sim_long "sim;long" "[long]")
sim_part(sim_tests_long "sim;long" ${OTHERS})
sim_part(sim_liveness_long "sim;long" "[liveness]~[long]")
sim_part(sim_liars_long "sim;long" "[liars]~[long]")
sim_part(sim_invariant_long "sim;long" "[invariant]")
sim_part(sim_churn_long "sim;long" "[churn]" HEARSAY_SIM_SEEDS=100)
sim_part(sim_programs_long "sim;long" "[programs]" HEARSAY_SIM_SEEDS=500)
sim_part(sim_routed_long "sim;long" "[routed]" HEARSAY_SIM_SEEDS=500)
sim_part(sim_chaos_long "sim;long" "[chaos][odd]")
sim_part(sim_hours_even_long "sim;long" "[hours][even]")
sim_part(sim_hours_odd_long "sim;long" "[hours][odd]")
