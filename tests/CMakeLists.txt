find_package(Catch2 REQUIRED)

# Catch2 2 (Debian 12) and 3 (Debian 13) differ in headers and in who provides main(): the
# difference lives in tests/catch.h and here.
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
  add_library(hearsay_catch INTERFACE)
  target_link_libraries(hearsay_catch INTERFACE Catch2::Catch2WithMain)
elseif(HEARSAY_QUICK AND TARGET Catch2::Catch2WithMain)
  # Debian's build of it is there already, and optimised.
  add_library(hearsay_catch INTERFACE)
  target_compile_definitions(hearsay_catch INTERFACE CATCH_CONFIG_FAST_COMPILE)
  target_link_libraries(hearsay_catch INTERFACE Catch2::Catch2WithMain)
else()
  add_library(hearsay_catch STATIC catch_main.cc)
  # Catch2's own std::regex: g++ 12 sees phantoms in it under -fsanitize (GCC bug 105562).
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set_source_files_properties(catch_main.cc PROPERTIES COMPILE_OPTIONS -Wno-maybe-uninitialized)
  endif()
  target_compile_options(hearsay_catch PRIVATE ${HEARSAY_UNOPTIMISED})
  # No try block around each assertion: an exception ends the case, which fails all the same.
  target_compile_definitions(hearsay_catch PUBLIC CATCH_CONFIG_FAST_COMPILE)
  target_link_libraries(hearsay_catch PUBLIC Catch2::Catch2 PRIVATE hearsay_options)
endif()

# hearsay_test_sources(TARGET [PREFER_CLANG]): compiled for one short run. Reading Catch2 is most of the work, so all
# programs share one precompiled header; with that, g++ 12 crashes when it optimises.
function(hearsay_test_sources TARGET)
  target_compile_options(${TARGET} PRIVATE ${HEARSAY_UNOPTIMISED} $<$<CXX_COMPILER_ID:GNU>:-fpch-preprocess>)
  if(CCACHE AND NOT HEARSAY_QUICK)
    # What ccache wants to know before it keeps what was compiled with a precompiled header.
    set_target_properties(${TARGET} PROPERTIES
      CXX_COMPILER_LAUNCHER "env;CCACHE_SLOPPINESS=pch_defines,time_macros;${CMAKE_CXX_COMPILER_LAUNCHER}")
  endif()
  if(WITH_CLANG AND "PREFER_CLANG" IN_LIST ARGN)
    set_property(TARGET ${TARGET} PROPERTY CXX_COMPILER_LAUNCHER ${WITH_CLANG})
    target_precompile_headers(${TARGET} REUSE_FROM precompiled_by_clang)
  elseif(NOT "${TARGET}" MATCHES "^precompiled")
    target_precompile_headers(${TARGET} REUSE_FROM precompiled)
  endif()
endfunction()

# hearsay_precompiled(NAME): holds that header, and has no definitions of its own, or the others could not take it over.
function(hearsay_precompiled NAME)
  add_executable(${NAME} precompiled.cc)
  target_link_libraries(${NAME} PRIVATE hearsay_options hearsay_catch)
  target_precompile_headers(${NAME} PRIVATE <tests/catch.h>  # CMake would make "catch.h" an absolute path
    <algorithm> <fstream> <functional> <map> <memory> <optional> <random> <set> <span> <string> <vector>
    <chrono> <deque> <filesystem> <sstream> <thread> <unordered_map> <variant>)
  hearsay_test_sources(${NAME})
endfunction()
hearsay_precompiled(precompiled)

# clang compiles unoptimised code sooner. The sanitized builds keep g++, and with it the warnings about unit tests.
find_program(HEARSAY_TEST_CLANG clang++ DOC "Compiles the unit tests of a quick build; OFF leaves them to g++")
if(HEARSAY_TEST_CLANG AND HEARSAY_QUICK AND NOT HEARSAY_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  set(WITH_CLANG python3 "${CMAKE_CURRENT_SOURCE_DIR}/tools/with_clang.py" "${HEARSAY_TEST_CLANG}"
    "${CMAKE_CXX_COMPILER}" ${CMAKE_CXX_COMPILER_LAUNCHER})
  hearsay_precompiled(precompiled_by_clang)
  set_property(TARGET precompiled_by_clang PROPERTY CXX_COMPILER_LAUNCHER ${WITH_CLANG})
endif()

# hearsay_unite_tests(NAME): a quick or package build compiles the program's *_test.cc as one. NAME_apart is
# the same file by file: for whoever works on one of them, and for editors.
function(hearsay_unite_tests NAME)
  if(NOT HEARSAY_QUICK AND NOT HEARSAY_PACKAGE)
    return()
  endif()
  add_executable(${NAME}_apart EXCLUDE_FROM_ALL)
  hearsay_test_sources(${NAME}_apart)
  foreach(WHAT LINK_LIBRARIES LINK_OPTIONS COMPILE_DEFINITIONS INCLUDE_DIRECTORIES SOURCES)
    get_property(${WHAT} TARGET ${NAME} PROPERTY ${WHAT})
    set_property(TARGET ${NAME}_apart PROPERTY ${WHAT} ${${WHAT}})
  endforeach()
  get_property(NEEDS TARGET ${NAME} PROPERTY MANUALLY_ADDED_DEPENDENCIES)
  list(REMOVE_ITEM NEEDS precompiled_by_clang)
  add_dependencies(${NAME}_apart precompiled ${NEEDS})
  set(TESTS ${SOURCES})
  list(FILTER TESTS INCLUDE REGEX "_test\\.cc$")
  list(REMOVE_ITEM SOURCES ${TESTS})
  set(UNITE "${PROJECT_SOURCE_DIR}/tests/tools/unite.py")
  add_custom_command(OUTPUT united.cc COMMAND python3 "${UNITE}" united.cc ${TESTS}
    DEPENDS "${UNITE}" ${TESTS} VERBATIM)
  set_property(TARGET ${NAME} PROPERTY SOURCES "${CMAKE_CURRENT_BINARY_DIR}/united.cc" ${SOURCES})
endfunction()

# hearsay_link_first(NAME library...): of a template that several objects have made, the linker keeps the
# first. That is to be the optimised one, not the test's.
function(hearsay_link_first NAME)
  list(TRANSFORM ARGN REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE FILES)
  target_link_options(${NAME} PRIVATE -Wl,--whole-archive ${FILES} -Wl,--no-whole-archive)
endfunction()

add_library(test_paths STATIC support/paths.cc)
target_link_libraries(test_paths PRIVATE hearsay_options)
target_compile_definitions(test_paths PRIVATE
  HEARSAY_SOURCE_DIR="${PROJECT_SOURCE_DIR}" HEARSAY_BUILD_DIR="${PROJECT_BINARY_DIR}")

# hearsay_test(NAME LABEL unit LINK libs... [ALSO folders...] [WITHOUT folder]): one Catch2 program of every
# *_test.cc below the caller.
function(hearsay_test NAME)
  cmake_parse_arguments(ARG "" "LABEL;WITHOUT" "LINK;ALSO" ${ARGN})
  list(TRANSFORM ARG_ALSO REPLACE ".+" "${PROJECT_SOURCE_DIR}/tests/unit/\\0/*.cc")
  file(GLOB_RECURSE SOURCES CONFIGURE_DEPENDS *.cc ${ARG_ALSO})
  if(ARG_WITHOUT)
    list(FILTER SOURCES EXCLUDE REGEX "/tests/unit/${ARG_WITHOUT}/")
  endif()
  add_executable(${NAME} ${SOURCES})
  target_link_libraries(${NAME} PRIVATE ${ARG_LINK} test_paths hearsay_options hearsay_catch)
  hearsay_test_sources(${NAME} PREFER_CLANG)
  add_test(NAME ${NAME} COMMAND ${NAME})
  set_tests_properties(${NAME} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT 900)
  if(HEARSAY_SANITIZE MATCHES thread)  # gossip_tests has then taken 13 minutes on a busy machine
    set_tests_properties(${NAME} PROPERTIES TIMEOUT 2700)
  endif()
  # When the caller has said all about it.
  cmake_language(EVAL CODE "cmake_language(DEFER CALL hearsay_unite_tests ${NAME})")
endfunction()

# hearsay_script(NAME LABELS script argument...): a test in Python, told where all programs are.
function(hearsay_script NAME LABELS)
  add_test(NAME "${NAME}" COMMAND python3 ${ARGN} WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties("${NAME}" PROPERTIES LABELS "${LABELS}" SKIP_RETURN_CODE 77 TIMEOUT 600)
  set_property(TEST "${NAME}" PROPERTY ENVIRONMENT "HEARSAY_BUILD=${CMAKE_BINARY_DIR}"
    HEARSAYD=$<TARGET_FILE:hearsayd> HEARSAY=$<TARGET_FILE:hearsay> HEARSAY_WEB=$<TARGET_FILE:hearsay-web>
    HEARSAY_HANDLERS=$<TARGET_FILE:hearsay-handlers> HEARSAY_LIBRARY=$<TARGET_FILE:hearsay_shared>
    PYTHONDONTWRITEBYTECODE=1)
endfunction()

# hearsay_scripts(LABEL): every NAME_test.py beside the caller, or one folder below it, is the test FOLDER_NAME,
# where FOLDER is the caller's.
function(hearsay_scripts LABEL)
  get_filename_component(FOLDER "${CMAKE_CURRENT_SOURCE_DIR}" NAME)
  file(GLOB SCRIPTS CONFIGURE_DEPENDS *_test.py */*_test.py)
  foreach(SCRIPT ${SCRIPTS})
    string(REGEX REPLACE ".*/(.*)_test\\.py$" "${FOLDER}_\\1" NAME "${SCRIPT}")
    hearsay_script(${NAME} ${LABEL} "${SCRIPT}")
    if(NAME MATCHES "_long$")
      set_tests_properties(${NAME} PROPERTIES LABELS "${LABEL};long" TIMEOUT 3600)
    endif()
  endforeach()
endfunction()

# hearsay_slow(test...): left to the second step of .ci/run, so that ./dev test stays within its budget.
function(hearsay_slow)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS slow later)
endfunction()

add_test(NAME tidy COMMAND python3 "${CMAKE_SOURCE_DIR}/tests/tidy.py" WORKING_DIRECTORY "${CMAKE_SOURCE_DIR}")
add_test(NAME core_is_pure
  COMMAND "${CMAKE_SOURCE_DIR}/tests/core_is_pure.sh" "$<TARGET_FILE:hearsay_gossip>" "${CMAKE_CXX_COMPILER}")
add_test(NAME messaging_is_pure
  COMMAND "${CMAKE_SOURCE_DIR}/tests/core_is_pure.sh" "$<TARGET_FILE:hearsay_messaging>" "${CMAKE_CXX_COMPILER}")
add_test(NAME docs COMMAND python3 "${CMAKE_SOURCE_DIR}/tests/docs_test.py")
add_test(NAME installed_docs COMMAND python3 "${CMAKE_SOURCE_DIR}/tests/installed_docs_test.py")
add_test(NAME lint COMMAND python3 tests/tools/lint_new.py WORKING_DIRECTORY "${CMAKE_SOURCE_DIR}")
add_test(NAME tools COMMAND python3 "${CMAKE_SOURCE_DIR}/tests/tools/tools_test.py")
add_test(NAME ci_runs_later COMMAND python3 "${CMAKE_SOURCE_DIR}/tests/tools/ci_test.py")
set_tests_properties(ci_runs_later PROPERTIES ENVIRONMENT "HEARSAY_BUILD=${CMAKE_BINARY_DIR}")
add_test(NAME release_check COMMAND python3 "${CMAKE_SOURCE_DIR}/tests/tools/release_check_test.py")
set_tests_properties(tidy core_is_pure messaging_is_pure docs installed_docs lint tools ci_runs_later release_check
  PROPERTIES LABELS source SKIP_RETURN_CODE 77)
set_property(TEST lint APPEND PROPERTY LABELS later)  # ./dev lint
hearsay_slow(tools release_check)

add_subdirectory(plugins)
foreach(FOLDER crypto wire config daemon/gossip daemon platform client addons/handlers addons/files addons/services)
  add_subdirectory(unit/${FOLDER})
endforeach()
add_subdirectory(sim)
set_property(DIRECTORY sim PROPERTY LABELS slow later)
add_subdirectory(fuzz)
add_subdirectory(e2e)
add_subdirectory(compat)
add_subdirectory(interop)
add_subdirectory(examples)
add_subdirectory(libraries)
add_subdirectory(web)
add_subdirectory(cluster)
add_subdirectory(bench)
