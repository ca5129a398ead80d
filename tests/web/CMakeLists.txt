# hearsay-web beside real daemons on loopback; exit code 77 where Chromium or Prometheus is missing.
hearsay_scripts(e2e)
set_property(TEST web_browser web_verdict APPEND PROPERTY LABELS later)  # ./dev test --asan
