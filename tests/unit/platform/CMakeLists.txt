hearsay_test(shared_tests LABEL unit LINK hearsay_platform hearsay_process hearsay_duties ALSO os addons/duties)
set_property(TEST shared_tests APPEND PROPERTY LABELS clock)
