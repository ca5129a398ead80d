# os and platform
hearsay_test(shared_tests LABEL unit LINK hearsay_platform hearsay_process)
set_property(TEST shared_tests APPEND PROPERTY LABELS clock)
