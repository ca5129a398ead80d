hearsay_test(client_tests LABEL unit LINK hearsay_command Threads::Threads ALSO api cli)
# Some run the command itself.
add_dependencies(client_tests hearsay)
set_property(TEST client_tests APPEND PROPERTY LABELS clock)
