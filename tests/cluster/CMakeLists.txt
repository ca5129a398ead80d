# Real daemons in network namespaces; exit code 77 where those cannot be made.
hearsay_scripts(cluster)
