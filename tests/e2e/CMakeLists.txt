# Real daemons on loopback.
hearsay_scripts(e2e)
