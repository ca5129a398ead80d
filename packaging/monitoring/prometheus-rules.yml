# Alarms for Prometheus: `rule_files: [/usr/share/hearsay/prometheus-rules.yml]`. The targets are
# hearsay-web on each host, in a job called hearsay (docs/operate/MONITORING.md, "Prometheus").
groups:
  - name: hearsay
    rules:
      - alert: HearsayDown
        # A scrape that fails ends hearsay_up. In jobs of other names a target counts that had it lately.
        expr: hearsay_up == 0 or up{job="hearsay"} == 0 or (up == 0 and last_over_time(hearsay_up[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "hearsayd or hearsay-web does not answer on {{ $labels.instance }}"
          description: "There: systemctl status hearsay hearsay-web"

      - alert: HearsayFinding
        expr: hearsay_findings{severity="error",code!="component_down"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is cut off or loses messages ({{ $labels.code }})"
          description: "On that host, sudo hearsay doctor gives the cause and the fix"

      - alert: HearsayComponentDown
        expr: hearsay_component_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "hearsay-{{ $labels.component }} does not work on {{ $labels.instance }}"
          description: "There: hearsay status has the cause, if it is known"

      - alert: HearsayComponentProblem
        expr: hearsay_component_problems > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "hearsay-{{ $labels.component }} on {{ $labels.instance }} reports {{ $labels.code }}"
          description: "There: hearsay status has the cause and the fix"

      - alert: HearsaySplit
        expr: >-
          max by (network) (hearsay_members{state="alive"}
            * on (instance) group_left (network) hearsay_in_network)
          - min by (network) (hearsay_members{state="alive"}
            * on (instance) group_left (network) hearsay_in_network) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Hosts of network {{ $labels.network }} do not agree who is alive: it is partitioned"
          description: "On a host that sees few members: sudo hearsay doctor"

      - alert: HearsayMemberFailed
        expr: max by (network) (hearsay_members{state="failed"}
          * on (instance) group_left (network) hearsay_in_network) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} hosts of network {{ $labels.network }} have failed"
          description: "hearsay members names them. They are listed for a day"

      - alert: HearsayDatagramsDropped
        expr: rate(hearsay_receive_dropped_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The kernel of {{ $labels.instance }} drops datagrams"
          description: "Raise net.core.rmem_max, as docs/operate/CONFIGURATION.md says under Socket buffers"

      - alert: HearsayOverloaded
        expr: hearsay_loop_lag_seconds > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no time for hearsayd"

      - alert: HearsayClock
        expr: abs(hearsay_clock_offset_seconds) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value }} s from its neighbours'"
          description: "There: sudo timedatectl set-ntp true"

      - alert: HearsayForged
        expr: increase(hearsay_refused_total{cause=~"bad_signature|equivocation"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refused batches with {{ $labels.cause }}"
          description: "Somebody's software or intent is bad: journalctl -u hearsay names the member"

      - alert: HearsayMessagesForgotten
        expr: increase(hearsay_store_evicted_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no room for messages until they expire"
          description: "Raise limits.store, or shorten lifetimes: late hosts may miss messages"

      - alert: HearsayReaderTooSlow
        expr: increase(hearsay_api_lagged_total[15m]) + increase(hearsay_api_missed_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A program on {{ $labels.instance }} reads too slowly and loses messages"

      - alert: HearsayMessagesMissed
        expr: hearsay_findings{code="messages_missed"} > 0
        labels: {severity: warning}
        annotations:
          summary: "Messages never reached {{ $labels.instance }}"
          description: "There: hearsay status names their publishers"

      - alert: HearsaySlowHost
        expr: hearsay_findings{code=~"slow_host|slow_uplink"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Bandwidth limits what {{ $labels.instance }} publishes ({{ $labels.code }})"
          description: "There: hearsay status names the host. See flood.leaf and flood.site_tag"

      - alert: HearsayHostOutrun
        expr: increase(hearsay_hosts_outrun_total[15m]) > 0 or on (instance) hearsay_findings{code="host_outrun"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stopped waiting for a host that is too slow"
          description: "There: hearsay status names it while it lasts. That host gets gaps"

      - alert: HearsayCongested
        expr: hearsay_congested_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "More is published than {{ $labels.instance }} can receive"
          description: "There: set flood.leaf and flood.topics"

      - alert: HearsayLeafWithoutHub
        expr: hearsay_leaf == 1 and hearsay_hubs == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leaf {{ $labels.instance }} has no hub"
          description: "It needs a link to an up-to-date full host"

      # Every host reports every durable queue, so each of these fires once for a queue.
      - alert: HearsayQueueWithoutWorker
        expr: >-
          max by (queue) (hearsay_queue_waiting_jobs > 0 and hearsay_queue_workers == 0)
          unless on (queue) hearsay_queue_paused == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} jobs wait in the queue {{ $labels.queue }}, which has no worker"

      - alert: HearsayQueueBacklog
        expr: >-
          max by (queue) (hearsay_queue_oldest_job_seconds) > 3600
          unless on (queue) hearsay_queue_paused == 1
        labels: {severity: warning}
        annotations:
          summary: "A job of the queue {{ $labels.queue }} has been due for over an hour"
          description: "hearsay queue show {{ $labels.queue }}"

      - alert: HearsayQueueFailedJobs
        expr: max by (queue) (hearsay_queue_failed_jobs) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} jobs of the queue {{ $labels.queue }} have failed"
          description: "hearsay queue show {{ $labels.queue }} has the causes. Then retry or purge them"

      - alert: HearsayQueueFull
        expr: max by (queue) (hearsay_queue_full) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The queue {{ $labels.queue }} is full, and refuses publishers"

      - alert: HearsayQueueTooFewCopies
        expr: min by (queue) (hearsay_queue_copies < clamp_max(hearsay_queue_holders, 2))
        for: 7m  # another host takes the place of a holder after five, if there is one
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $value }} of the holders of the queue {{ $labels.queue }} work"
          description: "hearsay queue show {{ $labels.queue }} names them"

      - alert: HearsayQueueProblem
        expr: max by (code) (hearsay_findings{code=~"queue_disk|queue_retrying|queue_broken_worker|queue_order"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A queue's database, a worker or many of its jobs fail ({{ $labels.code }})"
          description: "hearsay status names the queue and the cause"

      - alert: HearsayGroupLosesJobs
        expr: max by (code) (hearsay_findings{code=~"group_.+"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "A queue group loses jobs ({{ $labels.code }})"
          description: "hearsay status names it. With --queue in place of --group, jobs stay until they are done"

      - alert: HearsayQueueFailing
        expr: max(hearsay_findings{code="queue_failing"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Jobs of a queue fail again and again"
          description: "hearsay status names the queue, and hearsay clients --problems its workers"

      - alert: HearsayProgramFailing
        expr: hearsay_findings{code="program_failing"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A program on {{ $labels.instance }} fails at least half of its requests or jobs"
          description: "On any host, hearsay clients --problems names its process"

      - alert: HearsayProgramTooSlow
        expr: hearsay_findings{code=~"program_dropping|program_behind"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A program on {{ $labels.instance }} does not keep up ({{ $labels.code }})"
          description: "On any host, hearsay clients --problems names its process"

      # Long jobs and nightly consumers can cause these findings too, so they have an alert of their own.
      - alert: HearsayWorkStalled
        expr: hearsay_findings{code=~"stalled_.+"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Work stands still on {{ $labels.instance }} ({{ $labels.code }})"
          description: "There: hearsay status names the work, and what it waits for"

      # The daemon has already waited five seconds, for a service that is only restarting.
      - alert: HearsayServiceAbsent
        expr: count by (topic) (hearsay_call_problem{problem="no_responder"})
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.topic }} is called, and has no responder"
          description: "hearsay clients --problems lists the callers"

      # Only callers see a responder whose host crashes or does not reply.
      - alert: HearsayCallsFail
        expr: count by (topic) (hearsay_call_problem{problem="failing"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "At least half of the calls of {{ $labels.topic }} fail on {{ $value }} hosts"
          description: "hearsay clients '{{ $labels.topic }}' lists the callers and responders"

      # A service can fail too often although no single program of it fails half of its requests.
      - alert: HearsayRequestsFail
        expr: >-
          sum by (topic) (rate(hearsay_requests_total{outcome=~"failed|dropped"}[5m]))
          / sum by (topic) (rate(hearsay_requests_total[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests for {{ $labels.topic }} fail or are dropped"
          description: "hearsay clients '{{ $labels.topic }}' lists the responders"

      - alert: HearsayStillDraining
        expr: hearsay_draining == 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been draining for two hours, and takes no work"
          description: "There: hearsay status shows what it waits for, and sudo hearsay drain --undo ends it"
