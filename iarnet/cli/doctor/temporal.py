"""Checks that the embedded Temporal server is isolated, and that workflows can start."""

import asyncio
import math
from collections.abc import Iterator
from contextlib import suppress

import httpx

from iarnet.cli.doctor.result import CHECK_TIMEOUT_S, DoctorCheckContext, DoctorCheckResult
from iarnet.errors import PrerequisiteMissing
from workers.temporal.database import REBUILD_HINT, check_database
from workers.temporal.isolation import EXPOSURE, choose_isolation

_ISOLATIONS = {
    "namespace": "its own network namespace",
    "container": "a container without a network",
    "loopback": "the loopback interface of the node's container",
}


def check_temporal_isolation(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Report how the embedded server is isolated, or what is exposed."""
    if machine.settings.temporal.address:
        return
    name = "temporal isolation"
    try:
        isolation = asyncio.run(choose_isolation(machine.settings))
    except PrerequisiteMissing as error:
        yield DoctorCheckResult(name=name, state="fail", message="\n".join(error.log), fix=error.hint)
        return
    if isolation == "none":
        yield DoctorCheckResult(
            name=name, state="warn", message=f"none: {EXPOSURE}", fix="Unset `temporal.isolated`."
        )
    else:
        yield DoctorCheckResult(name=name, state="ok", message=_ISOLATIONS[isolation])


def check_workflows(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Scan the embedded server's database, and ask a running node whether workflows and controllers work."""
    settings, name, fix = machine.settings, "workflows", "See the reason in the node's log."
    if not settings.temporal.address:
        fix += f" If it persists although the disk has space and the machine is not overloaded: {REBUILD_HINT}"
        try:
            check_database(settings.data_dir, max_scan_bytes=math.inf)
        except PrerequisiteMissing as error:
            yield DoctorCheckResult(name=name, state="fail", message=error.message, fix=error.hint)
            return
    with suppress(OSError, ValueError, KeyError, httpx.HTTPError):  # no node is running
        url = f"{settings.address_file.read_text().strip()}/api/health"
        health = httpx.get(url, timeout=CHECK_TIMEOUT_S, trust_env=False, verify=False).json()
        if health["checks"]["temporal"] == "ok":
            yield DoctorCheckResult(name=name, state="ok", message="can start")
        else:
            yield DoctorCheckResult(name=name, state="fail", message="cannot start", fix=fix)
        if failing := ", ".join(health["failing_controllers"]):
            fix = "Search the node's log for `controller failed`, and remove the cause. They are retried."
            yield DoctorCheckResult(name="controllers", state="fail", message=f"failing: {failing}", fix=fix)
        else:
            yield DoctorCheckResult(name="controllers", state="ok", message="none is failing")
