cmake_minimum_required(VERSION 3.22...3.25)  # Ubuntu 22.04 has 3.22
file(STRINGS config/version.txt HEARSAY_VERSION)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS config/version.txt)
project(hearsay VERSION ${HEARSAY_VERSION} LANGUAGES C CXX DESCRIPTION "UDP gossip daemon for LAN hosts")

# Other projects want the library; it needs nothing but a compiler.
string(COMPARE NOTEQUAL "${PROJECT_NAME}" "${CMAKE_PROJECT_NAME}" IS_PART_OF_ANOTHER)
option(HEARSAY_CLIENT_ONLY "Build the C and C++ library alone" ${IS_PART_OF_ANOTHER})
option(HEARSAY_TESTS "Build the tests" ON)
option(HEARSAY_FUZZ "Build the libFuzzer targets (clang only)" OFF)
option(HEARSAY_BENCH "Build the micro-benchmarks (google-benchmark)" OFF)
option(HEARSAY_WERROR "Treat warnings as errors" OFF)
option(HEARSAY_QUICK "Compile sooner, run slower (g++ only)" OFF)
option(HEARSAY_PACKAGE "Compile once, in large units, and optimise what messages pass" OFF)
set(HEARSAY_SANITIZE "" CACHE STRING "Sanitizers, as given to -fsanitize=")

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_C_STANDARD 11)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

include(GNUInstallDirs)
if(NOT HEARSAY_CLIENT_ONLY)
  include(CTest)
  find_package(PkgConfig REQUIRED)
  find_package(Threads REQUIRED)
endif()

find_program(CCACHE ccache)
if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER AND HEARSAY_PACKAGE AND CMAKE_CXX_FLAGS MATCHES "(^| )-g( |$)")
  # Debug information would record the relative paths below, and differ from that of a build without the cache.
  set(CMAKE_CXX_COMPILER_LAUNCHER "${CCACHE}")
elseif(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # With paths relative to the clone, a clone in another directory finds the same cache entries.
  set(CMAKE_CXX_COMPILER_LAUNCHER env "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1 "${CCACHE}")
  if(HEARSAY_PACKAGE)
    # INSIST records file names. Debian's flags make them begin with "./", and so must those paths,
    # or a package would differ from one that was built without the cache.
    add_compile_options(-fmacro-prefix-map=../=./)
  endif()
endif()
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  set(HEARSAY_QUICK OFF)
endif()
if(HEARSAY_QUICK)
  # What ccache wants to know before it keeps what was compiled with a precompiled header.
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_SLOPPINESS=pch_defines,time_macros)
  # Large pages and rare collections of garbage save g++ a seventh of its time.
  list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 1 GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
  add_compile_options(--param=ggc-min-heapsize=800000)
  add_compile_options(-fno-semantic-interposition)  # or nothing that has a name is inlined
  add_compile_options("-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=")  # two clones may share a cache
  find_program(GOLD ld.gold)
  add_link_options($<$<BOOL:${GOLD}>:-fuse-ld=gold>)
endif()

if((HEARSAY_PACKAGE OR HEARSAY_BENCH) AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # The same three savings, which leave the programs no slower. Benchmarks measure what is shipped.
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
  add_compile_options(--param=ggc-min-heapsize=500000 -fno-semantic-interposition)
endif()

# Everything of ours is compiled with these; nothing of anybody else's is.
add_library(hearsay_options INTERFACE)
target_include_directories(hearsay_options INTERFACE "${PROJECT_SOURCE_DIR}" "${PROJECT_BINARY_DIR}/generated")
target_compile_options(hearsay_options INTERFACE
  -Wall -Wextra -Wpedantic -Wconversion -Wshadow
  $<$<COMPILE_LANGUAGE:CXX>:-Wswitch-enum -Wold-style-cast -Wnon-virtual-dtor>
  $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-Wno-subobject-linkage>  # of what hearsay_unite() includes
  $<$<BOOL:${HEARSAY_WERROR}>:-Werror>)
if(CMAKE_SIZEOF_VOID_P EQUAL 4)
  # Files beyond 2 GiB, dates beyond 2038. Debian 12's libraries have a shorter time_t: hand none, and no
  # timeval or stat, to any but the C library (docs/decisions/building.md#64-bit-time).
  target_compile_definitions(hearsay_options INTERFACE _FILE_OFFSET_BITS=64 _TIME_BITS=64)
  target_compile_options(hearsay_options INTERFACE -Wno-psabi)  # notes on what g++ 7 has changed
  # Numbers of 64 bits serve as sizes where they are bounded, as those of Random::below().
  target_compile_options(hearsay_options INTERFACE $<$<BOOL:${HEARSAY_WERROR}>:-Wno-error=conversion>)
endif()
set(HEARSAY_UNOPTIMISED -O0)
set(HEARSAY_LIGHTLY_OPTIMISED -O1)
if(HEARSAY_SANITIZE)
  include(tests/tools/sanitizers.cmake)
endif()
if(HEARSAY_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# hearsay_unite(TARGET [AS_ONE]): the sources of one folder are compiled as one, since reading headers takes
# longer than compiling what is ours. So names outside classes are told apart within a folder too;
# with AS_ONE within the whole target.
function(hearsay_unite TARGET)
  set_target_properties(${TARGET} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  if("AS_ONE" IN_LIST ARGN)
    return()
  endif()
  get_target_property(SOURCES ${TARGET} SOURCES)
  foreach(SOURCE ${SOURCES})
    get_filename_component(SOURCE_PATH "${SOURCE}" ABSOLUTE)
    file(RELATIVE_PATH SOURCE_PATH "${PROJECT_SOURCE_DIR}" "${SOURCE_PATH}")
    get_filename_component(FOLDER "${SOURCE_PATH}" DIRECTORY)
    string(MAKE_C_IDENTIFIER "${FOLDER}" ROOM)
    set_source_files_properties("${SOURCE}" TARGET_DIRECTORY ${TARGET} PROPERTIES UNITY_GROUP "${ROOM}")
  endforeach()
  set_target_properties(${TARGET} PROPERTIES UNITY_BUILD_MODE GROUP)
endfunction()

# hearsay_install_pkgconfig(NAME): the prefix is filled in last, as cmake --install --prefix may give another.
function(hearsay_install_pkgconfig NAME)
  set(CMAKE_INSTALL_PREFIX "@CMAKE_INSTALL_PREFIX@")
  set(TEMPLATE "${CMAKE_CURRENT_BINARY_DIR}/${NAME}.pc.in")
  configure_file("${PROJECT_SOURCE_DIR}/packaging/pkgconfig/${NAME}.pc.in" "${TEMPLATE}" @ONLY)
  set(FILE "\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_LIBDIR}/pkgconfig/${NAME}.pc")
  install(CODE "get_filename_component(CMAKE_INSTALL_PREFIX \"\${CMAKE_INSTALL_PREFIX}\" ABSOLUTE)
    configure_file(\"${TEMPLATE}\" \"${FILE}\" @ONLY)")
endfunction()

configure_file(config/version.h.in generated/config/version.h @ONLY)

# Dependencies run one way, top to bottom; tests/tidy.py holds every #include to the same table.
add_library(hearsay_base INTERFACE)
target_link_libraries(hearsay_base INTERFACE hearsay_options)
add_subdirectory(api)
if(HEARSAY_CLIENT_ONLY)
  add_subdirectory(client)
  return()
endif()
add_subdirectory(crypto)
add_subdirectory(wire)
add_subdirectory(config)
add_subdirectory(os)
add_subdirectory(daemon)
add_subdirectory(client)
add_subdirectory(platform)
foreach(ADDON duties files services handlers web)
  add_subdirectory(addons/${ADDON} ${ADDON})
endforeach()
add_subdirectory(cli)
if(HEARSAY_TESTS)
  add_subdirectory(tests)
endif()
add_subdirectory(packaging)

if(HEARSAY_QUICK OR HEARSAY_PACKAGE)
  # Half of compiling a folder is making the templates that its neighbours make too.
  foreach(NAME hearsay_gossip hearsay_config hearsay_wire sim_world)
    if(TARGET ${NAME})
      set_target_properties(${NAME} PROPERTIES UNITY_BUILD_MODE BATCH)
    endif()
  endforeach()
  get_target_property(SOURCES hearsay_host SOURCES)
  set_source_files_properties(${SOURCES} TARGET_DIRECTORY hearsay_host PROPERTIES UNITY_GROUP node)
  list(FILTER SOURCES INCLUDE REGEX "/daemon/api/")
  set_source_files_properties(${SOURCES} TARGET_DIRECTORY hearsay_host PROPERTIES UNITY_GROUP api)
endif()
if(HEARSAY_PACKAGE OR HEARSAY_BENCH)
  target_compile_options(hearsay_crypto PRIVATE -O3)  # unrolls the hashing in vector lanes
  # g++ 12 then takes an insert into an empty vector for an overflow.
  target_compile_options(hearsay_crypto PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-stringop-overflow>)
  foreach(NAME hearsay_config hearsay-codec-check hearsay-handlers hearsay-dns)
    target_compile_options(${NAME} PRIVATE -O1)
  endforeach()
endif()
if((HEARSAY_PACKAGE OR HEARSAY_BENCH) AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # Link-time optimisation saves the daemon about 5% of its CPU time. The objects also hold ordinary
  # code, so that the other programs and the tests link as quickly as without it.
  foreach(NAME hearsay_gossip hearsay_messaging hearsay_host hearsay_wire hearsay_crypto)
    target_compile_options(${NAME} PRIVATE -flto -ffat-lto-objects)
    target_link_options(${NAME} INTERFACE
      "$<IF:$<STREQUAL:$<TARGET_PROPERTY:NAME>,hearsayd>,-flto=auto,-fno-lto>")
  endforeach()
  target_link_options(hearsayd PRIVATE -Wno-stringop-overflow)  # as for hearsay_crypto
endif()
if(HEARSAY_QUICK)
  include(tests/tools/quick.cmake)
endif()
