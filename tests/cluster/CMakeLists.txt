# Real daemons in network namespaces; exit code 77 where those cannot be made.
hearsay_scripts(cluster)
hearsay_slow(cluster_amplification cluster_days cluster_doctor cluster_faults cluster_keeper cluster_service_names
  cluster_sites cluster_slow_restart cluster_turnover)
hearsay_slow(cluster_laptop cluster_moves cluster_paths)
