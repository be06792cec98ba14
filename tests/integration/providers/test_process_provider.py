"""The process provider with hostile programs, in each combination of its means of isolation."""

import asyncio
import errno
import os
import platform
import secrets
import signal
import socket
import sys
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import psutil
import pytest

from iarnet.errors import PrerequisiteMissing, ProviderRefused
from iarnet.models.component import EnvVar
from iarnet.models.container import ContainerOptions
from iarnet.models.instance import Instance, InstanceSpec, LogQuery
from iarnet.models.resources import MIB, Resources
from iarnet.models.sharing import ImagePolicy
from iarnet.models.workload import TASK_APP
from iarnet.providers.base import Provider
from iarnet.providers.process.isolation import detect_isolation
from iarnet.providers.process.options import ProcessOptions
from tests.conftest import skip_missing
from tests.support.providers.process_harness import ProcessHarness, create_public_directory, process_harness
from tests.support.providers.provider_harness import PlainSecrets, eventually, instance_spec

pytestmark = pytest.mark.needs("debian-package", "root")

_MODES: dict[str, dict[str, Any]] = {
    "sandbox": {},
    "sandbox-rlimits": {"cgroups": None},
    "user": {"bubblewrap": ""},
    "user-rlimits": {"bubblewrap": "", "cgroups": None},
}
_REPOSITORY = Path(__file__).parents[3]
_INTERPRETER = Path(sys.executable).resolve()
only_sandbox = pytest.mark.parametrize("host", ["sandbox"], indirect=True)


@pytest.fixture(params=_MODES)
async def host(request: pytest.FixtureRequest) -> AsyncIterator[ProcessHarness]:
    if request.param.startswith("user"):
        require_root()
    async with process_harness(**_MODES[request.param]) as harness:
        yield harness


@pytest.fixture
def sleep() -> str:
    """Return a command that waits, ends by itself, and identifies this test's processes."""
    return f"sleep 280.{secrets.randbelow(10**9)}"


def require_root() -> None:
    if os.geteuid():
        skip_missing("root")


def build_task(host: ProcessHarness, script: str, name: str = "a", **changes: Any) -> InstanceSpec:
    task = {"app": TASK_APP, "kind": "job", "command": ("sh", "-c", script), "ports": ()}
    return instance_spec(host, name, **task | {"container": ContainerOptions(stop_grace_period_s=0.2)} | changes)


async def run_task(provider: Provider, spec: InstanceSpec) -> tuple[Instance, list[str]]:
    await provider.deploy(spec)
    lines = [line.text async for line in provider.logs(spec.name, LogQuery(follow=True, tail=100_000))]
    instance = await provider.inspect(spec.name)
    assert instance
    return instance, lines


async def start_task(host: ProcessHarness, spec: InstanceSpec) -> None:
    """Return once the task has printed `ready`."""
    await host.provider.deploy(spec)
    lines = []
    async for line in host.provider.logs(spec.name, LogQuery(follow=True)):
        lines.append(line.text)
        if line.text == "ready":
            return
    raise AssertionError(lines)


def find_processes(text: str) -> list[psutil.Process]:
    return [each for each in psutil.process_iter(["cmdline"]) if text in " ".join(each.info["cmdline"] or ())]


async def remove_completely(host: ProcessHarness, spec: InstanceSpec, command: str) -> None:
    record = await host.provider.require_record(spec.name)
    await host.provider.remove(spec.name, 1)
    await eventually(lambda: asyncio.to_thread(lambda: not find_processes(command)), "no process is left")
    cgroups = record.details["cgroups"].split(os.pathsep)
    assert [*host.options.work_dir.iterdir(), *(host.directory / host.owner).iterdir()] == []
    assert not any(map(os.path.exists, cgroups))


async def test_task_reads_neither_the_node_nor_another_task(host: ProcessHarness, sleep: str) -> None:
    other = build_task(host, f"echo private > file; chmod 777 file .; echo ready; {sleep}", "other")
    await start_task(host, other)
    files = (await host.provider.require_record(other.name)).details["files"]
    paths = [f"{files}/data/work/file", f"{host.directory}/test/{other.name}/log.0", f"/proc/{os.getpid()}/environ"]
    assert all(map(os.path.exists, paths))
    script = (
        'for path; do cat "$path" >/dev/null 2>&1 && echo "read $path"; done; touch /usr/x 2>/dev/null && echo wrote'
    )
    script += (
        "; grep -e ^CapEff -e ^NoNewPrivs /proc/self/status; id -G | grep -w 0; env | cut -d= -f1 | sort | xargs"
    )
    _, lines = await run_task(host.provider, build_task(host, "", command=("sh", "-c", script, "sh", *paths)))
    assert lines == ["CapEff:\t0000000000000000", "NoNewPrivs:\t1", "HOME LANG PATH PWD TMPDIR USER"]


async def test_secret_reaches_only_the_environment(host: ProcessHarness, sleep: str) -> None:
    name = secrets.token_hex(8)
    spec = build_task(host, f'[ "${{#KEY}}" = 16 ] && echo ready && {sleep}', env=(EnvVar(name="KEY", secret=name),))
    await start_task(host, spec)
    assert find_processes(name[::-1]) == []
    files = [path for path in host.directory.parent.rglob("*") if path.is_file()]
    assert files
    assert [path for path in files if name[::-1].encode() in path.read_bytes()] == []


async def test_task_reaches_no_keyring_user_namespace_or_hypervisor(host: ProcessHarness) -> None:
    keyctl, unshare, open_socket = {"x86_64": (250, 272, 41), "aarch64": (219, 97, 198)}[platform.machine()]
    errors = {
        f"{keyctl}, 0, -3, 0": errno.ENOSYS,  # the ID of the session keyring
        "425, 1, 0": errno.ENOSYS,  # io_uring_setup
        "435, 0, 0": errno.ENOSYS,  # clone3
        f"{open_socket}, {socket.AF_VSOCK}, 1, 0": errno.EPERM,
        f"{open_socket}, {socket.AF_VSOCK + 2**32}, 1, 0": errno.EPERM,  # the kernel ignores the upper half
        f"{open_socket}, {socket.AF_INET}, 1, 0": 0,
        f"{unshare}, 0x10000000": errno.EPERM,  # CLONE_NEWUSER
    }
    script = "".join(f"print(syscall({call}) < 0 ? $! + 0 : 0);" for call in errors)
    _, lines = await run_task(host.provider, build_task(host, "", command=("perl", "-le", script)))
    assert dict(zip(errors, map(int, lines), strict=True)) == errors


@pytest.mark.parametrize("host", ["sandbox-rlimits"], indirect=True)
async def test_task_of_a_member_needs_a_cgroup(host: ProcessHarness) -> None:
    partition = host.provider.create_partition(host.owner, PlainSecrets(), ImagePolicy(0, (), ()))
    with pytest.raises(ProviderRefused, match="only in a cgroup"):
        await partition.deploy(build_task(host, "true"))


async def test_missing_program_is_refused(host: ProcessHarness) -> None:
    for program in ("no-such-program", "./missing", "/etc/passwd"):
        with pytest.raises(ProviderRefused, match=f"'{program}' was not found"):
            await host.provider.deploy(build_task(host, "", command=(program,)))
    assert [*host.options.work_dir.iterdir(), *(host.directory / host.owner).iterdir()] == []


async def test_daemon_ends_with_its_task(host: ProcessHarness, sleep: str) -> None:
    spec = build_task(host, f"setsid sh -c '{sleep} & touch started'; ls; exit 5")
    instance, lines = await run_task(host.provider, spec)
    assert (instance.state, instance.exit_code, lines) == ("exited", 5, ["started"])
    assert find_processes(sleep) == []
    assert await host.restarted().deploy(spec) == instance, "a task never runs again"
    await remove_completely(host, spec, sleep)


async def test_fork_bomb_is_capped_and_killed(host: ProcessHarness, sleep: str) -> None:
    # At most 255 processes, even if no limit worked. Each reports a failed fork, and then waits.
    bomb = f"""
        $SIG{{TERM}} = "IGNORE"; $| = 1;
        for (1..8) {{ defined(fork) or do {{ print "ready\n"; last }} }}
        {sleep}
    """
    spec = build_task(host, "", command=("perl", "-e", bomb))
    await start_task(host, spec)
    # Without a user of its own, the limit is relative to the number of threads that the node's user happens to have.
    assert len(find_processes(sleep)) <= host.options.max_processes or os.geteuid()
    assert await host.provider.stop(spec.name), "it ignores SIGTERM"
    assert find_processes(sleep) == []
    assert (await host.provider.inspect(spec.name)).exit_code == 137
    await remove_completely(host, spec, sleep)


async def test_task_can_handle_sigterm(host: ProcessHarness, sleep: str) -> None:
    script = f"trap 'echo bye; exit 7' TERM; echo ready; while :; do {sleep} & wait; done"
    spec = build_task(host, script, container=ContainerOptions(stop_grace_period_s=100))
    await start_task(host, spec)
    assert not await host.provider.stop(spec.name)
    instance, lines = await run_task(host.provider, spec)
    assert (instance.exit_code, lines[-1]) == (7, "bye")


async def test_task_is_killed_at_its_memory_limit(host: ProcessHarness, sleep: str) -> None:
    spec = build_task(host, "", command=("perl", "-e", f'$x = "x"; $x x= 100e6; {sleep}'))
    instance, _ = await run_task(host.provider, spec)
    assert (instance.exit_code, instance.oom_killed) == (137, True)
    await remove_completely(host, spec, sleep)


async def test_large_file_ends_just_above_the_disk_limit(host: ProcessHarness, sleep: str) -> None:
    resources = Resources(cpu_millis=1000, memory_bytes=64 * MIB, storage_bytes=2 * MIB)
    script = 'mkdir locked; dd if=/dev/zero of=locked/file bs=1M count=50; code=$?; chmod 0 locked; exit "$code"'
    spec = build_task(host, script, resources=resources)
    assert (await run_task(host.provider, spec))[0].exit_code
    assert 2 * MIB < await host.provider.measure_disk(spec.name) < 4 * MIB
    await remove_completely(host, spec, sleep)


async def test_task_whose_supervisor_dies_is_lost_and_never_repeated(host: ProcessHarness, sleep: str) -> None:
    spec = build_task(host, f"setsid {sleep} & echo ready; wait")
    await start_task(host, spec)
    program = host.provider.get_program(await host.provider.require_record(spec.name))
    start = program.read_status().start
    os.kill(start.pid, signal.SIGKILL)
    await eventually(lambda: asyncio.to_thread(lambda: not program.is_supervised()), "the supervisor is gone")
    # As after a reboot, its process ID belongs to another process.
    (program.directory / "start.json").write_text(start.model_copy(update={"pid": os.getpid()}).model_dump_json())
    instance, lines = await run_task(host.restarted(), spec)
    assert (instance.state, instance.exit_code, lines) == ("lost", None, ["ready"])
    await remove_completely(host, spec, sleep)


@only_sandbox
async def test_cpu_is_capped(host: ProcessHarness) -> None:
    if not host.isolation.cgroups:
        skip_missing("a cgroup that this user can manage")
    spec = build_task(
        host, "echo ready; while :; do :; done", resources=Resources(cpu_millis=100, memory_bytes=64 * MIB)
    )
    await start_task(host, spec)
    statistics = (
        host.isolation.cgroups.parents["cpu"] / (await host.provider.require_record(spec.name)).id / "cpu.stat"
    )
    await eventually(lambda: asyncio.to_thread(lambda: "nr_throttled 0" not in statistics.read_text()), "throttling")


@only_sandbox
async def test_log_keeps_its_newest_lines_in_order(host: ProcessHarness) -> None:
    host.options = replace(host.options, log_bytes=50_000)
    provider, spec = host.restarted(), build_task(host, "seq 30000; printf 'last\\377'")
    await run_task(provider, spec)
    lines = [line async for line in provider.logs(spec.name, LogQuery(tail=100_000))]
    assert 1000 < len(lines) < 30_000
    assert [line.text for line in lines] == [*map(str, range(30_002 - len(lines), 30_001)), "last\ufffd"]
    assert [line async for line in provider.logs(spec.name, LogQuery(since=lines[-3].time))] == lines[-3:]


@only_sandbox
async def test_sandbox_hides_private_paths_inside_a_visible_one(host: ProcessHarness) -> None:
    root = host.directory.parent
    for name in ("public", "config.yaml"):
        (root / name).write_text(f"{name}\n")
    host.options = replace(host.options, read_only_paths=(root,), private_paths=(root / "config.yaml",))
    script = f"cd {root}; cat public config.yaml 2>/dev/null; find data work -mindepth 1"
    assert (await run_task(host.restarted(), build_task(host, script)))[1] == ["public"]


@only_sandbox
async def test_only_own_tasks_reach_the_loopback_interface(host: ProcessHarness) -> None:
    if not host.isolation.cgroups:
        skip_missing("permission to create cgroups")
    partition = host.provider.create_partition("member", PlainSecrets(), ImagePolicy(0, (), ()))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        script = f"exit !IO::Socket::INET->new('127.0.0.1:{listener.getsockname()[1]}')"
        spec = build_task(host, "", command=("perl", "-MIO::Socket::INET", "-e", script))
        try:
            assert (await run_task(host.provider, spec))[0].exit_code == 0
            assert await partition.inspect(spec.name) is None
            assert (await run_task(partition, spec.model_copy(update={"owner": "member"})))[0].exit_code == 1
        finally:
            await partition.remove(spec.name, 1)


def test_root_without_a_sandbox_requires_private_files() -> None:
    require_root()
    with create_public_directory() as root:
        (config := root / "config.yaml").touch()
        config.chmod(0o644)
        options = ProcessOptions(work_dir=root, private_paths=(config,), bubblewrap="missing")
        with pytest.raises(PrerequisiteMissing, match="Every user can access") as error:
            detect_isolation(options)
        assert f"chmod o-rwx {config}" in error.value.hint
        config.chmod(0o600)
        assert str(detect_isolation(options)).startswith("no sandbox, a user per task")


# Root drops its privileges after the imports, because the repository may be unreadable for another user.
_UNPRIVILEGED_NODE = """
import asyncio, os, shutil, sys
from iarnet.providers.host import supervisor
from tests.integration.providers.test_process_provider import run_as_unprivileged_node
supervisor.__file__, sys.executable = shutil.copy(supervisor.__file__, sys.argv[1]), os.path.realpath(sys.executable)
os.chdir("/")
if os.geteuid() == 0:
    os.setgroups([]), os.setgid(64123), os.setuid(64123)
asyncio.run(run_as_unprivileged_node())
"""


async def run_as_unprivileged_node() -> None:
    with pytest.raises(PrerequisiteMissing, match="Only a sandbox") as error:
        detect_isolation(ProcessOptions(work_dir=Path(), bubblewrap="missing"))
    assert "Install bubblewrap" in error.value.hint
    for check in (
        test_task_reads_neither_the_node_nor_another_task,
        test_fork_bomb_is_capped_and_killed,
        test_task_is_killed_at_its_memory_limit,
        test_large_file_ends_just_above_the_disk_limit,
    ):
        async with process_harness() as harness:
            assert not harness.isolation.has_own_user
            await check(harness, f"sleep 280.{secrets.randbelow(10**9)}")


async def test_unprivileged_node_needs_a_sandbox_and_confines_tasks_with_it() -> None:
    if not os.geteuid() and not all(each.stat().st_mode & 1 for each in _INTERPRETER.parents):
        skip_missing("a Python interpreter that every user can run")
    with create_public_directory() as directory:
        argv = (sys.executable, "-c", _UNPRIVILEGED_NODE, directory)
        node = await asyncio.create_subprocess_exec(*argv, cwd=_REPOSITORY, env=os.environ | {"TMPDIR": "/tmp"})
        assert await node.wait() == 0
