find_package(OpenSSL 3 REQUIRED)
pkg_check_modules(UTF8PROC REQUIRED IMPORTED_TARGET libutf8proc)

# What the command needs to hand a file to the service.
file(GLOB FILES_LOCAL_SOURCES CONFIGURE_DEPENDS local/*.cc)
add_library(hearsay_files_local STATIC ${FILES_LOCAL_SOURCES})
hearsay_unite(hearsay_files_local)
target_link_libraries(hearsay_files_local PUBLIC hearsay_os)

# hearsay-files, but for main(), so that tests can look at its parts.
file(GLOB FILES_SOURCES CONFIGURE_DEPENDS *.cc store/*.cc transfer/*.cc)
list(FILTER FILES_SOURCES EXCLUDE REGEX "/main\\.cc$")
add_library(hearsay_files STATIC ${FILES_SOURCES})
hearsay_unite(hearsay_files AS_ONE)
# Its time goes into OpenSSL and the kernel.
target_compile_options(hearsay_files PRIVATE -O1)
target_link_libraries(hearsay_files
  PUBLIC hearsay_files_local hearsay_platform PRIVATE OpenSSL::SSL PkgConfig::UTF8PROC Threads::Threads)

add_executable(hearsay-files main.cc)
target_link_libraries(hearsay-files PRIVATE hearsay_files)
install(TARGETS hearsay-files RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
