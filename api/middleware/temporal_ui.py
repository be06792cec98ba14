"""Access of the embedded Temporal web UI to the codec server: the API's only cross-origin route.

The UI cannot send an `Authorization` header, and a cookie would reach every application on the same host. So its
codec endpoint contains a key, which the browser stores for the UI's origin only. The key can only decrypt.
"""

import hmac
from dataclasses import dataclass, field
from hashlib import sha256

from starlette.datastructures import Headers
from starlette.middleware.cors import CORSMiddleware
from starlette.types import ASGIApp, Receive, Scope, Send

from api.access import compare_tokens
from api.errors import problem_response
from iarnet.errors import Forbidden, IarnetError, Unauthorized

CODEC_PATH = "/api/v1/codec"
_UI_PREFIX = f"{CODEC_PATH}/ui/"


def get_ui_codec_path(token: str) -> str:
    """Return the path of the web UI's codec endpoint, with a key that is derived from the API token."""
    return _UI_PREFIX + hmac.new(token.encode(), b"temporal web UI", sha256).hexdigest()


@dataclass(frozen=True)
class TemporalUiMiddleware:
    """ASGI middleware that turns the web UI's decode requests into authenticated ones.

    It must precede the request log, which would show the key. `origin` is empty if the node has no embedded UI.
    """

    app: ASGIApp
    token: str = field(repr=False)
    origin: str

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request below the UI's codec endpoint, and pass any other on."""
        if scope["type"] != "http" or not scope["path"].startswith(_UI_PREFIX):
            return await self.app(scope, receive, send)
        cors = CORSMiddleware(
            self._forward,
            allow_origins=[self.origin] if self.origin else [],
            allow_methods=["POST"],
            allow_headers=["X-Namespace"],
        )
        return await cors(scope, receive, send)

    async def _forward(self, scope: Scope, receive: Receive, send: Send) -> None:
        if error := self._check_request(scope):
            return await problem_response(error)(scope, receive, send)
        headers = [(name, value) for name, value in scope["headers"] if name not in (b"origin", b"authorization")]
        headers.append((b"authorization", f"Bearer {self.token}".encode()))
        path = f"{CODEC_PATH}/decode"
        return await self.app({**scope, "path": path, "raw_path": path.encode(), "headers": headers}, receive, send)

    def _check_request(self, scope: Scope) -> IarnetError | None:
        hint = "Run `iarnet temporal setup`, and use the web UI address and codec endpoint that it prints."
        if not self.origin or Headers(scope=scope).get("origin") != self.origin:
            return Forbidden("Only the embedded Temporal web UI may use this endpoint.", where="Origin", hint=hint)
        endpoint, _, operation = scope["path"].rpartition("/")
        if not self.token or not compare_tokens(endpoint, get_ui_codec_path(self.token)):
            return Unauthorized("The key in the codec endpoint is invalid.", where="path", hint=hint)
        if operation != "decode":
            hint = "Send inputs with the Temporal CLI, after `iarnet temporal setup`."
            return Forbidden("The Temporal web UI may only decrypt payloads.", where="path", hint=hint)
        return None
