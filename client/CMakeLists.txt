file(GLOB CLIENT_SOURCES CONFIGURE_DEPENDS *.cc run/*.cc)

# The C API (hearsay.h) with its thin C++ header (hearsay.hpp), for programs outside this tree: nothing
# but hearsay_* can be seen of it.
add_library(hearsay_shared SHARED ${CLIENT_SOURCES})
add_library(hearsay::hearsay ALIAS hearsay_shared)
hearsay_unite(hearsay_shared)
set_target_properties(hearsay_shared PROPERTIES OUTPUT_NAME hearsay SOVERSION 0 EXPORT_NAME hearsay
  VERSION "0.${PROJECT_VERSION}" LINK_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/hearsay.map")
target_link_libraries(hearsay_shared PRIVATE hearsay_api)
# With nodelete, dlclose() does not run the library's destructor, which may end the process: see posted.cc.
target_link_options(hearsay_shared PRIVATE -Wl,-z,nodelete
  "-Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/hearsay.map")
if(NOT HEARSAY_SANITIZE)  # clang leaves the runtime to the program
  target_link_options(hearsay_shared PRIVATE -Wl,-z,defs)
endif()
install(TARGETS hearsay_shared EXPORT hearsay LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}")
install(FILES hearsay.h hearsay.hpp DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")

# How they find it: pkg-config, find_package(hearsay), or FetchContent, which sees only these two headers.
hearsay_install_pkgconfig(hearsay)
include(CMakePackageConfigHelpers)
set(PACKAGE_FOLDER "${CMAKE_INSTALL_LIBDIR}/cmake/hearsay")
install(EXPORT hearsay NAMESPACE hearsay:: DESTINATION "${PACKAGE_FOLDER}" FILE hearsay-config.cmake)
write_basic_package_version_file(hearsay-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/hearsay-config-version.cmake" DESTINATION "${PACKAGE_FOLDER}")
configure_file(hearsay.h include/hearsay.h COPYONLY)
configure_file(hearsay.hpp include/hearsay.hpp COPYONLY)
target_include_directories(hearsay_shared INTERFACE
  "$<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/include>" "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
if(HEARSAY_CLIENT_ONLY)
  return()
endif()

# The same for what is in this tree; everything that talks to the daemon uses it.
add_library(hearsay_client STATIC $<TARGET_OBJECTS:hearsay_shared>)
target_link_libraries(hearsay_client PUBLIC hearsay_api hearsay_config)
