hearsay_test(host_tests LABEL unit LINK hearsay_host fuzz_ground WITHOUT daemon/gossip)
target_sources(host_tests PRIVATE "${CMAKE_SOURCE_DIR}/tests/support/allocations.cc")
# Loaded at run time by codec_plugins_test.cc.
add_dependencies(host_tests test_plugins)
target_compile_definitions(host_tests PRIVATE HEARSAY_PLUGINS="$<TARGET_FILE_DIR:plain>"
  HEARSAY_VECTORS="${CMAKE_SOURCE_DIR}/tests/vectors")
set_property(TEST host_tests APPEND PROPERTY LABELS clock)
