"""The description of a forwarded request, which travels in headers of the request to the internal listener.

The client's own path and headers are only data in it, so a client cannot assert anything to the listener.
"""

import base64
import json

from starlette.datastructures import Headers
from starlette.types import Scope

from api.entry_point import ENTRY_POINT_KEY, EntryPoint

MAX_HEAD_BYTES = 1024 * 1024
"""Holds the envelope of the largest request head that the public listener accepts."""

_HEADER = "x-iarnet-request"
# A line of a WebSocket handshake may have 8 KiB.
_LINE_CHARS = 8000
_PLAIN_KEYS = ("method", "scheme", "path", "subprotocols")
_BYTES_KEYS = ("raw_path", "query_string")
_ADDRESS_KEYS = ("client", "server")


def encode_envelope(scope: Scope, entry_point: EntryPoint) -> list[tuple[str, str]]:
    """Return the headers that describe the request of an ASGI scope."""
    fields = {key: scope[key] for key in (*_PLAIN_KEYS, *_ADDRESS_KEYS) if key in scope}
    fields |= {key: scope[key].decode("latin-1") for key in _BYTES_KEYS}
    fields["headers"] = [[part.decode("latin-1") for part in header] for header in scope["headers"]]
    fields["entry_point"] = entry_point.model_dump()
    text = base64.b64encode(json.dumps(fields).encode()).decode()
    return [(_HEADER, text[start : start + _LINE_CHARS]) for start in range(0, len(text), _LINE_CHARS)]


def decode_envelope(scope: Scope) -> Scope:
    """Return the scope of the request that a follower has received, given that of the request which carries it."""
    fields = json.loads(base64.b64decode("".join(Headers(scope=scope).getlist(_HEADER))))
    return {
        **scope,
        **{key: fields[key] for key in _PLAIN_KEYS if key in fields},
        **{key: fields[key].encode("latin-1") for key in _BYTES_KEYS},
        **{key: tuple(fields[key]) for key in _ADDRESS_KEYS},
        "headers": [(name.encode("latin-1"), value.encode("latin-1")) for name, value in fields["headers"]],
        ENTRY_POINT_KEY: EntryPoint.model_validate(fields["entry_point"], extra="ignore"),
    }
