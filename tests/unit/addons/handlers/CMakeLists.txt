hearsay_test(handlers_tests LABEL unit LINK hearsay_handlers)
set_property(TEST handlers_tests APPEND PROPERTY LABELS clock)
