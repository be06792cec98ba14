"""The messages that receivers get, and the subprocess that sends them."""

import asyncio
import json
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import iarnet
from iarnet.errors import DeliveryFailed, InvalidUrl
from iarnet.models.alert import Alert, AlertTarget, Receiver
from iarnet.models.alert_rule import SEVERITIES
from iarnet.monitoring.alerts import sender_process
from iarnet.monitoring.alerts.receiver_urls import ALERTMANAGER_SCHEMES, check_receiver_url
from iarnet.secrets.base import SecretStore

ALERTMANAGER_LIFETIME = timedelta(hours=1)
"""Alertmanager resolves an alert that is not sent again within this time, so a shorter outage repeats nothing."""

_APPRISE_TYPES = {"info": "info", "warning": "warning", "critical": "failure"}
_CONCURRENT_PROCESSES = 4
# Without NETRC, Requests would send the credentials in the home directory's `.netrc` to any host listed there.
_ENVIRONMENT = {"PYTHONPATH": str(Path(iarnet.__file__).parents[1]), "NETRC": os.devnull}


class NotificationSender:
    """Sends alerts to receivers. `installation` tells this node's alerts from others in a shared Alertmanager."""

    def __init__(self, secrets: SecretStore, installation: str) -> None:
        self._secrets = secrets
        self._installation = installation
        self._slots = asyncio.Semaphore(_CONCURRENT_PROCESSES)

    async def check_url(self, url: str, *, allows_private: bool) -> str:
        """Return the scheme of a URL, without connecting to it. Raises `InvalidUrl`, or `DeliveryFailed`."""
        scheme = check_receiver_url(url, allows_private=allows_private)
        if scheme not in ALERTMANAGER_SCHEMES:
            await self._run(url, None, allows_private=allows_private)
        return scheme

    async def send(self, receiver: Receiver, alerts: Sequence[Alert], now: datetime) -> None:
        """Send one message about alerts that are all firing or all resolved.

        Raises:
            DeliveryFailed: The receiver did not accept it.
            InvalidUrl: The receiver has an address that is not allowed.
        """
        message: Any = format_message(alerts)
        if receiver.scheme in ALERTMANAGER_SCHEMES:
            message = [format_for_alertmanager(alert, self._installation, now) for alert in alerts]
        await self._run(await self._secrets.get(receiver.secret), message, allows_private=receiver.allows_private)

    async def send_test(self, receiver: Receiver, now: datetime) -> None:
        """Send an alert of the rule `test`, which Alertmanager resolves after five minutes. Raises as `send`."""
        alert = Alert(
            id="0" * 12,
            rule="test",
            severity="info",
            target=AlertTarget(project=receiver.project, subject=receiver.name),
            state="firing",
            summary="This is a test notification from IARNet.",
            started_at=now,
            resolved_at=now + timedelta(minutes=5),
        )
        await self.send(receiver, [alert], now)

    async def _run(self, url: str, message: Any, *, allows_private: bool) -> None:
        request = json.dumps({"url": url, "message": message, "allows_private": allows_private}).encode()
        async with self._slots:
            process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-P", "-m", sender_process.__name__),
                env=_ENVIRONMENT,
                cwd="/",
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.DEVNULL,
            )
            try:
                output, _ = await process.communicate(request)
            finally:
                with suppress(ProcessLookupError):
                    process.kill()
                await process.wait()
        if process.returncode:
            problem = f"Sending took longer than {sender_process.TIMEOUT_S} s or crashed (code {process.returncode})."
            raise DeliveryFailed(problem, where="url", hint="Check the receiver's URL and its server.")
        if result := json.loads(output):
            kind = InvalidUrl if result["code"] == InvalidUrl.__name__ else DeliveryFailed
            raise kind(result["message"], where="url", hint=result["hint"])


def format_message(alerts: Sequence[Alert]) -> dict[str, str]:
    """Return the `title`, `body` and Apprise `type` of a message about one group of alerts in the same state."""
    first = alerts[0]
    subject = first.target.app or first.target.project or "node"
    rules = ", ".join(dict.fromkeys(alert.rule for alert in alerts))
    severity = max((alert.severity for alert in alerts), key=SEVERITIES.index)
    return {
        "title": f"[{first.state.upper()}] {subject}: {rules}",
        "body": "\n".join(map(_format_line, alerts)),
        "type": "success" if first.state == "resolved" else _APPRISE_TYPES[severity],
    }


def format_for_alertmanager(alert: Alert, installation: str, now: datetime) -> dict[str, Any]:
    """Return an alert as a `postableAlert` of Alertmanager's API, version 2."""
    labels = {"alertname": alert.rule, "severity": alert.severity, "installation": installation}
    annotations = {"summary": alert.summary, "description": alert.description, "resolution": alert.resolution}
    return {
        "labels": labels | {name: value for name, value in alert.target if value},
        "annotations": {name: value for name, value in annotations.items() if value},
        "startsAt": alert.started_at.isoformat(),
        "endsAt": max(alert.resolved_at or now + ALERTMANAGER_LIFETIME, alert.started_at).isoformat(),
    }


def _format_line(alert: Alert) -> str:
    start = f"{alert.rule} ({alert.severity}) on {alert.target}"
    if alert.state == "resolved":
        return f"{start} was resolved at {alert.resolved_at:%Y-%m-%d %H:%M:%S} UTC. {alert.resolution}".strip()
    summary = alert.summary.rstrip(".")
    return f"{start} since {alert.started_at:%Y-%m-%d %H:%M:%S} UTC: {summary}. {alert.description}".strip()
