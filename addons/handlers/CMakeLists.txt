# hearsay-handlers, but for main(), so that tests can look at its parts.
file(GLOB HANDLERS_SOURCES CONFIGURE_DEPENDS *.cc run/*.cc)
list(FILTER HANDLERS_SOURCES EXCLUDE REGEX "/main\\.cc$")
add_library(hearsay_handlers STATIC ${HANDLERS_SOURCES})
hearsay_unite(hearsay_handlers AS_ONE)
target_compile_options(hearsay_handlers PRIVATE -O1)
target_link_libraries(hearsay_handlers PUBLIC hearsay_duties hearsay_files_local)

add_executable(hearsay-handlers main.cc)
target_link_libraries(hearsay-handlers PRIVATE hearsay_handlers)
install(TARGETS hearsay-handlers RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
