# Alerts for Flotilla, for Prometheus 2.42 or later. See docs/run/monitoring.md.
#
# Each cluster needs a scrape job of its own, with a name that begins with "flotilla".
groups:
  # What is no finding, or what no leading scheduler can report.
  - name: flotilla-processes
    rules:
      - alert: FlotillaNoLeader
        expr: |
          (count by (job) (up{job=~"flotilla.*"}) unless on (job) flotilla_scheduler_leader == 1)
          or on () absent(flotilla_scheduler_healthy)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No scheduler leads.
          description: No scheduler of {{ or $labels.job "any cluster" }} leads, or the leader is not scraped. All other findings are unknown.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/lost-scheduler.md

      - alert: FlotillaProcessNotScraped
        expr: up{job=~"flotilla.*"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A process does not respond to Prometheus.
          description: The status port {{ $labels.instance }} of {{ $labels.job }} does not respond.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/monitoring.md#scrape-the-metrics

      - alert: FlotillaWritesSlowed
        expr: flotilla_raftstore_engine_debt > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Clients write faster than a store can.
          description: The engine of the store {{ $labels.instance }} of {{ $labels.job }} is behind, so writes may be slowed.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/settings.md#writes-are-slow-or-get-serverisbusy

      # The range keeps a change of leader from restarting the 26 hours. The backups of a standby
      # begin after its promotion.
      - alert: FlotillaNoBackup
        expr: |
          max by (job) (max_over_time(flotilla_scheduler_last_backup_seconds[10m])) == 0
          unless on (job) flotilla_scheduler_role{role=~"standby|promoting"} == 1
        for: 26h
        labels:
          severity: warning
        annotations:
          summary: The cluster has no backup.
          description: No backup of all keys of {{ $labels.job }} has been reported. Check the job that creates them.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/backup.md#back-up-continuously

  # Scrape the gateways in the job of their cluster. These rules are silent for a cluster without any.
  - name: flotilla-gateways
    rules:
      # A stopped gateway has no metrics. It counts for a day, unless it is no longer a target.
      - alert: FlotillaNoGatewayReady
        expr: |
          count by (job) (last_over_time(flotilla_gateway_ready[1d]) and on (job, instance) up)
          unless on (job) flotilla_gateway_ready == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No gateway is ready.
          description: All gateways of {{ $labels.job }} are down or not ready. Their logs and /readyz say why.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/monitoring.md#gateway-alerts

      - alert: FlotillaGatewayNotReady
        expr: flotilla_gateway_ready == 0 and on (job) flotilla_gateway_ready == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A gateway is not ready.
          description: The gateway {{ $labels.instance }} of {{ $labels.job }} is not ready, although others are. Its log and /readyz say why.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/monitoring.md#gateway-alerts

      # The other codes describe the caller's request, such as a missing key or a failed condition.
      - alert: FlotillaGatewayErrors
        expr: |
          sum by (job, instance) (rate(flotilla_gateway_requests_total{code=~"unavailable|timeout|outcome_unknown"}[2m]))
          / sum by (job, instance) (rate(flotilla_gateway_requests_total[2m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Requests through a gateway fail.
          description: More than 5 % of the requests to {{ $labels.instance }} of {{ $labels.job }} fail. Run "flotilla status".
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/monitoring.md#gateway-alerts

      - alert: FlotillaGatewayRejectsConnections
        expr: rate(flotilla_gateway_refused_connections_total[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A gateway has too many connections.
          description: The gateway {{ $labels.instance }} of {{ $labels.job }} keeps reaching gateway.max-connections.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/monitoring.md#gateway-alerts

      # A gateway stays ready while it cannot serve one keyspace. A standby and a demoted cluster serve
      # none, and the range bridges a change of their leader.
      - alert: FlotillaEtcdNotServed
        expr: |
          (flotilla_gateway_etcd_serving == 0 and on (job, instance) flotilla_gateway_ready == 1)
          unless on (job) last_over_time(flotilla_scheduler_role{role!="serving"}[2m]) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A gateway cannot serve etcd's API.
          description: The gateway {{ $labels.instance }} of {{ $labels.job }} rejects the requests for the keyspace {{ $labels.keyspace }}.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/monitoring.md#gateway-alerts

      - alert: FlotillaEtcdNoSpace
        expr: max by (job, keyspace) (flotilla_gateway_etcd_no_space) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: An etcd keyspace rejects puts.
          description: The keyspace {{ $labels.keyspace }} of {{ $labels.job }} has reached 90 % of its quota.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/run/monitoring.md#gateway-alerts

  # One alert for each finding that is critical or a warning. A warning must outlast a restart of a
  # process. keep_firing_for bridges the time in which a new leader learns the state of the cluster.
  # Three also read the metrics of the processes. label_replace makes both sources one alert.
  - name: flotilla-findings
    rules:
      - alert: FlotillaRegionsWithoutMajority
        expr: max by (job, code) (flotilla_scheduler_findings{code="regions-without-majority"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: Some keys can be neither read nor written.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#regions-without-majority

      - alert: FlotillaRegionsWithoutLeader
        expr: max by (job, code) (flotilla_scheduler_findings{code="regions-without-leader"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: Some keys are not served.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#regions-without-leader

      - alert: FlotillaKeysWithoutRegion
        expr: max by (job, code) (flotilla_scheduler_findings{code="keys-without-region"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: No region is known for some keys.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#keys-without-region

      - alert: FlotillaDiskFull
        expr: max by (job, code) (flotilla_scheduler_findings{code="disk-full"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: A store rejects writes because its disk is full.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#disk-full

      # The stores' own metric keeps the alert firing while no scheduler leads.
      - alert: FlotillaReplicasDiffer
        expr: |
          max by (job, code) (flotilla_scheduler_findings{code="replicas-differ"}) > 0
          or label_replace(count by (job) (
            flotilla_raftstore_inconsistent_regions > 0
          ), "code", "replicas-differ", "", "")
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: The replicas of a region differ, and no majority agrees.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command. If it shows nothing, see flotilla_raftstore_inconsistent_regions.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#replicas-differ

      - alert: FlotillaWaitingForStores
        expr: max by (job, code) (flotilla_scheduler_findings{code="waiting-for-stores"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The cluster waits for its stores.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#waiting-for-stores

      - alert: FlotillaHostDown
        expr: max by (job, code) (flotilla_scheduler_findings{code="host-down"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A host is down.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#host-down

      - alert: FlotillaStoreDown
        expr: max by (job, code) (flotilla_scheduler_findings{code="store-down"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A store is down.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#store-down

      - alert: FlotillaLinkBroken
        expr: max by (job, code) (flotilla_scheduler_findings{code="link-broken"}) > 0
        for: 2m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A process cannot reach another one.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#link-broken

      - alert: FlotillaGatewaysDown
        expr: max by (job, code) (flotilla_scheduler_findings{code="gateways-down"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: No gateway is running.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#gateways-down

      - alert: FlotillaGatewayDown
        expr: max by (job, code) (flotilla_scheduler_findings{code="gateway-down"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A gateway is down.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#gateway-down

      - alert: FlotillaSingleReplica
        expr: max by (job, code) (flotilla_scheduler_findings{code="single-replica"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Each region has only one replica.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#single-replica

      - alert: FlotillaSchedulerDown
        expr: max by (job, code) (flotilla_scheduler_findings{code="scheduler-down"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A scheduler is down.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#scheduler-down

      - alert: FlotillaRegionsShortOfReplicas
        expr: max by (job, code) (flotilla_scheduler_findings{code="regions-short-of-replicas"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Some regions lack a replica.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#regions-short-of-replicas

      # A new leader does not know of a replica that has been repaired.
      - alert: FlotillaReplicaQuarantined
        expr: |
          max by (job, code) (flotilla_scheduler_findings{code="replica-quarantined"}) > 0
          or label_replace(count by (job) (
            increase(flotilla_raftstore_quarantined_total[1h]) > 0
          ), "code", "replica-quarantined", "", "")
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A store has found a damaged replica.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command. If it shows nothing, see flotilla_raftstore_quarantined_total.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#replica-quarantined

      - alert: FlotillaStoreSlow
        expr: max by (job, code) (flotilla_scheduler_findings{code="store-slow"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A store is slow.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#store-slow

      - alert: FlotillaSettingsUnconfirmed
        expr: max by (job, code) (flotilla_scheduler_findings{code="settings-unconfirmed"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A recovered scheduler waits for its settings to be confirmed.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#settings-unconfirmed

      - alert: FlotillaSettingsDiffer
        expr: max by (job, code) (flotilla_scheduler_findings{code="settings-differ"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Servers differ in a setting that should be the same on all.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#settings-differ

      - alert: FlotillaDrainStalled
        expr: max by (job, code) (flotilla_scheduler_findings{code="drain-stalled"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The removal of a store makes no progress.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#drain-stalled

      - alert: FlotillaTransfersPaused
        expr: max by (job, code) (flotilla_scheduler_findings{code="transfers-paused"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Transfers are paused, also for repairs.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#transfers-paused

      - alert: FlotillaGCFailing
        expr: max by (job, code) (flotilla_scheduler_findings{code="gc-failing"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Garbage collection fails, so the disks fill.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#gc-failing

      - alert: FlotillaSafePointHeld
        expr: max by (job, code) (flotilla_scheduler_findings{code="safe-point-held"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The safe point does not advance, so the disks fill.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#safe-point-held

      # The servers' own metric counts while no scheduler leads, and always for gateways, which lack the two metrics after "unless".
      # No metric has the validity, so the most time that was left within 30 days stands in for it. That
      # spares short-lived certificates. More than 45 days were left only of one that has been replaced.
      - alert: FlotillaCertificateExpiring
        expr: |
          max by (job, code) (flotilla_scheduler_findings{code="certificate-expiring"}) > 0
          or label_replace(count by (job) (
            flotilla_certificate_expiry_seconds < (max_over_time(flotilla_certificate_expiry_seconds[30d]) < 45 * 86400) / 4
            unless on (job, instance) (
              (flotilla_server_requests_total or flotilla_scheduler_topology_watchers) and on (job) flotilla_scheduler_findings
            )
          ), "code", "certificate-expiring", "", "")
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A certificate expires soon.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command. If it shows nothing, see flotilla_certificate_expiry_seconds.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#certificate-expiring

      - alert: FlotillaClocksDiffer
        expr: max by (job, code) (flotilla_scheduler_findings{code="clocks-differ"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The clocks of the cluster's machines differ.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#clocks-differ

      - alert: FlotillaTimestampsAhead
        expr: max by (job, code) (flotilla_scheduler_findings{code="timestamps-ahead"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Timestamps are ahead of the clock, so no lock or old version expires.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#timestamps-ahead

      - alert: FlotillaRegionHot
        expr: max by (job, code) (flotilla_scheduler_findings{code="region-hot"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: One region gets much of the traffic.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#region-hot

      - alert: FlotillaZoneShared
        expr: max by (job, code) (flotilla_scheduler_findings{code="zone-shared"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The loss of one zone would cost several replicas of a region.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#zone-shared

      - alert: FlotillaLabelMissing
        expr: max by (job, code) (flotilla_scheduler_findings{code="label-missing"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Stores lack a location label.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#label-missing

      - alert: FlotillaLabelUnused
        expr: max by (job, code) (flotilla_scheduler_findings{code="label-unused"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Replicas are not spread by a label that the stores have.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#label-unused

      - alert: FlotillaLeaderZoneUnknown
        expr: max by (job, code) (flotilla_scheduler_findings{code="leader-zone-unknown"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: No store is in a zone that is preferred for leaders.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#leader-zone-unknown

      - alert: FlotillaIsolationUnmet
        expr: max by (job, code) (flotilla_scheduler_findings{code="isolation-unmet"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The isolation level leaves too few places for the replicas.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#isolation-unmet

      - alert: FlotillaProcessUnsecured
        expr: max by (job, code) (flotilla_scheduler_findings{code="process-unsecured"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: A store or a scheduler cannot enforce the rights of users.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#process-unsecured

      - alert: FlotillaKeyspacesUnknown
        expr: max by (job, code) (flotilla_scheduler_findings{code="keyspaces-unknown"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: A recovered scheduler does not know the keyspaces and rights.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#keyspaces-unknown

      - alert: FlotillaKeyspaceFull
        expr: max by (job, code) (flotilla_scheduler_findings{code="keyspace-full"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: A keyspace has exceeded its quota, and rejects puts.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#keyspace-full

      - alert: FlotillaEtcdPortUnopened
        expr: max by (job, code) (flotilla_scheduler_findings{code="etcd-port-unopened"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A gateway has not opened a port of etcd's API.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#etcd-port-unopened

      - alert: FlotillaEtcdKeyspaceUnserved
        expr: max by (job, code) (flotilla_scheduler_findings{code="etcd-keyspace-unserved"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: No gateway serves an etcd keyspace.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#etcd-keyspace-unserved

      - alert: FlotillaResponseTooLarge
        expr: max by (job, code) (flotilla_scheduler_findings{code="response-too-large"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: An application asks for more keys than fit into one response.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#response-too-large

      - alert: FlotillaApplicationLockedOut
        expr: max by (job, code) (flotilla_scheduler_findings{code="application-locked-out"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: All requests of an application are rejected.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#application-locked-out

      - alert: FlotillaApplicationRejected
        expr: max by (job, code) (flotilla_scheduler_findings{code="application-rejected"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: Requests of an application are rejected.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#application-rejected

      - alert: FlotillaTokenExpiring
        expr: max by (job, code) (flotilla_scheduler_findings{code="token-expiring"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A token that is in use expires soon.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#token-expiring

      - alert: FlotillaApplicationLimited
        expr: max by (job, code) (flotilla_scheduler_findings{code="application-limited"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: An application has reached its share of a gateway.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#application-limited

      - alert: FlotillaKeyspaceNearlyFull
        expr: max by (job, code) (flotilla_scheduler_findings{code="keyspace-nearly-full"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A keyspace uses at least 90 % of its quota.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#keyspace-nearly-full

      - alert: FlotillaBackupCheckFailed
        expr: max by (job, code) (flotilla_scheduler_findings{code="backup-check-failed"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The nightly check of the backups has failed.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#backup-check-failed

      - alert: FlotillaBackupCheckOverdue
        expr: max by (job, code) (flotilla_scheduler_findings{code="backup-check-overdue"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The backups have not been checked for two nights.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#backup-check-overdue

      - alert: FlotillaDiskFilling
        expr: max by (job, code) (flotilla_scheduler_findings{code="disk-filling"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A store's disk is filling, and the store will reject writes when it is full.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#disk-filling

      - alert: FlotillaBackupStalled
        expr: max by (job, code) (flotilla_scheduler_findings{code="backup-stalled"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A continuous or incremental backup has stalled.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#backup-stalled

      - alert: FlotillaBackupOld
        expr: max by (job, code) (flotilla_scheduler_findings{code="backup-old"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The last backup is older than 26 hours.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#backup-old

      - alert: FlotillaPromotionUnfinished
        expr: max by (job, code) (flotilla_scheduler_findings{code="promotion-unfinished"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: The promotion of a standby has not finished, so it serves no application.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#promotion-unfinished

      - alert: FlotillaStandbyFollowerStopped
        expr: max by (job, code) (flotilla_scheduler_findings{code="standby-follower-stopped"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The follower of a standby has stopped.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#standby-follower-stopped

      - alert: FlotillaStandbyFollowerBlocked
        expr: max by (job, code) (flotilla_scheduler_findings{code="standby-follower-blocked"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The follower of a standby cannot advance.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#standby-follower-blocked

      - alert: FlotillaStandbyLagging
        expr: max by (job, code) (flotilla_scheduler_findings{code="standby-lagging"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A standby is more than two minutes behind its source.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#standby-lagging

      - alert: FlotillaClusterDemotedItself
        expr: max by (job, code) (flotilla_scheduler_findings{code="cluster-demoted-itself"}) > 0
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
        annotations:
          summary: The cluster has demoted itself, and may have writes that the other site lacks.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#cluster-demoted-itself

      - alert: FlotillaStandbyNotBegun
        expr: max by (job, code) (flotilla_scheduler_findings{code="standby-not-begun"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The follower of a new standby cannot load a backup.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#standby-not-begun

      - alert: FlotillaStandbySourceAhead
        expr: max by (job, code) (flotilla_scheduler_findings{code="standby-source-ahead"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The time of a standby's source is ahead, so the lag is unknown.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#standby-source-ahead

      - alert: FlotillaPromotionRehearsed
        expr: max by (job, code) (flotilla_scheduler_findings{code="promotion-rehearsed"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: A standby rehearses a promotion, and gets no changes of its source.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#promotion-rehearsed

      - alert: FlotillaOtherSiteUnchecked
        expr: max by (job, code) (flotilla_scheduler_findings{code="other-site-unchecked"}) > 0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
        annotations:
          summary: The cluster would not notice a promotion of the other site.
          description: Run "flotilla status" on {{ $labels.job }} for the details and the next command.
          runbook_url: https://github.com/flotillakv/flotilla/blob/main/docs/repair/troubleshoot.md#other-site-unchecked
