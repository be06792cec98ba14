"""HTTP client for a node's API."""

# Untyped data: this module reads headers, and the errors of a server that may not be a node.

import json
import re
import ssl
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, NoReturn
from urllib.parse import quote, urlencode, urlsplit

import httpx

from iarnet import __version__
from iarnet.cli.rest.routes import Routes
from iarnet.errors import IarnetError, InvalidInput, NodeUnreachable, error_from_details
from iarnet.versions import USER_AGENT, VERSION_HEADER, create_older_node_error, parse_version

if TYPE_CHECKING:
    from websockets.sync.client import ClientConnection

    from iarnet.cli.session_tokens import SessionTokens

INVALID_FIELD_HINT = "Use a different value. See --help."

_CONNECT_TIMEOUT_S, _READ_TIMEOUT_S = 5.0, 60.0
# A change may take effect after the client has given up, and an overloaded node takes up to eight times as long.
_CHANGE_TIMEOUT_S = 8 * _READ_TIMEOUT_S
# A live stream sends a keep-alive comment every 15 seconds.
_STREAM_TIMEOUT_S = 45.0
# The node responds to an upload once it has stored all of it.
_UPLOAD_TIMEOUT_S = 900.0
# After a longer `Retry-After`, or more waits, the command fails and says when to retry.
_MAX_RETRY_AFTER_S, _MAX_RETRIES = 60, 3

_ObjectHook = Callable[[dict[str, Any]], object]


@dataclass(frozen=True)
class ApiClient(Routes):
    """Client for one node. Every call raises the error that the node returned, or `NodeUnreachable`.

    Attributes:
        project: The project that requests select.
        session: Provides short-lived tokens in place of `token`.
        notify: Tells the user about a wait for a rate limit.
    """

    address: str
    token: str = field(repr=False)
    ca_file: Path | None = None
    project: str | None = None
    session: "SessionTokens | None" = None
    notify: Callable[[str], None] = lambda _: None
    idempotency_key: str | None = None

    def with_idempotency_key(self, key: str | None) -> "ApiClient":
        """Return a client for one request, which the node performs at most once. Raises `InvalidInput`."""
        # httpx would report a value that is illegal in a header as a transport error.
        if key is not None and not re.fullmatch(r"[!-~]{1,200}", key):
            hint = "Use 1 to 200 ASCII characters without spaces."
            raise InvalidInput("The idempotency key is invalid.", where="--idempotency-key", hint=hint)
        return replace(self, idempotency_key=key)

    def fetch_public_url(self) -> str:
        """Return the node's URL for a link that another machine may follow."""
        return self.get("node")["public_url"] or self.address

    def download(self, *path: str, **query: Any) -> bytes:
        """Send a GET request and return the body as it is."""
        return self._send("GET", path, query).content

    def download_to(self, file: IO[bytes], *path: str, **query: Any) -> None:
        """Send a GET request and write the body to a file as it arrives."""
        with self._stream("GET", path, query, _READ_TIMEOUT_S) as response:
            file.writelines(response.iter_bytes())

    def download_range(self, start: int, end: int, *path: str, **query: object) -> Iterator[bytes]:
        """Yield the bytes of a resource from `start` until before `end`, as they arrive."""
        headers = {"Range": f"bytes={start}-{end - 1}", "Accept-Encoding": "identity"}
        with self._open(
            "GET", _api_path(path), _READ_TIMEOUT_S, headers=headers, params=_drop_none(query)
        ) as response:
            if not response.headers.get("content-range", "").startswith(f"bytes {start}-{end - 1}/"):
                hint = "Let the proxy in front of the node pass the header Range."
                raise InvalidInput("The server has ignored the requested range.", where=self.address, hint=hint)
            yield from response.iter_bytes()

    @contextmanager
    def open_websocket(self, *path: str, body: Any = None, **query: str) -> Iterator["ClientConnection"]:
        """Open a WebSocket and send `body`, if any, as the first message.

        An HTTP request goes first, because a WebSocket handshake that fails authentication carries no error details.
        """
        from websockets.exceptions import InvalidStatus
        from websockets.sync.client import connect

        self._call("GET", ("node",) if path[0] == "volumes" else path[:2], {})
        try:
            connection = connect(
                self.address.replace("http", "ws", 1) + _api_path(path) + (f"?{urlencode(query)}" if query else ""),
                additional_headers=self._create_headers(self._get_token()),
                ssl=_ssl_context(self.ca_file) if self.address.startswith("https") else None,
                proxy=None if self.is_local else True,
                compression=None,
                max_size=None,
            )
        except InvalidStatus as error:
            refusal, request = error.response, httpx.Request("GET", self.address + _api_path(path))
            _raise_for_error(httpx.Response(refusal.status_code, content=bytes(refusal.body), request=request))
            raise
        with connection:
            if body is not None:
                connection.send(json.dumps(body))
            yield connection

    def _call_auth(self, method: str, path: tuple[str, ...], body: object) -> object:
        with self._open(method, "/api/auth/" + "/".join(path), _READ_TIMEOUT_S, json=body) as response:
            return _decode_json(response) if response.read() else None

    def _upload(self, path: tuple[str, ...], query: dict[str, Any], content: Iterable[bytes]) -> object:
        with self._stream("POST", path, query, _UPLOAD_TIMEOUT_S, content) as response:
            response.read()
            return _decode_json(response)

    def _follow(self, path: tuple[str, ...], query: dict[str, Any]) -> Iterator[object]:
        with self._stream("GET", path, query, _STREAM_TIMEOUT_S) as response:
            yield from _parse_events(response.iter_lines(), _select_object_hook(response))

    @contextmanager
    def _stream(
        self,
        method: str,
        path: tuple[str, ...],
        query: dict[str, Any],
        within_s: float,
        content: Iterable[bytes] | None = None,
    ) -> Iterator[httpx.Response]:
        with self._open(method, _api_path(path), within_s, params=_drop_none(query), content=content) as response:
            yield response

    def _call(
        self,
        method: str,
        path: tuple[str, ...],
        query: dict[str, Any],
        body: Any = None,
        within_s: float | None = None,
    ) -> object:
        default_s = _READ_TIMEOUT_S if method == "GET" else _CHANGE_TIMEOUT_S
        response = self._send(method, path, query, body, within_s or default_s)
        return _decode_json(response) if response.content else None

    def _send(
        self,
        method: str,
        path: tuple[str, ...],
        query: dict[str, Any],
        body: Any = None,
        within_s: float = _READ_TIMEOUT_S,
    ) -> httpx.Response:
        with self._open(method, _api_path(path), within_s, params=_drop_none(query), json=body) as response:
            response.read()
            return response

    @contextmanager
    def _open(self, method: str, url: str, within_s: float, **arguments: Any) -> Iterator[httpx.Response]:
        """Yield a successful response whose body has not been read."""
        with self._client(within_s) as client:
            try:
                with closing(self._send_until_admitted(client, method, url, arguments)) as response:
                    if response.is_error:
                        response.read()
                    _raise_for_error(response)
                    yield response
            except httpx.ReadTimeout as error:
                raise self._unanswered(method, within_s) from error
            except httpx.TransportError as error:
                raise self._unreachable(error) from error

    def _send_until_admitted(
        self, client: httpx.Client, method: str, url: str, arguments: dict[str, Any]
    ) -> httpx.Response:
        """Repeat a request with a renewed token, or after `Retry-After`. The node has not acted on a refused one."""
        rejected, retries = None, 0
        while True:
            token = self._get_token(rejected)
            try:
                request = client.build_request(method, url, **arguments)
                request.headers.update(self._create_headers(token))
                response = client.send(request, stream=True)
            except (httpx.InvalidURL, UnicodeError) as error:
                raise InvalidInput(f"Invalid server URL or token: {error}", where=self.address) from error
            if arguments.get("content") is not None:  # a streamed body can be sent only once
                return response
            if response.status_code == 401 and self.session and rejected is None:
                response.close()
                rejected = token
            elif (wait_s := _read_retry_after(response)) is not None and retries < _MAX_RETRIES:
                response.close()
                self.notify(f"The node's rate limit was reached. Retrying in {wait_s} s...")
                time.sleep(wait_s)
                retries += 1
            else:
                return response

    def _get_token(self, rejected: str | None = None) -> str:
        return self.session.get_token(rejected) if self.session else self.token

    def _create_headers(self, token: str) -> dict[str, str]:
        headers = {
            "Authorization": token and f"Bearer {token}",
            "X-IARNet-Project": self.project,
            "Idempotency-Key": self.idempotency_key,
        }
        return {name: value for name, value in headers.items() if value}

    def _client(self, read_s: float) -> httpx.Client:
        return httpx.Client(
            base_url=self.address,
            headers={"User-Agent": USER_AGENT},
            timeout=httpx.Timeout(read_s, connect=_CONNECT_TIMEOUT_S),
            trust_env=not self.is_local,
            verify=_ssl_context(self.ca_file) if self.address.startswith("https") else False,
        )

    @property
    def is_local(self) -> bool:
        """Whether the node is on loopback, in which case proxy environment variables are ignored."""
        return urlsplit(self.address).hostname in ("localhost", "127.0.0.1", "::1")

    def _unanswered(self, method: str, within_s: float) -> NodeUnreachable:
        return NodeUnreachable(
            f"The node has not responded for {within_s:g} s.",
            where=self.address,
            hint="It may be overloaded. Check the load on its machine, then try again."
            if method == "GET"
            else "It may be overloaded, and may still carry out the request. Check the result before you repeat it.",
        )

    def _unreachable(self, error: httpx.TransportError) -> IarnetError:
        if isinstance(error, httpx.UnsupportedProtocol):
            return InvalidInput("Invalid server URL.", where=self.address, hint="Use the form http://host:8083.")
        return NodeUnreachable(
            f"The node is unreachable: {error or type(error).__name__}",
            where=self.address,
            hint="Start it with `iarnet up`, or select another node with --server. `iarnet doctor` checks the setup."
            if self.is_local
            else "Check the address, the server's firewall and its service. For a private certificate, pass "
            "--ca-file to `iarnet login`.",
        )


def _api_path(path: tuple[str, ...]) -> str:
    # A URL parser resolves these, which would turn the deletion of a preview into that of its application.
    if name := next((part for part in path if part in (".", "..")), None):
        raise InvalidInput(f"`{name}` is not a valid name.", where=name, hint="Check the command's arguments.")
    return "/api/v1/" + "/".join(quote(part, safe="") for part in path)


def _drop_none(query: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in query.items() if value is not None}


def _ssl_context(ca_file: Path | None) -> ssl.SSLContext:
    context = ssl.create_default_context()
    if ca_file and ca_file.is_file():
        try:
            context.load_verify_locations(ca_file)
        except OSError as error:
            hint = "Use a readable file with a certificate in PEM format."
            raise InvalidInput(f"Cannot load the CA certificate: {error}", where=str(ca_file), hint=hint) from error
    return context


def _read_retry_after(response: httpx.Response) -> int | None:
    """Return the seconds to wait after a 429 response, or None if it is not worth waiting."""
    text = response.headers.get("retry-after", "") if response.status_code == 429 else ""
    return int(text) if text.isdecimal() and len(text) < 10 and int(text) <= _MAX_RETRY_AFTER_S else None


def _raise_for_error(response: httpx.Response) -> None:
    if response.is_redirect:
        raise InvalidInput("The server is not an IARNet node: it returned a redirect.", where=str(response.url))
    if not response.is_error:
        return
    try:
        raise error_from_problem_details(response.json())
    except (ValueError, AttributeError) as error:
        text = f"The server is not an IARNet node: it returned {response.status_code} {response.reason_phrase}."
        raise InvalidInput(text, where=str(response.url), hint="Check --server.") from error


def error_from_problem_details(data: dict[str, Any]) -> IarnetError:
    """Convert a problem+json document to the error that it describes."""
    message = data.get("detail") or data.get("title") or ""
    part, _, field = str(data.get("where") or "").partition(".")
    if data.get("code") == "InvalidInput" and part in ("body", "path", "query") and field:
        # CLI users don't see the HTTP request, so drop the `body.`, `path.` or `query.` prefix.
        message = message.removeprefix(f"{part}.")
        data = {**data, "where": field, "hint": INVALID_FIELD_HINT}
    return error_from_details({**data, "message": message})


def _decode_json(response: httpx.Response) -> object:
    try:
        return response.json(object_hook=_select_object_hook(response))
    except ValueError as error:
        hint = "Check --server."
        raise InvalidInput(
            "The server is not an IARNet node: its response is not JSON.", where=str(response.url), hint=hint
        ) from error


def _select_object_hook(response: httpx.Response) -> _ObjectHook | None:
    """Return the type of a response's JSON objects if the node is older than this client."""
    node = parse_version(response.headers.get(VERSION_HEADER, ""))
    if not node or node >= parse_version(__version__):
        return None

    class OlderObject(dict[str, Any]):
        def __missing__(self, key: str) -> NoReturn:
            raise create_older_node_error(f"the field `{key}`", client=__version__, node=".".join(map(str, node)))

    return OlderObject


def _parse_events(lines: Iterator[str], object_hook: _ObjectHook | None) -> Iterator[object]:
    name, data = "message", ""
    for line in lines:
        key, _, value = line.partition(":")
        value = value.removeprefix(" ")
        if key == "event":
            name = value
        elif key == "data":
            data += value
        elif not line and data:
            if name == "error":
                raise error_from_problem_details(json.loads(data))
            yield {"event": name, "data": json.loads(data, object_hook=object_hook)}
            name, data = "message", ""
