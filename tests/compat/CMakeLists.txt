# What each release has promised, kept in released/: docs/reference/COMPATIBILITY.md.
file(GLOB COMPAT_TESTS CONFIGURE_DEPENDS *_test.py)
foreach(SCRIPT ${COMPAT_TESTS})
  get_filename_component(NAME ${SCRIPT} NAME_WE)
  add_test(NAME compat_${NAME} COMMAND python3 ${SCRIPT})
  set_tests_properties(compat_${NAME} PROPERTIES LABELS e2e TIMEOUT 300
    ENVIRONMENT "HEARSAYD=$<TARGET_FILE:hearsayd>;HEARSAY=$<TARGET_FILE:hearsay>;HEARSAY_BUILD=${CMAKE_BINARY_DIR};\
CC=${CMAKE_C_COMPILER};CXX=${CMAKE_CXX_COMPILER};HEARSAY_SANITIZE=${HEARSAY_SANITIZE};PYTHONDONTWRITEBYTECODE=1")
endforeach()
set_tests_properties(compat_vectors_test PROPERTIES LABELS unit)
hearsay_slow(compat_command_test)
set_tests_properties(compat_command_test PROPERTIES TIMEOUT 600)  # 50 s of a core under the sanitizers
