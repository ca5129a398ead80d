# hearsay-web beside real daemons on loopback. A case that lacks Chromium or Prometheus is skipped.
hearsay_scripts(e2e)
set_property(TEST web_browser web_verdict APPEND PROPERTY LABELS later)  # .ci/run
