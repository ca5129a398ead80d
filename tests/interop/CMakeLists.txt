# The protocol in Python beside the one in C++. Debian's own python3: only that one sees python3-nacl
# and python3-flatbuffers. Where they are missing the tests are skipped and say so.
function(interop_test NAME LABEL)
  add_test(NAME interop_${NAME} COMMAND /usr/bin/python3 "${CMAKE_CURRENT_SOURCE_DIR}/${NAME}_test.py" ${ARGN})
  set_tests_properties(interop_${NAME} PROPERTIES LABELS ${LABEL} SKIP_RETURN_CODE 77 TIMEOUT 600
    ENVIRONMENT "HEARSAYD=$<TARGET_FILE:hearsayd>;HEARSAY=$<TARGET_FILE:hearsay>;PYTHONDONTWRITEBYTECODE=1")
endfunction()

interop_test(vectors unit)
interop_test(daemon e2e)

add_executable(interop_batches batches.cc)
target_link_libraries(interop_batches PRIVATE hearsay_wire hearsay_options)
interop_test(batches unit "$<TARGET_FILE:interop_batches>")
set_property(TEST interop_batches APPEND PROPERTY LABELS later)  # ./dev test --asan
