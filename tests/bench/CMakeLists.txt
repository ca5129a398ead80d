# Micro-benchmarks: each NAME_bench.cc is one google-benchmark program. What needs whole daemons is
# in bench.py, what puts load on them in load/.
if(NOT HEARSAY_BENCH)
  return()
endif()

find_package(benchmark REQUIRED)
file(GLOB BENCH_SOURCES CONFIGURE_DEPENDS micro/*_bench.cc)
foreach(SOURCE ${BENCH_SOURCES})
  get_filename_component(NAME "${SOURCE}" NAME_WE)
  add_executable(${NAME} "${SOURCE}")
  target_link_libraries(${NAME} PRIVATE
    hearsay_host hearsay_client hearsay_options benchmark::benchmark
    benchmark::benchmark_main Threads::Threads)
  # Nothing is timed here: ./dev test --long notices a benchmark that no longer runs to its end.
  add_test(NAME ${NAME} COMMAND ${NAME} --benchmark_min_time=0.001)
  set_tests_properties(${NAME} PROPERTIES LABELS "unit;long" TIMEOUT 600)
endforeach()
target_link_libraries(codec_bench PRIVATE hearsay_protobuf)

# What publishes and reads in the throughput benchmarks, for all systems. Zenoh needs its own
# library, and is left out where that is not installed.
file(GLOB LOAD_SOURCES CONFIGURE_DEPENDS load/*.cc)
add_executable(hearsay_load ${LOAD_SOURCES} peers/library_link.cc peers/links.cc)
target_link_libraries(hearsay_load PRIVATE hearsay_base)

# Debian has no Zenoh: -Dzenohc_ROOT=DIRECTORY says where it is.
find_package(zenohc QUIET)
if(zenohc_FOUND)
  target_sources(hearsay_load PRIVATE peers/zenoh_link.cc)
  target_compile_definitions(hearsay_load PRIVATE HEARSAY_LOAD_ZENOH)
  target_link_libraries(hearsay_load PRIVATE zenohc::lib)
endif()

# One node's engine and verify pool, fed without sockets.
file(GLOB RELAY_SOURCES CONFIGURE_DEPENDS relay/*.cc)
add_executable(hearsay_relay ${RELAY_SOURCES})
target_link_libraries(hearsay_relay PRIVATE hearsay_host hearsay_options Threads::Threads)
