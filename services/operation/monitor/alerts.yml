# Prometheus rules for one or more clusters. Give each cluster a job of its own.
groups:
  - name: supervisor
    rules:
      - alert: NodeDead
        expr: avg by (job, member) (supervisor_member_up + supervisor_member_left) < 0.5
        for: 15s
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.member }} does not respond"}
      - alert: NodeOutOfService
        expr: max by (job, member) (supervisor_member_ready) == 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.member }} is off, drained or not ready"}
      - alert: ClusterUnreachable
        expr: max by (job) (up) == 0 and on (job) last_over_time(supervisor_node_ready[7d])
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "No node of {{ $labels.job }} responds"}
      - alert: AddressWithoutHolder
        expr: max by (job, address) (supervisor_lease_held) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "No node holds the address {{ $labels.address }}"}
      - alert: Failover
        expr: sum by (job, address) (increase(supervisor_failovers_total[10m])) > 0
        labels: {severity: info}
        annotations: {summary: "The address {{ $labels.address }} was taken over from a dead node"}
      - alert: OnlyOneCopy
        expr: max by (job) (supervisor_replication_up_to_date) == 0
        for: 10m
        labels: {severity: critical}
        annotations: {summary: "Only one disk is up to date"}
      - alert: DiskFillsUp
        expr: >
          min by (job) (predict_linear(supervisor_disk_free_bytes[6h], 86400)) < 0
          and min by (job) (supervisor_disk_free_bytes / supervisor_disk_size_bytes) < 0.3
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "The data disk will be full within a day"}
      - alert: ServiceFails
        expr: max by (job, service) (avg_over_time(supervisor_service_failed[5m])) > 0.5
        labels: {severity: warning}
        annotations: {summary: "The service {{ $labels.service }} fails"}
      # This covers disks, quotas, certificates, backups, mail, databases and sites that only give errors.
      - alert: Alarm
        expr: max by (job, service, kind) (supervisor_alarm)
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Alarm {{ $labels.kind }} of {{ $labels.service }}: run `supervisor why`"}
