find_package(Catch2 REQUIRED)

# Catch2 2 (Debian 12) and 3 (Debian 13) differ in headers and in who provides main(): the
# difference lives in tests/catch.h and here.
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
  add_library(hearsay_catch INTERFACE)
  target_link_libraries(hearsay_catch INTERFACE Catch2::Catch2WithMain)
else()
  add_library(hearsay_catch STATIC catch_main.cc)
  # Catch2's own std::regex: g++ 12 sees phantoms in it under -fsanitize (GCC bug 105562).
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set_source_files_properties(catch_main.cc PROPERTIES COMPILE_OPTIONS -Wno-maybe-uninitialized)
  endif()
  target_compile_options(hearsay_catch PRIVATE -O0)
  # No try block around each assertion: an exception ends the case, which fails all the same.
  target_compile_definitions(hearsay_catch PUBLIC CATCH_CONFIG_FAST_COMPILE)
  target_link_libraries(hearsay_catch PUBLIC Catch2::Catch2 PRIVATE hearsay_options)
endif()

# hearsay_test_sources(TARGET): compiled for one short run. Reading Catch2 is most of the work, so all
# programs share one precompiled header; with that, g++ 12 crashes when it optimises.
function(hearsay_test_sources TARGET)
  target_compile_options(${TARGET} PRIVATE -O0 $<$<CXX_COMPILER_ID:GNU>:-fpch-preprocess>)
  if(CCACHE)
    # What ccache wants to know before it keeps what was compiled with a precompiled header.
    set_target_properties(${TARGET} PROPERTIES
      CXX_COMPILER_LAUNCHER "env;CCACHE_SLOPPINESS=pch_defines,time_macros;${CCACHE}")
  endif()
  if(NOT "${TARGET}" STREQUAL precompiled)
    target_precompile_headers(${TARGET} REUSE_FROM precompiled)
  endif()
endfunction()

# Holds that header, and has no definitions of its own, or the others could not take it over.
add_executable(precompiled precompiled.cc)
target_link_libraries(precompiled PRIVATE hearsay_options hearsay_catch)
target_precompile_headers(precompiled PRIVATE catch.h
  <algorithm> <fstream> <functional> <map> <memory> <optional> <random> <set> <span> <string> <vector>
  <chrono> <deque> <filesystem> <sstream> <thread> <unordered_map> <variant>)
hearsay_test_sources(precompiled)

# hearsay_test(NAME LABEL unit LINK libs...): one Catch2 program of every *_test.cc below the caller.
function(hearsay_test NAME)
  cmake_parse_arguments(ARG "" "LABEL" "LINK" ${ARGN})
  file(GLOB_RECURSE SOURCES CONFIGURE_DEPENDS *.cc)
  add_executable(${NAME} ${SOURCES})
  target_link_libraries(${NAME} PRIVATE ${ARG_LINK} hearsay_options hearsay_catch)
  hearsay_test_sources(${NAME})
  add_test(NAME ${NAME} COMMAND ${NAME})
  set_tests_properties(${NAME} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT 300)
endfunction()

add_test(NAME tidy COMMAND python3 "${CMAKE_SOURCE_DIR}/tests/tidy.py" WORKING_DIRECTORY "${CMAKE_SOURCE_DIR}")
add_test(NAME core_is_pure
  COMMAND "${CMAKE_SOURCE_DIR}/tests/core_is_pure.sh" "$<TARGET_FILE:hearsay_gossip>" "${CMAKE_CXX_COMPILER}")
add_test(NAME docs COMMAND python3 "${CMAKE_SOURCE_DIR}/tests/docs_test.py")
set_tests_properties(tidy core_is_pure docs PROPERTIES LABELS unit)

add_subdirectory(plugins)
foreach(FOLDER crypto wire config gossip daemon client handlers)
  add_subdirectory(unit/${FOLDER})
endforeach()
add_subdirectory(sim)
add_subdirectory(fuzz)
add_subdirectory(e2e)
add_subdirectory(compat)
add_subdirectory(interop)
add_subdirectory(examples)
add_subdirectory(web)
add_subdirectory(cluster)
add_subdirectory(bench)
