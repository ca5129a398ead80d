hearsay_test(host_tests LABEL unit LINK hearsay_host fuzz_ground WITHOUT daemon/gossip)
target_sources(host_tests PRIVATE "${CMAKE_SOURCE_DIR}/tests/support/allocations.cc")
# Loaded at run time by codec_plugins_test.cc.
add_dependencies(host_tests test_plugins)
set_property(TEST host_tests APPEND PROPERTY LABELS clock)
