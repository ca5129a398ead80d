# Every NAME_fuzz.cc is one program, with libFuzzer or else with seeded.cc. Seeds: corpus/NAME.
add_library(fuzz_seeded OBJECT EXCLUDE_FROM_ALL seeded.cc)
target_link_libraries(fuzz_seeded PRIVATE hearsay_options)

# CI runs them in ./dev test --asan. Inputs for about a second without sanitizers.
# A number, not a time: every machine is to try the same ones.
set(RUNS_acks 5000)
set(RUNS_backup 3000)
set(RUNS_chunks 1000)
set(RUNS_config 5000)
set(RUNS_delivery 500)
set(RUNS_direct 2000)
set(RUNS_engine 100)
set(RUNS_groups 10000)
set(RUNS_handshake 500)
set(RUNS_insider 600)
set(RUNS_kept 5000)
set(RUNS_kept_file 1000)
set(RUNS_listing 2000)
set(RUNS_names 5000)
set(RUNS_offers 5000)
set(RUNS_queues 500)
set(RUNS_repair 500)
set(RUNS_routes 3000)
set(RUNS_sealed 10000)
set(RUNS_services 1000)
set(RUNS_transfer 100)

file(GLOB FUZZ_SOURCES CONFIGURE_DEPENDS *_fuzz.cc)
foreach(SOURCE ${FUZZ_SOURCES})
  get_filename_component(NAME "${SOURCE}" NAME_WE)
  add_executable(${NAME} "${SOURCE}")
  target_link_libraries(${NAME} PRIVATE
    hearsay_options hearsay_gossip hearsay_config hearsay_client hearsay_host)
  if(HEARSAY_FUZZ)
    target_link_options(${NAME} PRIVATE -fsanitize=fuzzer)
  elseif(HEARSAY_PROTOBUF OR NOT NAME STREQUAL protobuf_fuzz)
    target_link_libraries(${NAME} PRIVATE fuzz_seeded hearsay_catch)  # for its precompiled header
    hearsay_test_sources(${NAME})
    string(REGEX REPLACE "_fuzz$" "" WHAT ${NAME})
    list(APPEND RUNS_${WHAT} 30000)
    list(GET RUNS_${WHAT} 0 RUNS)
    add_test(NAME fuzz_${WHAT} COMMAND ${NAME} "${CMAKE_CURRENT_SOURCE_DIR}/corpus/${WHAT}" ${RUNS})
    set_tests_properties(fuzz_${WHAT} PROPERTIES LABELS "fuzz;later" ENVIRONMENT MALLOC_PERTURB_=165)
  endif()
endforeach()

if(HEARSAY_PROTOBUF)
  target_link_libraries(protobuf_fuzz PRIVATE hearsay_protobuf)
else()
  set_target_properties(protobuf_fuzz PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

# Whole nodes to play with, as the unit tests have them.
foreach(NAME chunks_fuzz delivery_fuzz direct_fuzz engine_fuzz groups_fuzz insider_fuzz repair_fuzz
    routes_fuzz)
  target_link_libraries(${NAME} PRIVATE fuzz_ground)
endforeach()

foreach(NAME listing_fuzz offers_fuzz transfer_fuzz)
  target_link_libraries(${NAME} PRIVATE hearsay_files)
endforeach()
target_link_libraries(services_fuzz PRIVATE hearsay_duties hearsay_services)
target_link_libraries(names_fuzz PRIVATE hearsay_names ${LDNS_LDFLAGS})
target_sources(names_fuzz PRIVATE "${PROJECT_SOURCE_DIR}/addons/services/dns/answer.cc")
foreach(PART archive file_kind source)
  target_sources(backup_fuzz PRIVATE "${PROJECT_SOURCE_DIR}/cli/backup/${PART}.cc")
endforeach()
target_sources(web_fuzz PRIVATE "${PROJECT_SOURCE_DIR}/addons/web/host_header.cc")
if(NOT HEARSAY_FUZZ)
  set_property(TEST fuzz_transfer APPEND PROPERTY LABELS clock)  # its connections have real timeouts
endif()

# Led by coverage and under sanitizers, for which all is built once more.
add_test(NAME fuzz_long COMMAND "${PROJECT_SOURCE_DIR}/dev" fuzz --seconds 10)
set_tests_properties(fuzz_long PROPERTIES LABELS "fuzz;long" TIMEOUT 10800)  # it builds the targets first
