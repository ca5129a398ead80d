hearsay_test(client_tests LABEL unit LINK hearsay_command Threads::Threads)
# Some run the command itself.
add_dependencies(client_tests hearsay)
target_compile_definitions(client_tests PRIVATE
  HEARSAY_COMMAND="$<TARGET_FILE:hearsay>"
  HEARSAY_FIREWALLS="${CMAKE_CURRENT_SOURCE_DIR}/firewalls")
set_property(TEST client_tests APPEND PROPERTY LABELS clock)
