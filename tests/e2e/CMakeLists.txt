# Real daemons on loopback.
hearsay_scripts(e2e)
set_property(TEST e2e_run_seeded APPEND PROPERTY LABELS later)  # .ci/run
