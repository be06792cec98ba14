"""When an instance counts as ready."""

import asyncio
from typing import Any

import pytest

from activities.startup import port_mismatch, readiness
from activities.startup.readiness import wait_until
from iarnet.errors import InstanceExited, NotReady, WrongPort
from iarnet.models.component import EnvVar, HealthCheck
from iarnet.models.instance import Instance, InstanceSpec, Listener, PortBinding
from tests.contract.provider_worlds import MemoryWorld, spec_of


@pytest.fixture
def world() -> MemoryWorld:
    return MemoryWorld("node", "app")


async def test_what_nobody_can_ask_and_ends_at_once_was_never_ready(world: MemoryWorld) -> None:
    spec = spec_of(world, health=HealthCheck(type="none"))
    await world.provider.deploy(spec)
    waiting = asyncio.create_task(wait_until(world.provider, spec, "healthy"))
    await asyncio.sleep(0)  # it looks, and sees it running
    await world.end(spec.name, 3)
    with pytest.raises(InstanceExited, match="exit code 3"):
        await waiting


async def test_what_an_engine_took_with_it_is_started_again(world: MemoryWorld) -> None:
    spec = spec_of(world, health=HealthCheck(type="none"))
    await world.provider.deploy(spec)
    await world.end(spec.name, 143)
    assert (await wait_until(world.provider, spec, "healthy")).state == "running"


async def test_what_ends_each_time_is_started_again_once(world: MemoryWorld, monkeypatch: pytest.MonkeyPatch) -> None:
    spec, deploy, starts = spec_of(world), world.provider.deploy, []

    async def started_in_vain(wanted: InstanceSpec) -> Instance:
        starts.append(await deploy(wanted))
        await world.end(wanted.name, 143)
        return starts[-1]

    monkeypatch.setattr(world.provider, "deploy", started_in_vain)
    with pytest.raises(InstanceExited, match="exit code 143"):
        await wait_until(world.provider, spec, "healthy", await started_in_vain(spec))
    assert len(starts) == 2


async def test_an_example_s_token_may_be_why_it_ended(world: MemoryWorld) -> None:
    env = (EnvVar(name="EXCHANGE", value="orders"), EnvVar(name="TOKEN", value="your_token"))
    spec = spec_of(world, health=HealthCheck(type="none")).model_copy(update={"env": env})
    await world.provider.deploy(spec)
    await world.end(spec.name, 1)
    with pytest.raises(InstanceExited) as ended:
        await wait_until(world.provider, spec, "healthy")
    assert f"`iarnet fork {spec.app} --set {spec.component}.env.TOKEN=…` gives it yours" in ended.value.hint


async def test_what_nobody_can_ask_and_goes_on_is_ready(world: MemoryWorld) -> None:
    spec = spec_of(world, health=HealthCheck(type="none"))
    await world.provider.deploy(spec)
    assert (await wait_until(world.provider, spec, "healthy")).state == "running"


async def test_one_that_answers_with_errors_alone_is_given_up_before_its_time(
    world: MemoryWorld, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(readiness, "_BROKEN_S", 0.05)
    spec = spec_of(world, health=HealthCheck(type="http"))
    await world.provider.deploy(spec)
    world.provider.break_readiness(spec.name, broken=True)
    with pytest.raises(NotReady, match=r"has answered with an error of its own for 0\.05 s: http check: status 500"):
        await wait_until(world.provider, spec, "healthy")


async def test_one_that_gets_over_its_errors_is_ready(world: MemoryWorld) -> None:
    spec = spec_of(world, health=HealthCheck(type="http"))
    await world.provider.deploy(spec)
    world.provider.break_readiness(spec.name, broken=True)
    waiting = asyncio.create_task(wait_until(world.provider, spec, "healthy"))
    await asyncio.sleep(0)  # it asks, and is told
    world.provider.mend_readiness(spec.name)
    assert (await waiting).state == "running"


async def test_what_disappears_while_it_starts_is_not_waited_for(world: MemoryWorld) -> None:
    spec = spec_of(world, health=HealthCheck(type="tcp"))
    started = await world.provider.deploy(spec)
    world.provider.break_readiness(spec.name)
    waiting = asyncio.create_task(wait_until(world.provider, spec, "healthy", started))
    await asyncio.sleep(0)  # it asks, and gets no answer
    world.provider.lose(spec.name)
    with pytest.raises(InstanceExited, match="disappeared"):
        await waiting


async def test_a_job_that_is_known_to_run_is_looked_at_until_it_has_ended(world: MemoryWorld) -> None:
    spec = spec_of(world, kind="job", health=HealthCheck(type="none"))
    started = await world.provider.deploy(spec)
    waiting = asyncio.create_task(wait_until(world.provider, spec, "completed", started))
    await asyncio.sleep(0)
    await world.end(spec.name, 0)
    assert (await waiting).exit_code == 0


@pytest.fixture
def hasty(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("_FIRST_S", "_PAUSE_S", "_SETTLED_S"):
        monkeypatch.setattr(port_mismatch, name, 0.02)


@pytest.mark.usefixtures("hasty")
async def test_what_listens_elsewhere_is_told_where(world: MemoryWorld) -> None:
    spec = spec_of(world, health=HealthCheck(type="tcp"))
    started = await world.provider.deploy(spec)
    world.provider.listen(spec.name, Listener(port=3000), Listener(port=9229, loopback=True))
    with pytest.raises(WrongPort, match="listens on 3000, and not on 8080") as wrong:
        await wait_until(world.provider, spec, "healthy", started)
    assert wrong.value.observed == {"web.port": "3000"}


@pytest.mark.usefixtures("hasty")
@pytest.mark.parametrize(
    ("listening", "seen"),
    [
        ([], "it listens on no port"),
        ([3000, 4000], "it listens on 3000, 4000"),
        ([9090], "it listens on 9090"),
    ],
    ids=["nothing", "one of two", "a port that is known"],
)
async def test_what_is_not_certain_is_only_said(world: MemoryWorld, listening: list[int], seen: str) -> None:
    spec = spec_of(
        world,
        health=HealthCheck(type="tcp", start_period_s=0.3),
        ports=(PortBinding(port=8080), PortBinding(port=9090)),
    )
    started = await world.provider.deploy(spec)
    world.provider.listen(spec.name, *(Listener(port=port) for port in listening))
    with pytest.raises(NotReady, match=seen) as late:
        await wait_until(world.provider, spec, "healthy", started)
    assert f"--set {spec.component}.health.start_period=…" in late.value.hint


@pytest.mark.usefixtures("hasty")
async def test_a_check_of_another_port_than_the_first_corrects_nothing(world: MemoryWorld) -> None:
    spec = spec_of(
        world,
        health=HealthCheck(type="tcp", port=9090, start_period_s=0.3),
        ports=(PortBinding(port=8080), PortBinding(port=9090)),
    )
    started = await world.provider.deploy(spec)
    world.provider.listen(spec.name, Listener(port=8080), Listener(port=9091))
    with pytest.raises(NotReady):
        await wait_until(world.provider, spec, "healthy", started)


@pytest.mark.usefixtures("hasty")
async def test_what_only_itself_gets_to_is_no_server(world: MemoryWorld) -> None:
    spec = spec_of(world, health=HealthCheck(type="tcp", start_period_s=0.3))
    started = await world.provider.deploy(spec)
    world.provider.listen(spec.name, Listener(port=8080, loopback=True), Listener(port=3000))
    with pytest.raises(NotReady, match="8080 of its loopback only"):
        await wait_until(world.provider, spec, "healthy", started)


@pytest.mark.usefixtures("hasty")
@pytest.mark.parametrize(
    "changes", [{"kind": "database"}, {"health": HealthCheck(type="command", start_period_s=0.3)}]
)
async def test_what_is_not_asked_by_a_port_or_known_is_not_doubted(
    world: MemoryWorld, changes: dict[str, Any]
) -> None:
    spec = spec_of(world, **{"health": HealthCheck(type="tcp", start_period_s=0.3), **changes})
    started = await world.provider.deploy(spec)
    world.provider.break_readiness(spec.name)
    world.provider.listen(spec.name, Listener(port=3000))
    with pytest.raises(NotReady):
        await wait_until(world.provider, spec, "healthy", started)
