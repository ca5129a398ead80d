pkg_check_modules(TOMLPLUSPLUS REQUIRED IMPORTED_TARGET tomlplusplus)

file(GLOB_RECURSE CONFIG_SOURCES CONFIGURE_DEPENDS *.cc)
add_library(hearsay_config STATIC ${CONFIG_SOURCES})
hearsay_unite(hearsay_config)
# The shared libtomlplusplus: compiling the parser anew takes four times as long as all of config.
target_link_libraries(hearsay_config
  PUBLIC hearsay_base hearsay_crypto PRIVATE hearsay_api PkgConfig::TOMLPLUSPLUS)

# Checked in every build, because a commit changes no file that the build watches.
set(COMMIT_SOURCE "${PROJECT_BINARY_DIR}/generated/config/commit.cc")
add_custom_target(find_commit BYPRODUCTS "${COMMIT_SOURCE}" COMMENT "Checking the commit" VERBATIM
  COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${COMMIT_SOURCE}" -P "${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake")
add_library(hearsay_commit STATIC "${COMMIT_SOURCE}")
add_dependencies(hearsay_commit find_commit)
target_link_libraries(hearsay_commit PRIVATE hearsay_base)
