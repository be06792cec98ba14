# Alerting rules for IARNet nodes. See docs/how-to/monitor-with-prometheus.md.
groups:
  - name: iarnet
    rules:
      - alert: IarnetNodeDown
        expr: >-
          up{job="iarnet"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} cannot be scraped."
          description: "Check that the node runs, and that the token has not expired. Its applications keep running, but nothing heals them."
      - alert: IarnetStoreDown
        expr: >-
          iarnet_store_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The store of {{ $labels.instance }} does not respond."
          description: "Run `iarnet doctor`."
      - alert: IarnetGatewayDown
        expr: >-
          iarnet_gateway_up == 0 and max_over_time(iarnet_gateway_up[1d]) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The gateway of {{ $labels.instance }} has stopped responding."
          description: "Run `iarnet doctor`."
      - alert: IarnetDiskAlmostFull
        expr: >-
          iarnet_data_disk_bytes{kind="available"} / ignoring (kind) iarnet_data_disk_bytes{kind="total"} < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
          description: "Run `iarnet node prune`, and lower the retention settings."
      - alert: IarnetProviderUnreachable
        expr: >-
          iarnet_provider_up{origin!="discovered"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Provider {{ $labels.provider }} is unreachable."
          description: "Run `iarnet providers test {{ $labels.provider }}`."
      - alert: IarnetProviderMemoryLow
        expr: >-
          iarnet_provider_memory_bytes{kind="free"} / ignoring (kind) iarnet_provider_memory_bytes{kind="total"} < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Provider {{ $labels.provider }} has {{ $value | humanizePercentage }} of its memory left to reserve."
          description: "A rolling update needs room for the old and the new instance. Add a provider, or scale down."
      - alert: IarnetReplicasMissing
        expr: >-
          iarnet_component_running_replicas < iarnet_component_desired_replicas
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.app }}/{{ $labels.component }} has fewer running instances than it should."
          description: "Run `iarnet status {{ $labels.app }}`."
      - alert: IarnetCrashLoop
        expr: >-
          sum by (instance, app, component) (increase(iarnet_instance_restarts_total[10m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app }}/{{ $labels.component }} keeps restarting."
          description: "Run `iarnet logs {{ $labels.app }} -c {{ $labels.component }}`."
      - alert: IarnetDeploymentFailed
        expr: >-
          iarnet_last_deployment_status{status=~"failed|rolled-back"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The last deployment of {{ $labels.app }} has the status {{ $labels.status }}."
          description: "Run `iarnet status {{ $labels.app }}`."
      - alert: IarnetDeploymentStuck
        expr: >-
          time() - iarnet_last_deployment_start_timestamp_seconds > 3600 and ignoring (status) iarnet_last_deployment_status{status="running"} == 1
        labels: {severity: warning}
        annotations:
          summary: "A deployment of {{ $labels.app }} has been running for more than an hour."
          description: "Follow it with `iarnet apps events {{ $labels.app }}`, or cancel it."
      - alert: IarnetHighErrorRate
        expr: >-
          rate(iarnet_errors_total[5m]) / sum without (code_class) (rate(iarnet_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.app }}/{{ $labels.component }} fail."
          description: "Run `iarnet logs {{ $labels.app }} -c {{ $labels.component }}`."
      - alert: IarnetQueueStalled
        expr: >-
          iarnet_queue_oldest_age_seconds > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Work has been waiting in the queue of {{ $labels.instance }} for {{ $value | humanizeDuration }}."
          description: "Run `iarnet tasks why` with the ID of a queued task."
      - alert: IarnetPeerDown
        expr: >-
          iarnet_gossip_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.peer }} is dead, as seen from {{ $labels.instance }}."
          description: "Check that node and the network between them."
