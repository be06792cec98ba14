"""Readiness polling and port mismatch detection."""

import asyncio
from typing import Any

import pytest

from activities.startup.readiness import wait_for_instance
from iarnet.errors import InstanceExited, NotReady, WrongPort
from iarnet.models.component import EnvVar, HealthCheck
from iarnet.models.instance import Instance, InstanceSpec, ListeningSocket, PortBinding
from iarnet.providers import port_mismatch, readiness
from tests.support.providers.provider_harness import MemoryHarness, instance_spec


@pytest.fixture
def memory() -> MemoryHarness:
    return MemoryHarness("node", "app")


async def test_immediate_exit_without_health_check_fails(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, health=HealthCheck(type="none"))
    await memory.provider.deploy(spec)
    waiting = asyncio.create_task(wait_for_instance(memory.provider, spec, "healthy"))
    await asyncio.sleep(0)  # let it observe the running instance
    await memory.exit_instance(spec.name, 3)
    with pytest.raises(InstanceExited, match="exited with code 3"):
        await waiting


async def test_restarts_instance_killed_by_engine_shutdown(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, health=HealthCheck(type="none"))
    await memory.provider.deploy(spec)
    await memory.exit_instance(spec.name, 143)
    assert (await wait_for_instance(memory.provider, spec, "healthy")).state == "running"


async def test_restarts_interrupted_instance_only_once(
    memory: MemoryHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    spec, deploy, starts = instance_spec(memory), memory.provider.deploy, []

    async def deploy_and_kill(wanted: InstanceSpec) -> Instance:
        starts.append(await deploy(wanted))
        await memory.exit_instance(wanted.name, 143)
        return starts[-1]

    monkeypatch.setattr(memory.provider, "deploy", deploy_and_kill)
    with pytest.raises(InstanceExited, match="exited with code 143"):
        await wait_for_instance(memory.provider, spec, "healthy", await deploy_and_kill(spec))
    assert len(starts) == 2


async def test_hint_names_placeholder_variable(memory: MemoryHarness) -> None:
    env = (EnvVar(name="EXCHANGE", value="orders"), EnvVar(name="TOKEN", value="your_token"))
    spec = instance_spec(memory, health=HealthCheck(type="none")).model_copy(update={"env": env})
    await memory.provider.deploy(spec)
    await memory.exit_instance(spec.name, 1)
    with pytest.raises(InstanceExited) as ended:
        await wait_for_instance(memory.provider, spec, "healthy")
    assert f"set it with `iarnet env set -a {spec.app} -c {spec.component} --sensitive TOKEN`" in ended.value.hint


async def test_running_instance_without_health_check_is_ready(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, health=HealthCheck(type="none"))
    await memory.provider.deploy(spec)
    assert (await wait_for_instance(memory.provider, spec, "healthy")).state == "running"


async def test_persistent_server_errors_fail_early(memory: MemoryHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(readiness, "SERVER_ERROR_TIMEOUT_S", 0.05)
    spec = instance_spec(memory, health=HealthCheck(type="http"))
    await memory.provider.deploy(spec)
    memory.provider.break_readiness(spec.name, broken=True)
    with pytest.raises(NotReady, match=r"has returned server errors for 0\.05 s: http check: status 500"):
        await wait_for_instance(memory.provider, spec, "healthy")


async def test_ready_after_transient_server_errors(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, health=HealthCheck(type="http"))
    await memory.provider.deploy(spec)
    memory.provider.break_readiness(spec.name, broken=True)
    waiting = asyncio.create_task(wait_for_instance(memory.provider, spec, "healthy"))
    await asyncio.sleep(0)  # let it probe once and get an error
    memory.provider.restore_readiness(spec.name)
    assert (await waiting).state == "running"


async def test_fails_when_instance_disappears(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, health=HealthCheck(type="tcp"))
    started = await memory.provider.deploy(spec)
    memory.provider.break_readiness(spec.name)
    waiting = asyncio.create_task(wait_for_instance(memory.provider, spec, "healthy", started))
    await asyncio.sleep(0)  # let it probe once without a response
    memory.provider.remove_externally(spec.name)
    with pytest.raises(InstanceExited, match="disappeared"):
        await waiting


async def test_polls_running_job_until_it_exits(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, kind="job", health=HealthCheck(type="none"))
    started = await memory.provider.deploy(spec)
    waiting = asyncio.create_task(wait_for_instance(memory.provider, spec, "completed", started))
    await asyncio.sleep(0)
    await memory.exit_instance(spec.name, 0)
    assert (await waiting).exit_code == 0


@pytest.fixture
def fast_port_detection(monkeypatch: pytest.MonkeyPatch) -> None:
    loopback = ("_LOOPBACK_CONFIRMATION_S", "_OTHER_LOOPBACK_CONFIRMATION_S")
    for name in ("_INITIAL_DELAY_S", "_CHECK_INTERVAL_S", "_CONFIRMATION_S", *loopback):
        monkeypatch.setattr(port_mismatch, name, 0.02)


@pytest.mark.usefixtures("fast_port_detection")
async def test_detects_wrong_port(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, health=HealthCheck(type="tcp"))
    started = await memory.provider.deploy(spec)
    memory.provider.listen(spec.name, ListeningSocket(port=3000), ListeningSocket(port=9229, loopback=True))
    with pytest.raises(WrongPort, match="listens on port 3000, not on the expected port 8080") as wrong:
        await wait_for_instance(memory.provider, spec, "healthy", started)
    assert wrong.value.observed == {"web.port": "3000"}


@pytest.mark.usefixtures("fast_port_detection")
@pytest.mark.parametrize(
    ("listening", "seen"),
    [
        ([], "not listening on any port"),
        ([3000, 4000], "listening on 3000, 4000"),
        ([9090], "listening on 9090"),
    ],
    ids=["nothing", "one of two", "a declared port"],
)
async def test_ambiguous_ports_are_only_reported(memory: MemoryHarness, listening: list[int], seen: str) -> None:
    spec = instance_spec(
        memory,
        health=HealthCheck(type="tcp", start_period_s=0.3),
        ports=(PortBinding(port=8080), PortBinding(port=9090)),
    )
    started = await memory.provider.deploy(spec)
    memory.provider.listen(spec.name, *(ListeningSocket(port=port) for port in listening))
    with pytest.raises(NotReady, match=seen) as raised:
        await wait_for_instance(memory.provider, spec, "healthy", started)
    assert f"--set {spec.component}.health.start_period=…" in raised.value.hint


@pytest.mark.usefixtures("fast_port_detection")
async def test_no_port_correction_when_check_probes_secondary_port(memory: MemoryHarness) -> None:
    spec = instance_spec(
        memory,
        health=HealthCheck(type="tcp", port=9090, start_period_s=0.3),
        ports=(PortBinding(port=8080), PortBinding(port=9090)),
    )
    started = await memory.provider.deploy(spec)
    memory.provider.listen(spec.name, ListeningSocket(port=8080), ListeningSocket(port=9091))
    with pytest.raises(NotReady):
        await wait_for_instance(memory.provider, spec, "healthy", started)


@pytest.mark.usefixtures("fast_port_detection")
async def test_reports_loopback_only_listener(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, health=HealthCheck(type="tcp", start_period_s=0.3))
    started = await memory.provider.deploy(spec)
    memory.provider.listen(spec.name, ListeningSocket(port=8080, loopback=True), ListeningSocket(port=3000))
    with pytest.raises(NotReady, match=r"listening on 127\.0\.0\.1:8080 only"):
        await wait_for_instance(memory.provider, spec, "healthy", started)


@pytest.mark.usefixtures("fast_port_detection")
@pytest.mark.parametrize(
    "changes", [{"kind": "database"}, {"health": HealthCheck(type="command", start_period_s=0.3)}]
)
async def test_no_port_detection_for_databases_or_command_checks(
    memory: MemoryHarness, changes: dict[str, Any]
) -> None:
    spec = instance_spec(memory, **{"health": HealthCheck(type="tcp", start_period_s=0.3), **changes})
    started = await memory.provider.deploy(spec)
    memory.provider.break_readiness(spec.name)
    memory.provider.listen(spec.name, ListeningSocket(port=3000))
    with pytest.raises(NotReady):
        await wait_for_instance(memory.provider, spec, "healthy", started)


@pytest.mark.usefixtures("fast_port_detection")
@pytest.mark.parametrize(("check", "port"), [("tcp", 8080), ("tcp", 5000), ("none", 8080)])
async def test_loopback_listener_fails_before_start_period(memory: MemoryHarness, check: str, port: int) -> None:
    env = (EnvVar(name="HOST", value="localhost"), EnvVar(name="DB_HOST", value="localhost"))
    health = HealthCheck.model_validate({"type": check, "start_period_s": 600})
    spec = instance_spec(memory, health=health).model_copy(update={"env": env})
    started = await memory.provider.deploy(spec)
    memory.provider.listen(spec.name, *(ListeningSocket(port=each, loopback=True) for each in (port, 41234)))
    with pytest.raises(NotReady, match=rf"listening on 127\.0\.0\.1:{port} only") as raised:
        await wait_for_instance(memory.provider, spec, "healthy", started)
    assert "--set web.env.HOST=0.0.0.0`" in raised.value.hint
    assert "DB_HOST" not in raised.value.hint
    assert "health." not in raised.value.hint


@pytest.mark.usefixtures("fast_port_detection")
async def test_debugger_and_embedded_dns_are_not_taken_for_the_server(memory: MemoryHarness) -> None:
    spec = instance_spec(memory, health=HealthCheck(type="tcp", start_period_s=0.3))
    started = await memory.provider.deploy(spec)
    memory.provider.listen(spec.name, *(ListeningSocket(port=each, loopback=True) for each in (9229, 41234)))
    with pytest.raises(NotReady, match="did not become ready"):
        await wait_for_instance(memory.provider, spec, "healthy", started)
