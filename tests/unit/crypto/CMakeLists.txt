hearsay_test(crypto_tests LABEL unit LINK hearsay_crypto)
target_sources(crypto_tests PRIVATE "${CMAKE_SOURCE_DIR}/tests/support/allocations.cc")
