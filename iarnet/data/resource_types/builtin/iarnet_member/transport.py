"""JSON over HTTP, to etcd, Patroni and the supervisors."""

import base64
import json
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any

from .report import Report
from .settings import LOOPBACK, SUPERVISOR_PORT, MemberError, Settings

_REPORT_TIMEOUT_S = 4.0


def request_json(
    host: str, port: int, path: str, body: object = None, *, timeout_s: float, authorization: str = ""
) -> Any:
    """Send a GET request, or a POST request if there is a body, and return the JSON or the text of the response.

    Raises:
        MemberError: There is no response, or its status is not a success. A proxy accepts the connection even if its
            target is down, so only a response shows that the target runs.
    """
    headers = {"Content-Type": "application/json"} | ({"Authorization": authorization} if authorization else {})
    try:
        with closing(HTTPConnection(host, port, timeout=timeout_s)) as connection:
            payload = None if body is None else json.dumps(body).encode()
            connection.request("GET" if body is None else "POST", path, payload, headers)
            response = connection.getresponse()
            text = response.read().decode(errors="replace")
    except (OSError, HTTPException) as error:
        raise MemberError(f"{host}:{port} does not answer ({error}).") from None
    try:
        content = json.loads(text)
    except ValueError:
        content = text
    if response.status >= 300:
        raise MemberError(str(content.get("error", text) if isinstance(content, dict) else text))
    return content


def build_authorization(settings: Settings) -> str:
    """Return the `Authorization` header for the APIs of Patroni and the supervisor."""
    return "Basic " + base64.b64encode(f"iarnet:{settings.derive_secret('api')}".encode()).decode()


def call_supervisor(settings: Settings, member: str, path: str, body: object = None, *, timeout_s: float = 15) -> Any:
    """Call the supervisor of a member, which may be this one."""
    host = LOOPBACK if member == settings.name else member
    authorization = build_authorization(settings)
    return request_json(host, SUPERVISOR_PORT, path, body, timeout_s=timeout_s, authorization=authorization)


def fetch_reports(settings: Settings, members: Iterable[str]) -> dict[str, Report]:
    """Ask members concurrently, and return the reports of those that answer."""

    def fetch(member: str) -> Report | None:
        try:
            report: Report = call_supervisor(settings, member, "/report", timeout_s=_REPORT_TIMEOUT_S)
        except MemberError:
            return None
        return report if isinstance(report, dict) and report.get("name") == member else None

    with ThreadPoolExecutor(max_workers=8) as pool:
        return {report["name"]: report for report in pool.map(fetch, members) if report}
