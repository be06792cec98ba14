"""The benchmark's user fills forms as a browser does, and notices what is lost or broken."""

import threading
from collections.abc import Iterator, Sequence
from email.parser import BytesParser
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pytest

from tools.bench.first_try import classify_report
from tools.bench.user_steps import Step, StepError, User

PAGE = b"""
<link rel="stylesheet" href="/site.css"><script src="/gone.js"></script><script src="/fallback.js"></script>
<script src="https://cdn.example/library.js"></script>
<form action="/search"><input name="query"></form>
<form action="/photos" method="post">
  <input type="hidden" name="csrf" value="token"><input type="checkbox" name="delete" value="yes">
  <textarea name="title"></textarea><input type="file" name="photo">
</form>
"""
FILES: dict[str, bytes] = {}
CREATE = Step(form="/", fields={"title": "{{id}}"}, upload="photo", capture={"file": r"stored at (\S+)"})
READ = Step(get="{{file}}", expect_upload=True)


class Gallery(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path in {"/", "/fallback.js"}:
            self._respond(200, PAGE, {"Content-Type": "text/html", "Set-Cookie": "csrf=token; Secure"})
        elif self.path == "/away":
            self._respond(302, b"", {"Location": "http://elsewhere.example/"})
        elif self.path == "/site.css" or self.path in FILES:
            self._respond(200, FILES.get(self.path, b""), {})
        else:
            self._respond(404, b"no such file", {})

    def do_POST(self) -> None:
        head = f"Content-Type: {self.headers['Content-Type']}\r\n\r\n".encode()
        message: Any = BytesParser().parsebytes(head + self.rfile.read(int(self.headers["Content-Length"])))
        parts = {
            part.get_param("name", header="Content-Disposition"): part.get_payload(decode=True)
            for part in message.get_payload()
        }
        path = f"{self.path}/{parts.pop('title').decode()}"
        FILES[path] = parts.pop("photo")
        is_valid = parts == {"csrf": b"token"} and self.headers["Cookie"] == "csrf=token"
        self._respond(201 if is_valid else 403, f"stored at {path}".encode(), {})

    def _respond(self, status: int, body: bytes, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


def echo(component: str, command: Sequence[str]) -> tuple[int, str]:
    return int(command[0] == "false"), f"{component} ran {' '.join(command)}"


@pytest.fixture
def user() -> Iterator[User]:
    with ThreadingHTTPServer(("127.0.0.1", 0), Gallery) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield User({"web": f"http://127.0.0.1:{server.server_port}"}, echo)
        server.shutdown()


def test_submits_a_form_and_reads_the_file_in_another_session(user: User) -> None:
    user.follow([CREATE])
    user.follow([READ])

    assert user.values["file"] == f"/photos/{user.values['id']}"
    assert user.broken_assets == {"/gone.js": "404 ", "/fallback.js": "200 text/html"}


def test_notices_a_changed_or_lost_file(user: User) -> None:
    user.follow([CREATE])

    FILES[user.values["file"]] = b"other"
    with pytest.raises(StepError, match="is not the uploaded file"):
        user.follow([READ])
    FILES.clear()
    with pytest.raises(StepError, match="is 404: no such file"):
        user.follow([READ])


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (Step(get="/", expect="Welcome"), "'Welcome' is not in"),
        (Step(get="/", status=401), "is 200"),
        (Step(get="/", capture={"key": r"key=(\w+)"}), "does not match"),
        (Step(get="/{{key}}"), "no step has captured key"),
        (Step(get="/away"), "is not an address of the application"),
        (Step(get="/", component="api"), "has no address"),
        (Step(form="/", fields={"email": "a@example.com"}), "no form has"),
        (Step(exec=("false",)), "exited with 1: web ran false"),
    ],
)
def test_names_the_step_that_fails(user: User, step: Step, message: str) -> None:
    with pytest.raises(StepError, match=f"step 2: .*{message}"):
        user.follow([Step(exec=("true",), expect="web ran true"), step])


def test_a_warning_counts_only_if_it_was_printed() -> None:
    assert classify_report({"warnings": [{"code": "debug-mode"}]}, ["deploy succeeded"]) == "success"
    assert classify_report({}, ["deploy succeeded\nwarning: Debug mode is on"]) == "warnings"
    assert classify_report({"problems": [{"code": "missing-table"}]}, ["warning: Debug mode is on"]) == "problems"
