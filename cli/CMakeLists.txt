find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)

# The command, but for main(), so that tests can look at its parts.
file(GLOB_RECURSE COMMAND_SOURCES CONFIGURE_DEPENDS *.cc)
list(FILTER COMMAND_SOURCES EXCLUDE REGEX "/main\\.cc$")
add_library(hearsay_command STATIC ${COMMAND_SOURCES})
# CLI11 and the JSON library are most of what is read and compiled: once, and not for speed.
hearsay_unite(hearsay_command AS_ONE)
target_compile_options(hearsay_command PRIVATE -O1)
target_link_libraries(hearsay_command
  PUBLIC hearsay_client hearsay_metrics hearsay_duties hearsay_services hearsay_files_local
    CLI11::CLI11 nlohmann_json::nlohmann_json
  PRIVATE hearsay_commit)

add_executable(hearsay main.cc)
target_link_libraries(hearsay PRIVATE hearsay_command)
# Every release builds it there, which the compatibility tests rely on.
set_target_properties(hearsay PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/client")
install(TARGETS hearsay RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
