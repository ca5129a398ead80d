# What HEARSAY_QUICK does: the same programs for less of the compiler's time. Headers of others are read
# once, and what only talks to people is not optimised (docs/decisions/building.md). Included when all targets exist.

set(CORE_HEADERS <algorithm> <array> <chrono> <deque> <functional> <map> <memory> <optional> <set>
  <span> <string> <unordered_map> <variant> <vector>)
file(CONFIGURE OUTPUT generated/nothing.cc CONTENT "")

# hearsay_headers(NAME LEVEL header...): g++ takes a precompiled header only with the flags that made it.
function(hearsay_headers NAME LEVEL)
  add_library(${NAME} OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/generated/nothing.cc")
  target_link_libraries(${NAME} PRIVATE hearsay_options)
  target_compile_options(${NAME} PRIVATE ${LEVEL})
  target_precompile_headers(${NAME} PRIVATE ${CORE_HEADERS} <filesystem> <fstream> <sstream> ${ARGN})
endfunction()
hearsay_headers(standard_headers ${HEARSAY_LIGHTLY_OPTIMISED})
hearsay_headers(command_headers "${HEARSAY_UNOPTIMISED}" <nlohmann/json.hpp>)

function(hearsay_reuse TARGET HEADERS LEVEL)
  target_compile_options(${TARGET} PRIVATE ${LEVEL} -fPIC -fpch-preprocess)
  target_precompile_headers(${TARGET} REUSE_FROM ${HEADERS})
endfunction()

function(hearsay_quicken FOLDER)
  get_directory_property(TARGETS DIRECTORY "${FOLDER}" BUILDSYSTEM_TARGETS)
  foreach(NAME ${TARGETS})
    get_target_property(TYPE ${NAME} TYPE)
    get_target_property(LINKS ${NAME} LINK_LIBRARIES)
    get_target_property(REUSES ${NAME} PRECOMPILE_HEADERS_REUSE_FROM)
    get_target_property(HEADERS ${NAME} PRECOMPILE_HEADERS)
    if(REUSES OR HEADERS OR TYPE MATCHES "INTERFACE|UTILITY" OR NAME IN_LIST BY_THEMSELVES)
      continue()
    elseif(LINKS MATCHES "CLI11|hearsay_(command|handlers|metrics|files|services|duties|platform)"
        OR NAME MATCHES "^hearsay_(metrics|platform|process)$")
      hearsay_reuse(${NAME} command_headers "${HEARSAY_UNOPTIMISED}")
    else()
      hearsay_reuse(${NAME} standard_headers ${HEARSAY_LIGHTLY_OPTIMISED})
    endif()
  endforeach()
  get_directory_property(FOLDERS DIRECTORY "${FOLDER}" SUBDIRECTORIES)
  foreach(BELOW ${FOLDERS})
    hearsay_quicken("${BELOW}")
  endforeach()
endfunction()

# Hashing is most of what a busy daemon does. Where strangers' bytes are read, every index is checked.
set(BY_THEMSELVES hearsay_crypto hearsay_wire hearsay_codec hearsay hearsay_catch hearsay_protobuf_classes)
target_compile_options(hearsay_crypto PRIVATE -O2)
target_compile_definitions(hearsay_wire PRIVATE _GLIBCXX_ASSERTIONS)
target_compile_definitions(hearsay_codec PRIVATE _GLIBCXX_ASSERTIONS)
list(APPEND BY_THEMSELVES hearsay_gossip sim_world)  # the core is not to see files and streams
hearsay_quicken("${PROJECT_SOURCE_DIR}")

add_library(optimised_strings OBJECT "${CMAKE_CURRENT_LIST_DIR}/optimised_strings.cc")
target_compile_options(optimised_strings PRIVATE -O2)
target_sources(hearsay_options INTERFACE
  $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:$<TARGET_OBJECTS:optimised_strings>>)
