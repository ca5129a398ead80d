hearsay_test(client_tests LABEL unit LINK hearsay_command Threads::Threads ALSO api cli)
# Some run the command itself.
add_dependencies(client_tests hearsay)
target_compile_definitions(client_tests PRIVATE
  HEARSAY_COMMAND="$<TARGET_FILE:hearsay>"
  HEARSAY_FIREWALLS="${PROJECT_SOURCE_DIR}/tests/unit/cli/firewalls")
set_property(TEST client_tests APPEND PROPERTY LABELS clock)
