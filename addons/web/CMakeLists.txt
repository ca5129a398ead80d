pkg_check_modules(MICROHTTPD REQUIRED IMPORTED_TARGET libmicrohttpd>=0.9.75)
find_package(nlohmann_json REQUIRED)

# The page is part of the program: there is no folder to find, and nothing to be out of step.
foreach(FILE page.html page.css page.js format.js table.js columns.js listings.js programs.js queue.js
    link.js verdict.js overview.js picture.js)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "page/${FILE}")
  string(MAKE_C_IDENTIFIER "${FILE}" NAME)
  file(READ "page/${FILE}" ${NAME})
  if(FILE MATCHES "[.]js$")
    string(APPEND PAGE_SCRIPTS "{\"/${FILE}\", R\"~~~(${${NAME}})~~~\"},\n")
  endif()
endforeach()
configure_file(page.h.in "${PROJECT_BINARY_DIR}/generated/web/page.h" @ONLY)

file(GLOB WEB_SOURCES CONFIGURE_DEPENDS *.cc)
add_executable(hearsay-web ${WEB_SOURCES})
hearsay_unite(hearsay-web)
target_compile_options(hearsay-web PRIVATE -O1)  # the JSON library, as in client/
target_link_libraries(hearsay-web PRIVATE hearsay_client hearsay_metrics hearsay_duties hearsay_services hearsay_config
  hearsay_files_local PkgConfig::MICROHTTPD nlohmann_json::nlohmann_json)
install(TARGETS hearsay-web RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
