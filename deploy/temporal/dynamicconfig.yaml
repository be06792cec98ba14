# What a Temporal server of ours needs to know beyond its defaults; the embedded one has the same.

# Without this a rate limit per shard (20 polls a second) adds about 50 ms to every dispatch.
history.transferProcessorMaxPollRPS:
  - value: 5000
# Without this what is due within a second is done a second later: each first retry, each short pause. It makes up for
# clocks of several history hosts that differ, which with one there is no need for.
history.timerProcessorMaxTimeShift:
  - value: 20ms
system.enableActivityEagerExecution:
  - value: true
system.enableEagerWorkflowStart:
  - value: true
frontend.enableUpdateWorkflowExecution:
  - value: true
