# Real daemons on loopback, in a folder for each feature.
hearsay_scripts(e2e)
hearsay_slow(e2e_completions e2e_follow e2e_handlers_edit e2e_processes e2e_run_after_share e2e_run_needs e2e_run_seeded
  e2e_selectors e2e_share_bad_day e2e_share_in_use e2e_share_sealed e2e_share_store e2e_years)
hearsay_slow(e2e_job_commands e2e_sidecar)
hearsay_slow(e2e_stalled_jobs e2e_queue_copies)
hearsay_slow(e2e_doubt e2e_many_routes)
hearsay_slow(e2e_backup_checks e2e_stopping e2e_help_examples)
hearsay_slow(e2e_gate e2e_budget e2e_memory_limit e2e_request_mix)
hearsay_slow(e2e_three_tiers)
if(HEARSAY_SANITIZE)
  # Creating a network of 2,000 hosts takes 2.6 s of a core under ASan, and the command waits only 15 s for it.
  set_tests_properties(e2e_network_plan PROPERTIES RUN_SERIAL TRUE)
endif()
