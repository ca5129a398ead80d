# Real daemons on loopback.
hearsay_scripts(e2e)
set_property(TEST e2e_run_seeded APPEND PROPERTY LABELS later)  # .ci/run
if(HEARSAY_SANITIZE)
  # Creating a network of 2,000 hosts takes 2.6 s of a core under ASan, and the command waits only 15 s for it.
  set_tests_properties(e2e_network_plan PROPERTIES RUN_SERIAL TRUE)
endif()
