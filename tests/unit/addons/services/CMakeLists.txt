hearsay_test(services_tests LABEL unit LINK hearsay_services hearsay_names ${LDNS_LDFLAGS})
target_sources(services_tests PRIVATE "${PROJECT_SOURCE_DIR}/addons/services/dns/answer.cc")
