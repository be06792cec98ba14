"""Single sign-on in a browser, which returns to a loopback port of the CLI (RFC 8252, section 7.3)."""

import webbrowser
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from iarnet.cli.client import ApiClient
from iarnet.cli.output import ConsoleOutput
from iarnet.cli.rest import schemas
from iarnet.errors import InvalidInput, Unauthorized

_TIMEOUT_S = 300.0
_PAGE = b"You can close this page and return to the terminal.\n"


def sign_in_with_browser(client: ApiClient, output: ConsoleOutput, *, open_browser: bool) -> schemas.TokenPair:
    """Return the tokens of a new session. The code that the browser returns with is useless without the verifier.

    Raises:
        Unauthorized: The sign-in was refused, or took longer than five minutes.
    """
    results = SimpleQueue[dict[str, str]]()
    with ThreadingHTTPServer(("127.0.0.1", 0), _create_handler(results)) as server:
        started = client.call_auth("POST", "oidc", "start", body={"loopback_port": server.server_port})
        url = started["authorization_url"]
        # A browser would also open files and other programs.
        if not url.startswith(("https://", "http://")):
            raise InvalidInput(
                "The node returned an invalid sign-in URL.", where=client.address, hint="Check SERVER."
            )
        output.print_note(f"Open this URL in a browser on this machine to sign in:\n{url}")
        Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            if open_browser:
                Thread(target=webbrowser.open, args=(url,), daemon=True).start()
            result = results.get(timeout=_TIMEOUT_S)
        except Empty:
            result = {"error": "The browser did not return within five minutes."}
        finally:
            server.shutdown()
    if "code" not in result:
        hint = "Run `iarnet login --sso` again."
        raise Unauthorized(f"Single sign-on failed: {result['error'][:500]}", where=client.address, hint=hint)
    return client.call_auth("POST", "oidc", "token", body={"code": result["code"], "verifier": started["verifier"]})


def _create_handler(results: SimpleQueue[dict[str, str]]) -> type[BaseHTTPRequestHandler]:
    class CallbackHandler(BaseHTTPRequestHandler):
        timeout = 10

        def do_GET(self) -> None:
            parts = urlsplit(self.path)
            query = dict(parse_qsl(parts.query))
            if parts.path != "/callback" or not query.keys() & {"code", "error"}:
                return self.send_error(404)
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; charset=utf-8")
            self.end_headers()
            self.wfile.write(_PAGE)
            return results.put(query)

        def log_message(self, format: str, *args: Any) -> None:
            """Log nothing, because the path contains the code."""

    return CallbackHandler
