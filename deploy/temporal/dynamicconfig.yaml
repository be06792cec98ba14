# Dynamic configuration for Temporal. The embedded server uses the same values, except for TLS.

# Otherwise the membership ports accept any client, even if all other ports require a certificate.
system.enableRingpopTLS:
  - value: true

# Without this a rate limit per shard (20 polls a second) adds about 50 ms to every dispatch.
history.transferProcessorMaxPollRPS:
  - value: 5000
# By default every timer, first retries included, is delayed by up to a second to tolerate clock skew between history
# hosts. A single host does not need that.
history.timerProcessorMaxTimeShift:
  - value: 20ms
# The timeout of a repeated workflow task grows by up to this much. By default, a run could wait ten minutes.
history.workflowTaskRetryMaxInterval:
  - value: 40s
# By default, the state of a finished run stays in memory until thousands of others have displaced it.
history.cacheTTL:
  - value: 5m
history.cacheBackgroundEvict:
  - value: {Enabled: true}
# Partitions spread a task queue over matching hosts. On a single host, each only adds pollers, timers and memory.
matching.numTaskqueueReadPartitions:
  - value: 1
matching.numTaskqueueWritePartitions:
  - value: 1
system.enableActivityEagerExecution:
  - value: true
system.enableEagerWorkflowStart:
  - value: true
frontend.enableUpdateWorkflowExecution:
  - value: true
