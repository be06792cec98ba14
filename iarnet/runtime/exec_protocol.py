"""What passes between a command and whoever sits at it: binary messages that begin with the number of a channel.

A text comes before them: `{"command": ["sh"], "reads": true, "terminal": true}`.

As Kubernetes has them (`v5.channel.k8s.io`), but for what `STATUS` carries: `{"exit_code": 0}`, or a problem.
https://kubernetes.io/docs/reference/using-api/api-concepts/
"""

STDIN, STDOUT, STDERR, STATUS, RESIZE = range(5)
"""Of `RESIZE`: `{"Width": 80, "Height": 24}`."""
CLOSE = 255
"""Followed by the channel that ends."""


def message(channel: int, data: bytes) -> bytes:
    return bytes((channel,)) + data
