"""The `doctor` check of how process tasks are isolated."""

from collections.abc import Iterator

from iarnet.cli.doctor.egress import check_host_egress
from iarnet.cli.doctor.result import DoctorCheckContext, DoctorCheckResult
from iarnet.errors import PrerequisiteMissing
from iarnet.providers.process.isolation import detect_isolation
from iarnet.providers.process.options import build_process_options

_NAME = "process tasks"
_CGROUP_FIX = "To cap CPU, give the node a cgroup: run it as root, or see docs/how-to/start-at-boot.md."


def check_processes(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Report the isolation that the current user gets. It never fails, because a node works without processes."""
    if not machine.settings.tasks.process.enabled:
        return
    try:
        isolation = detect_isolation(build_process_options(machine.settings, machine.config_files))
    except PrerequisiteMissing as error:
        yield DoctorCheckResult(name=_NAME, state="warn", message=error.message, fix=error.hint)
        return
    fix = isolation.sandbox_hint or ("" if isolation.cgroups else _CGROUP_FIX)
    yield DoctorCheckResult(name=_NAME, state="warn" if fix else "ok", message=str(isolation), fix=fix)
    if machine.settings.tasks.process.network:
        yield from check_host_egress(_NAME, "tasks.process.network", isolation.cgroups)
