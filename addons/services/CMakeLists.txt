pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl)
pkg_check_modules(LDNS REQUIRED IMPORTED_TARGET ldns)

# What the command and the page need of it too.
add_library(hearsay_services STATIC view/addresses.cc view/name_lines.cc view/offers.cc view/targets.cc)
hearsay_unite(hearsay_services)
target_compile_options(hearsay_services PRIVATE -O1)
target_link_libraries(hearsay_services PUBLIC hearsay_platform)

file(GLOB CHECKER_SOURCES CONFIGURE_DEPENDS checker/*.cc)
add_executable(hearsay-services ${CHECKER_SOURCES})
hearsay_unite(hearsay-services)
target_compile_options(hearsay-services PRIVATE -O1)
target_link_libraries(hearsay-services PRIVATE hearsay_services hearsay_process PkgConfig::CURL)

# In C: the module is loaded into every program of a host, and brings nothing but itself.
add_library(hearsay_names STATIC names/order.c names/table.c)
set_target_properties(hearsay_names PROPERTIES C_VISIBILITY_PRESET hidden DISABLE_PRECOMPILE_HEADERS ON)
target_compile_definitions(hearsay_names PUBLIC _GNU_SOURCE)
target_link_libraries(hearsay_names PUBLIC hearsay_base)
add_library(nss_hearsay SHARED names/nss.c)
set_target_properties(nss_hearsay PROPERTIES SOVERSION 2 DISABLE_PRECOMPILE_HEADERS ON)
target_link_libraries(nss_hearsay PRIVATE hearsay_names)
if(NOT HEARSAY_SANITIZE)  # clang leaves the runtime to the program
  target_link_options(nss_hearsay PRIVATE -Wl,-z,defs)
endif()

file(GLOB DNS_SOURCES CONFIGURE_DEPENDS dns/*.cc)
add_executable(hearsay-dns ${DNS_SOURCES})
hearsay_unite(hearsay-dns)
target_link_libraries(hearsay-dns PRIVATE hearsay_names hearsay_os PkgConfig::LDNS)

install(TARGETS hearsay-services hearsay-dns RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
install(TARGETS nss_hearsay LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} NAMELINK_SKIP)
