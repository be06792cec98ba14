"""Container options, as observed by the process inside the container."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from iarnet.errors import ProviderRefused
from iarnet.models.component import Volume
from iarnet.models.container import ContainerFile, ContainerOptions, Ulimit
from iarnet.models.instance import LogQuery
from iarnet.providers.docker.exec import COMMAND_NOT_FOUND_CODES
from iarnet.providers.exec_result import collect_exec_result
from tests.support.providers.provider_harness import DockerHarness, docker_harness, eventually, instance_spec

pytestmark = pytest.mark.needs("docker")

SECRET = ContainerFile(name="password", path="/run/secrets/password", secret="drowssap", mode=0o440, uid=7, gid=8)
CONFIG = ContainerFile(name="conf", path="/etc/deep/er/app.conf", value="a = $b\n")


@pytest.fixture(scope="module")
async def harness() -> AsyncIterator[DockerHarness]:
    async with docker_harness() as docker:
        yield docker


async def test_applies_the_cpu_limit(harness: DockerHarness) -> None:
    script = "cat /sys/fs/cgroup/cpu.max 2> /dev/null || cat /sys/fs/cgroup/cpu/cpu.cfs_quota_us"
    options = ContainerOptions(cpu_limit_millis=700)
    output = await _run_to_completion(harness, container=options, command=("sh", "-c", script))
    assert output[0].split()[0] == "70000"


async def test_applies_container_options(harness: DockerHarness) -> None:
    options = ContainerOptions(
        hostname="front",
        domain="shop.example",
        extra_hosts={"elsewhere": "192.0.2.7"},
        dns_search=("corp.example",),
        dns_options=("ndots:3",),
        tmpfs={"/scratch": "size=1048576"},
        shm_bytes=2 << 20,
        pids=77,
        ulimits={"nofile": Ulimit(soft=321, hard=654)},
        sysctls={"net.ipv4.ip_unprivileged_port_start": "12"},
        groups=("4321",),
        oom_score=300,
        init=False,
        labels={"team": "shop"},
    )
    script = (
        "tr '\\0' ' ' < /proc/1/cmdline; echo; hostname; cat /etc/hosts /etc/resolv.conf; df -k /scratch /dev/shm;"
        "ulimit -n; ulimit -Hn; id -G; cat /proc/sys/net/ipv4/ip_unprivileged_port_start /proc/self/oom_score_adj"
    )
    output = await _run_to_completion(harness, container=options, command=("sh", "-c", script))
    assert output[0].startswith("sh -c"), "the command runs as PID 1"
    assert {"front", "321", "654", "12", "300", "search corp.example"} < set(output)
    assert any(line.split()[:1] == ["192.0.2.7"] and "elsewhere" in line for line in output)
    assert any("4321" in line.split() for line in output)
    sizes = {line.split()[-1]: line.split()[1] for line in output if line.startswith(("tmpfs", "shm"))}
    assert sizes == {"/scratch": "1024", "/dev/shm": "2048"}
    inspected = await _inspect(harness)
    assert (inspected["HostConfig"]["PidsLimit"], inspected["Config"]["Domainname"]) == (77, "shop.example")
    assert inspected["Config"]["Labels"]["team"] == "shop"
    assert inspected["HostConfig"]["CapDrop"] == ["ALL"], "the container is still hardened"


async def test_exec_returns_exit_code_and_stderr(harness: DockerHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness, "tools"))
    failed = await collect_exec_result(
        await harness.provider.execute(instance.name, ("sh", "-c", "echo no >&2; exit 3"))
    )
    assert (failed.exit_code, failed.output) == (3, "no\n")
    absent = await collect_exec_result(await harness.provider.execute(instance.name, ("no-such-program",)))
    assert absent.exit_code in COMMAND_NOT_FOUND_CODES
    assert "no-such-program" in absent.output


async def test_exec_tty_can_be_resized(harness: DockerHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness, "terminal"))
    session = await harness.provider.execute(instance.name, ("sh",), stdin=True, tty=True)
    await session.resize(123, 45)
    await session.write(b"stty size; exit 7\n")
    result = await collect_exec_result(session)
    assert (result.exit_code, "45 123" in result.output.splitlines()) == (7, True)


async def test_copies_files_before_start(harness: DockerHarness) -> None:
    """Also in a container whose creator died before copying them."""
    script = "ls -ln /run/secrets/password; cat /run/secrets/password /etc/deep/er/app.conf"
    options: dict[str, Any] = {
        "app": f"{harness.app}-files",
        "files": (SECRET, CONFIG),
        "user": "7:8",
        "command": ("sh", "-c", script),
    }
    await harness.crash_before_start(instance_spec(harness, "reader", ports=(), **options))
    output = await _run_to_completion(harness, "reader", recreate=False, **options)
    assert output[0].split()[0] == "-r--r-----"
    assert output[0].split()[2:4] == ["7", "8"]
    assert output[1] == "passworda = $b"
    assert "password" not in str((await _inspect(harness, "reader"))["Config"]["Env"])


async def test_copies_files_to_read_only_and_tmpfs_paths(harness: DockerHarness) -> None:
    """The targets are on a read-only root file system and on a tmpfs."""
    strict = ContainerOptions(read_only=True, tmpfs={"/run": ""})
    secret = SECRET.model_copy(update={"mode": 0o444})
    script = (
        "exec 2>&1; cat /run/secrets/password /etc/deep/er/app.conf; touch /here || echo no; touch /run/x && echo yes"
    )
    output = await _run_to_completion(harness, files=(secret, CONFIG), container=strict, command=("sh", "-c", script))
    assert output[0] == "passworda = $b"
    assert {"no", "yes"} < set(output)
    with pytest.raises(ProviderRefused, match=r"/app\.conf") as error:
        await _run_to_completion(
            harness, "top", files=(CONFIG.model_copy(update={"path": "/app.conf"}),), container=strict
        )
    assert error.value.hint


async def test_copies_file_to_volume(harness: DockerHarness) -> None:
    volumes = (Volume(name="data", path="/data"),)
    file = CONFIG.model_copy(update={"path": "/data/app.conf"})
    output = await _run_to_completion(harness, files=(file,), volumes=volumes, command=("cat", "/data/app.conf"))
    assert output == ["a = $b"]


async def test_network_none_has_only_loopback(harness: DockerHarness) -> None:
    output = await _run_to_completion(
        harness, container=ContainerOptions(network="none"), command=("ls", "/sys/class/net")
    )
    assert output == ["lo"]


async def test_tty_and_open_stdin(harness: DockerHarness) -> None:
    options = ContainerOptions(tty=True, stdin=True)
    output = await _run_to_completion(
        harness, container=options, command=("sh", "-c", "test -t 1 && echo terminal; printf open")
    )
    assert output == ["terminal", "open"]


async def test_uses_stop_signal_and_grace_period(harness: DockerHarness) -> None:
    script = "trap 'echo interrupted; exit 5' INT; trap '' TERM; echo ready; while :; do sleep 0.05; done"
    options = ContainerOptions(stop_signal="SIGINT", stop_grace_period_s=60)
    name = instance_spec(harness, "patient").name
    await harness.provider.deploy(instance_spec(harness, "patient", container=options, command=("sh", "-c", script)))
    await eventually(lambda: _has_logged(harness, name, "ready"), "it is ready")
    inspected = harness.client.inspect_container(harness.names.container(name))
    assert (inspected["Config"]["StopSignal"], inspected["Config"]["StopTimeout"]) == ("SIGINT", 60)
    await harness.provider.restart(name)
    await eventually(lambda: _has_logged(harness, name, "interrupted"), "it received its stop signal")


async def test_stop_signal_reaches_a_program_that_dropped_its_privileges(harness: DockerHarness) -> None:
    script = "trap 'echo flushed; exit' TERM; echo ready; while :; do sleep 0.05; done"
    command = ("su", "-s", "/bin/sh", "nobody", "-c", script)
    spec = instance_spec(harness, "database", capabilities=("SETGID", "SETUID"), command=command)
    await harness.provider.deploy(spec)
    await eventually(lambda: _has_logged(harness, spec.name, "ready"), "it is ready")
    await harness.provider.restart(spec.name)
    await eventually(lambda: _has_logged(harness, spec.name, "flushed"), "it received its stop signal")


async def test_rejects_unknown_runtime(harness: DockerHarness) -> None:
    with pytest.raises(ProviderRefused, match="no-such-runtime"):
        await _run_to_completion(harness, container=ContainerOptions(runtime="no-such-runtime"))


async def _run_to_completion(
    harness: DockerHarness, component: str = "web", recreate: bool = True, **changes: Any
) -> list[str]:
    """Deploy an instance, wait for it to exit and return its log lines."""
    spec = instance_spec(harness, component, **({"ports": ()} | changes))
    if recreate:
        await harness.provider.remove(spec.name, 1)
    await harness.provider.deploy(spec)

    async def ended() -> bool:
        inspected = await harness.provider.inspect(spec.name)
        return inspected is not None and inspected.state == "exited"

    await eventually(ended, f"{spec.name} exits")
    return [line.text async for line in harness.provider.logs(spec.name, LogQuery())]


async def _inspect(harness: DockerHarness, component: str = "web") -> dict[str, Any]:
    inspected: dict[str, Any] = harness.client.inspect_container(
        harness.names.container(instance_spec(harness, component).name)
    )
    return inspected


async def _has_logged(harness: DockerHarness, name: str, text: str) -> bool:
    return text in [line.text async for line in harness.provider.logs(name, LogQuery())]
