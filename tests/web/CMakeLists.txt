# hearsay-web beside real daemons on loopback. A case that lacks Chromium or Prometheus is skipped.
hearsay_scripts(e2e)
hearsay_slow(web_browser web_programs web_verdict)
