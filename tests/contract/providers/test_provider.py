"""The contract of `iarnet/providers/base.py`, which every provider must fulfill."""

import asyncio
import hashlib
import io
import tarfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from datetime import timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, cast

import pytest

from iarnet.errors import (
    Conflict,
    ImageUnavailable,
    InstanceExited,
    NotFound,
    NotReady,
    PortTaken,
    ProviderRefused,
    ProviderUnavailable,
    SpecMismatch,
    StaleEpoch,
)
from iarnet.models.component import HealthCheck, Volume
from iarnet.models.container import ContainerFile, ContainerOptions
from iarnet.models.instance import ExecResult, InstanceSpec, ListeningSocket, LogLine, LogQuery, PortBinding
from iarnet.models.provider import ProviderEvent
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import MIB, Resources
from iarnet.models.written_files import FileQuery, FileScan, build_kept_name
from iarnet.providers.base import (
    AppNetworks,
    Exec,
    ExecSession,
    Freezing,
    HostPorts,
    ImageStore,
    PortForwarding,
    PortInspection,
    Provider,
    StorageControl,
    WrittenFiles,
)
from iarnet.providers.capabilities import (
    require_disk_measurement,
    require_freezing,
    require_port_forwarding,
    require_task_files,
    require_written_files,
)
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from iarnet.providers.docker.port_forwarding import can_dial_containers
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.exec_result import collect_exec_result
from iarnet.providers.kubernetes.provider import CAPABILITIES
from iarnet.providers.process.provider import PROCESS_CAPABILITIES
from iarnet.providers.qemu.provider import QEMU_CAPABILITIES
from tests.support.archives import DIRECTORY, pack_files, unpack_files
from tests.support.hypothesis_settings import DEEP
from tests.support.providers.core_provider import CORE_CAPABILITIES
from tests.support.providers.docker_engine import engine_url
from tests.support.providers.engine_access import EngineAccess, open_engine_access
from tests.support.providers.guests import needs_x86
from tests.support.providers.kubernetes_harness import kubernetes_harness
from tests.support.providers.peer_harness import peer_harness
from tests.support.providers.process_harness import process_harness
from tests.support.providers.provider_harness import (
    PORT,
    TIMEOUT_S,
    CoreHarness,
    MemoryHarness,
    ProviderHarness,
    docker_harness,
    eventually,
    instance_spec,
)
from tests.support.providers.qemu_harness import qemu_harness

HTTP = HealthCheck(type="http", port=PORT, timeout_s=TIMEOUT_S)
MISSING_IMAGE = "iarnet.invalid/missing:1"
OPTIONAL_PROTOCOLS = {
    "image_store": ImageStore,
    "publish_ports": HostPorts,
    "app_networks": AppNetworks,
    "exec": Exec,
    "freezing": Freezing,
    "port_inspection": PortInspection,
    "written_files": WrittenFiles,
    "port_forwarding": PortForwarding,
}
PLATFORM_FEATURES = dict.fromkeys(("image_transfer", "volume_sizes"), True)
"""Behavior that tests can require, but that no capability declares, because no caller depends on it."""
LIMITED_HARNESSES = {
    "core": dict(CORE_CAPABILITIES) | PLATFORM_FEATURES,
    "process": dict(PROCESS_CAPABILITIES) | dict.fromkeys(PLATFORM_FEATURES, False),
    "qemu": dict(QEMU_CAPABILITIES) | dict.fromkeys(PLATFORM_FEATURES, False),
    # The test cluster has no Metrics API, and its ports are published by Services rather than by instances.
    "kubernetes": dict(CAPABILITIES) | dict.fromkeys((*PLATFORM_FEATURES, "usage", "publish_ports"), False),
}
"""The capabilities of the providers that lack some. The marker `requires` selects among them."""


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Run each test in memory and on Docker, directly and through a peer; over TLS and SSH if `remote` or deep."""
    if "harness" not in metafunc.fixturenames:
        return
    all_transports = DEEP or metafunc.definition.get_closest_marker("remote")
    marks = [pytest.mark.needs("docker")]
    params: list[Any] = ["memory", pytest.param("docker", marks=marks)]
    params += ["peer-memory", pytest.param("peer-docker", marks=marks)]
    if all_transports:
        params += [pytest.param(transport, marks=[*marks, pytest.mark.search]) for transport in ("tls", "ssh")]
    required = [name for mark in metafunc.definition.iter_markers("requires") for name in mark.args]
    if "written_files" in required:  # an instance in memory has no file system
        params = [each for each in params if each not in ("memory", "peer-memory")]
    limited_marks = {
        "process": [pytest.mark.needs("debian-package")],
        "kubernetes": [pytest.mark.needs("kubernetes")],
        # Most tests boot an emulated guest. The code that QEMU shares with `process` is covered by that parameter.
        "qemu": [needs_x86, pytest.mark.needs("third-party"), pytest.mark.release],
    }
    params += [
        pytest.param(id, marks=limited_marks.get(id, []))
        for id, supported in LIMITED_HARNESSES.items()
        if all(supported[name] and supported[name] not in ("none", "native") for name in required)
    ]
    if "storage" in metafunc.fixturenames:  # a peer watches its own disks
        params = [
            each for each in params if not isinstance(each, str) and each.values[0] not in ("core", "peer-docker")
        ]
    metafunc.parametrize("harness", params, indirect=True)


@pytest.fixture(scope="module")
async def open_access() -> AsyncIterator[Callable[[str], Awaitable[EngineAccess]]]:
    """Open each transport on first use, and share it within the module."""
    opened: dict[str, EngineAccess] = {}
    async with AsyncExitStack() as stack:

        async def by(transport: str) -> EngineAccess:
            if transport not in opened:
                directory = Path(stack.enter_context(TemporaryDirectory(prefix="access-")))
                opened[transport] = await stack.enter_async_context(
                    open_engine_access(transport, engine_url(), directory)
                )
            return opened[transport]

        yield by


@pytest.fixture
async def harness(
    request: pytest.FixtureRequest, open_access: Callable[[str], Awaitable[EngineAccess]]
) -> AsyncIterator[ProviderHarness]:
    if request.param == "memory":
        yield MemoryHarness("test", "shop")
        return
    if request.param == "core":
        yield CoreHarness("test", "shop")
        return
    if request.param == "process":
        async with process_harness() as on_host:
            yield cast(ProviderHarness, on_host)
        return
    if request.param == "qemu":
        async with qemu_harness() as in_guests:
            yield cast(ProviderHarness, in_guests)
        return
    if request.param == "kubernetes":
        async with kubernetes_harness(request.getfixturevalue("kube")) as on_cluster:
            yield cast(ProviderHarness, on_cluster)
        return
    if request.param.startswith("peer-"):
        async with peer_harness(request.param.removeprefix("peer-")) as through_peer:
            yield through_peer
        return
    async with docker_harness(await open_access(request.param)) as instance:
        yield instance


# Errors and conflicts.


async def test_never_modifies_unmanaged_object_with_same_name(harness: ProviderHarness) -> None:
    spec = instance_spec(harness)
    await harness.create_foreign(spec.name)
    with pytest.raises(SpecMismatch, match=spec.name) as error:
        await harness.provider.deploy(spec)
    assert error.value.hint
    with pytest.raises(SpecMismatch, match=spec.name):
        await harness.provider.remove(spec.name, 1)
    assert await harness.foreign_exists(spec.name)
    assert await harness.provider.inspect(spec.name) is None


async def test_rejects_different_spec_and_keeps_instance(harness: ProviderHarness) -> None:
    first = await harness.provider.deploy(instance_spec(harness))
    with pytest.raises(SpecMismatch, match="different spec"):
        await harness.provider.deploy(
            instance_spec(harness, resources=Resources(cpu_millis=100, memory_bytes=32 << 20))
        )
    assert await harness.provider.inspect(first.name) == first


async def test_rejects_stale_epoch_in_every_operation(harness: ProviderHarness) -> None:
    await harness.provider.deploy(instance_spec(harness, epoch=5))
    older = instance_spec(harness, "api", epoch=4)
    for provider in (harness.provider, harness.restarted()):
        with pytest.raises(StaleEpoch, match="epoch 5"):
            await provider.deploy(older)
        with pytest.raises(StaleEpoch):
            await provider.remove(instance_spec(harness).name, 4)
        with pytest.raises(StaleEpoch):
            await provider.release(harness.app, 4)
    assert [i.name for i in await harness.provider.list_instances(harness.owner)] == [instance_spec(harness).name]


async def test_crash_between_create_and_start_leaves_no_duplicate(harness: ProviderHarness) -> None:
    spec = instance_spec(harness)
    await harness.crash_before_start(spec)
    (leftover,) = await harness.provider.list_instances(harness.owner)
    assert leftover.state == "created"
    started = await harness.provider.deploy(spec)
    assert (started.id, started.state) == (leftover.id, "running")
    assert len(await harness.provider.list_instances(harness.owner)) == 1


@pytest.mark.requires("image_store", "image_transfer")
async def test_fetching_missing_image_raises_image_unavailable(harness: ProviderHarness) -> None:
    with pytest.raises(ImageUnavailable, match=MISSING_IMAGE) as error:
        await harness.provider.ensure_image(MISSING_IMAGE)
    assert error.value.hint


async def test_deploying_missing_image_raises_image_unavailable(harness: ProviderHarness) -> None:
    with pytest.raises(ImageUnavailable):
        await harness.provider.deploy(instance_spec(harness, image=MISSING_IMAGE))
    assert await harness.provider.list_instances(harness.owner) == []


@pytest.mark.remote
@pytest.mark.requires("publish_ports")
async def test_port_used_by_another_process_raises_port_taken(harness: ProviderHarness) -> None:
    port = await harness.hold_port()
    assert not await harness.provider.is_host_port_free(port)
    assert await harness.provider.is_host_port_free(port, "udp")
    with pytest.raises(PortTaken, match=str(port)) as error:
        await harness.provider.deploy(_spec_with_host_port(harness, "web", port))
    assert error.value.component == "web"
    assert error.value.hint
    assert await harness.provider.list_instances(harness.owner) == []


@pytest.mark.requires("publish_ports")
async def test_port_conflict_names_the_other_instance(harness: ProviderHarness) -> None:
    port = await harness.free_port()
    assert await harness.provider.is_host_port_free(port)
    holder = await harness.provider.deploy(_spec_with_host_port(harness, "web", port))
    assert holder.ports == (PortBinding(port=PORT, host_port=port),)
    assert not await harness.provider.is_host_port_free(port)
    with pytest.raises(PortTaken, match=holder.name):
        await harness.provider.deploy(_spec_with_host_port(harness, "api", port))


async def test_rejects_unsupported_spec(harness: ProviderHarness) -> None:
    with pytest.raises(ProviderRefused, match="GPU"):
        await harness.provider.deploy(instance_spec(harness, resources=Resources(gpu_millis=1000)))
    with pytest.raises(ProviderRefused, match="somebody-else"):
        await harness.provider.deploy(instance_spec(harness, owner="somebody-else"))
    assert await harness.provider.list_instances(harness.owner) == []


async def test_operations_on_missing_instance(harness: ProviderHarness) -> None:
    name = instance_spec(harness).name
    assert await harness.provider.inspect(name) is None
    assert await harness.provider.list_instances(harness.owner) == []
    with pytest.raises(NotFound, match=name):
        await harness.provider.restart(name)
    with pytest.raises(NotFound, match=name):
        await harness.provider.probe(name, HTTP)
    with pytest.raises(NotFound, match=name):
        await _all_lines(harness.provider, name, LogQuery())
    await harness.provider.remove(name, 1)
    await harness.provider.release(harness.app, 1, ("web/data",))


@pytest.mark.remote
async def test_unreachable_provider_raises_in_every_call(harness: ProviderHarness) -> None:
    provider = harness.unreachable()
    health = await provider.check_health()
    assert not health.reachable
    assert health.problem
    assert health.hint
    spec = instance_spec(harness, owner=harness.owner)
    calls = [
        provider.capacity(),
        provider.deploy(spec),
        provider.remove(spec.name, 1),
        provider.release(harness.app, 1),
        provider.list_managed_objects(harness.owner),
        provider.remove_managed_object(ManagedObject(kind="network", id="any", name="any", app=harness.app), 1),
        provider.restart(spec.name),
        provider.inspect(spec.name),
        provider.list_instances(harness.owner),
        provider.probe(spec.name, HTTP),
        provider.wait_ready(spec, "healthy"),
        provider.usage(harness.owner),
        _all_lines(provider, spec.name, LogQuery()),
        anext(provider.events(harness.owner)),
    ]
    supported = provider.info.capabilities
    calls += [provider.ensure_image(spec.image)] if supported.image_store else []
    calls += [provider.ensure_network(harness.app)] if supported.app_networks else []
    calls += [provider.is_host_port_free(20_000)] if supported.publish_ports else []
    for call in calls:
        with pytest.raises(ProviderUnavailable):
            await call


async def test_concurrent_deploys_create_one_instance(harness: ProviderHarness) -> None:
    spec = instance_spec(harness)
    instance = await asyncio.gather(*(harness.provider.deploy(spec) for _ in range(4)))
    assert len({each.id for each in instance}) == 1
    assert len(await harness.provider.list_instances(harness.owner)) == 1


async def test_concurrent_processes_create_one_instance(harness: ProviderHarness) -> None:
    spec = instance_spec(harness)
    instance = await asyncio.gather(*(provider.deploy(spec) for provider in (harness.provider, harness.restarted())))
    assert len({each.id for each in instance}) == 1
    assert len(await harness.provider.list_instances(harness.owner)) == 1


async def test_cancelled_deploy_can_be_removed_immediately(harness: ProviderHarness) -> None:
    spec = instance_spec(harness)
    deploying = asyncio.create_task(harness.provider.deploy(spec))
    await asyncio.sleep(0)
    deploying.cancel()
    await asyncio.wait([deploying], timeout=TIMEOUT_S)
    assert deploying.done()
    await harness.provider.remove(spec.name, 1)
    assert await harness.provider.inspect(spec.name) is None


# Normal operation.


async def test_implements_the_protocols_that_it_declares(harness: ProviderHarness) -> None:
    await harness.provider.check_health()
    supported = harness.provider.info.capabilities
    protocols = [Provider, *(protocol for name, protocol in OPTIONAL_PROTOCOLS.items() if getattr(supported, name))]
    methods = [name for protocol in protocols for name in vars(protocol) if not name.startswith("_")]
    assert [name for name in methods if not hasattr(harness.provider, name)] == []
    assert not supported.gateway or (supported.app_networks and supported.publish_ports)


async def test_deploy_returns_running_instance(harness: ProviderHarness) -> None:
    spec = instance_spec(harness, epoch=3)
    instance = await harness.provider.deploy(spec)
    assert (instance.name, instance.app, instance.component) == (spec.name, spec.app, spec.component)
    assert (instance.replica, instance.revision, instance.epoch) == (0, 1, 3)
    assert (instance.state, instance.spec_hash, instance.ports) == ("running", spec.spec_hash, spec.ports)
    assert instance.provider_id == harness.provider.info.id
    assert instance.id
    assert instance.started_at is not None
    assert instance.exit_code is None
    assert await harness.provider.inspect(spec.name) == instance


async def test_deploying_again_adopts(harness: ProviderHarness) -> None:
    first = await harness.provider.deploy(instance_spec(harness))
    again = await harness.provider.deploy(instance_spec(harness, epoch=2))
    assert again.id == first.id
    assert again.started_at == first.started_at
    await harness.exit_instance(first.name, 1)
    revived = await harness.restarted().deploy(instance_spec(harness, epoch=2))
    assert (revived.id, revived.state, revived.exit_code) == (first.id, "running", None)


@pytest.mark.remote
@pytest.mark.requires("written_files")
async def test_written_files_are_exported_from_a_kept_container(harness: ProviderHarness) -> None:
    await (provider := harness.provider).check_health()
    script = """set -e; mkdir -p /srv/up/empty /srv/many /srv/logs /srv/none; cd /srv
        for each in /tmp/a logs/a a.pid store/a up/b.log; do echo noise > $each; done
        for n in $(seq 40); do echo $n > many/$n; done; rmdir none; rm /bin/ls
        mkdir many/.cache; echo linked > many/.cache/a; ln many/.cache/a many/z; echo odd > many/$(printf '\\377')
        echo H:2,block:2 > many/0; truncate -s 4096 many/0
        echo data > up/a; ln -s /etc/passwd up/link; chmod 640 up/a; chown 7:8 up/a up"""
    spec = instance_spec(
        harness,
        kind="job",
        command=("sh", "-c", script),
        ports=(),
        capabilities=("CHOWN",),
        volumes=(Volume(name="store", path="/srv/store"),),
        files=(ContainerFile(name="key", path="/srv/up/key", value="secret"),),
    )
    files, kept = require_written_files(provider), build_kept_name("a" * 16)
    await provider.wait_ready(spec, "completed", await provider.deploy(spec))
    scan = await files.scan_files(spec.name, FileQuery())
    assert (scan.directories, scan.data.databases) == (("/srv/many", "/srv/up"), ("/srv/many/0",))
    for _ in range(2):
        await files.keep_container(spec.name, 1, "a" * 16)
    assert await provider.list_instances(harness.owner, harness.app) == []
    with pytest.raises(ProviderRefused):
        await provider.restart(kept)

    await provider.deploy(instance_spec(harness, epoch=2))
    with pytest.raises(StaleEpoch):
        await files.scan_files(spec.name, FileQuery(stop_epoch=1))
    assert [each.state for each in await provider.list_instances(harness.owner, harness.app)] == ["running"]
    assert await files.scan_files(spec.name, FileQuery(stop_epoch=2)) == FileScan()

    with tarfile.open(fileobj=io.BytesIO(b"".join([chunk async for chunk in files.export_files(kept)]))) as archive:
        found = {each.name.removeprefix("srv/"): each for each in archive}
    many = {f"many/{name}" for name in (*range(41), "z", "\udcff")}
    assert found.keys() == {"srv", "many", *many, "up", "up/a", "up/b.log", "up/empty", "up/link"}
    assert (found["up"].uid, found["up/a"].gid, found["up/a"].mode, found["up/a"].size) == (7, 8, 0o640, 5)
    assert (found["up/link"].linkname, found["many/z"].size) == ("/etc/passwd", 7)
    await provider.remove(kept, 0)
    with pytest.raises(NotFound):
        await anext(files.export_files(kept))


@pytest.mark.requires("task_files")
async def test_job_reads_its_inputs_and_its_outputs_are_exported(harness: ProviderHarness) -> None:
    await harness.provider.check_health()
    content, files = bytes(range(256)) * 1100, require_task_files(harness.provider)
    script = 'cd "$IARNET_OUTPUT_DIR" && mkdir b && cp "$IARNET_INPUT_DIR/a/data" b/copy && ln -s /etc/passwd link'
    spec = instance_spec(harness, kind="job", command=("sh", "-c", script), ports=(), task_files=True)
    for _ in range(2):  # as after a crash before the start
        inputs = io.BytesIO(pack_files({"a": DIRECTORY, "a/data": content}))
        await files.stage_files(spec, inputs)
    await harness.provider.deploy(spec)
    if memory := getattr(harness, "memory", None):
        memory.write_file(spec.name, unpack_files(memory.inputs[spec.name])["a/data"], "b/copy")
        memory.exit_instance(spec.name)
    await harness.provider.wait_ready(spec, "completed")
    restarted = harness.restarted()
    await restarted.check_health()
    exported = [chunk async for chunk in require_task_files(restarted).export_outputs(spec.name)]
    archive = b"".join(exported)
    assert unpack_files(archive) == {"b/copy": content}
    for offset in (100_001, len(archive) + 1):
        digest, *rest = [chunk async for chunk in files.export_outputs(spec.name, offset)]
        assert (digest, b"".join(rest)) == (hashlib.sha256(archive[:offset]).digest(), archive[offset:])
    await harness.provider.remove(spec.name, 1)
    with pytest.raises(NotFound):
        await anext(files.export_outputs(spec.name))


@pytest.mark.requires("disk_limit")
async def test_disk_measurement_counts_what_an_instance_has_written(harness: ProviderHarness) -> None:
    await harness.provider.check_health()
    disks = require_disk_measurement(harness.provider)
    script = f"dd if=/dev/zero of={getattr(harness, 'scratch_file', '/tmp/filler')} bs=1048576 count=3"
    spec = instance_spec(harness, kind="job", command=("sh", "-c", script), ports=())
    with pytest.raises(NotFound):
        await disks.measure_disk(spec.name)
    await harness.provider.deploy(spec)
    if memory := getattr(harness, "memory", None):
        memory.write_file(spec.name, bytes(3 * MIB))
        memory.exit_instance(spec.name)
    await harness.provider.wait_ready(spec, "completed")
    assert 3 * MIB <= await disks.measure_disk(spec.name) < 4 * MIB


@pytest.fixture
def storage(harness: ProviderHarness) -> StorageControl:
    assert isinstance(harness.provider, StorageControl)
    return harness.provider


@pytest.mark.remote
@pytest.mark.requires("disk_limit")
async def test_storage_is_reported_and_survives_a_kill(harness: ProviderHarness, storage: StorageControl) -> None:
    file = getattr(harness, "scratch_file", "/tmp/filler")
    script = f"trap '' TERM; dd if=/dev/zero of={file} bs=1048576 count=3; sleep 600"
    options = ContainerOptions(stop_grace_period_s=300)
    spec = instance_spec(harness, command=("sh", "-c", script), ports=(), container=options)
    assert await storage.measure_storage([spec.name]) == {}
    assert await storage.read_free_bytes() > 0
    await storage.deploy(spec)

    async def is_written() -> bool:
        return 3 * MIB <= sum((await storage.measure_storage([spec.name]))[spec.name].values()) < 4 * MIB

    async def has_exited() -> bool:
        return (found := await storage.inspect(spec.name)) is not None and found.state == "exited"

    try:
        await eventually(is_written, "the file is measured", getattr(harness, "start_timeout_s", TIMEOUT_S))
        assert [(each.storage_bytes or 0) // MIB for each in await storage.usage(harness.owner)] == [3]
    finally:
        await storage.kill(spec.name)
    await eventually(has_exited, "it exits within its grace period")
    await storage.kill(spec.name)
    assert await is_written()


async def test_succeeded_job_is_not_restarted(harness: ProviderHarness) -> None:
    job = instance_spec(harness, kind="job")
    instance = await harness.provider.deploy(job)
    await harness.exit_instance(instance.name, 0)
    done = await harness.restarted().deploy(job)
    assert (done.id, done.state, done.exit_code) == (instance.id, "exited", 0)
    failed = instance_spec(harness, "seed", kind="job")
    instance = await harness.provider.deploy(failed)
    await harness.exit_instance(instance.name, 1)
    assert (await harness.provider.deploy(failed)).state == "running"


async def test_remove_is_idempotent(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    await harness.provider.remove(instance.name, 1)
    await harness.provider.remove(instance.name, 1)
    assert await harness.provider.inspect(instance.name) is None


async def test_concurrent_removals_succeed(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    await asyncio.gather(harness.provider.remove(instance.name, 1), harness.restarted().remove(instance.name, 1))
    assert await harness.provider.inspect(instance.name) is None


@pytest.mark.requires("app_networks")
async def test_gateway_hosts_resolve_to_network_addresses(harness: ProviderHarness) -> None:
    network = await harness.provider.ensure_network(harness.app, 2)
    first, second = network.addresses
    assert first != second
    assert await harness.has_network()
    api = await harness.provider.deploy(instance_spec(harness, "api"))
    web = await harness.provider.deploy(instance_spec(harness, gateway_hosts={"api": 0, "later": 0, "clash": 1}))
    assert await harness.resolve_host(web.name, "api") == await harness.resolve_host(web.name, "later") == first
    assert await harness.resolve_host(web.name, "clash") == second
    assert await harness.resolve_host(api.name, "web") == web.address
    assert await harness.resolve_host(api.name, "later") is None
    assert await harness.restarted().ensure_network(harness.app, 2) == network
    assert (await harness.provider.deploy(instance_spec(harness, gateway_hosts={}))).id == web.id, (
        "gateway hosts are not part of the spec hash"
    )


@pytest.mark.remote
@pytest.mark.requires("gateway")
async def test_has_gateway_capability(harness: ProviderHarness) -> None:
    await harness.provider.check_health()
    assert harness.provider.info.capabilities.gateway


@pytest.mark.requires("app_networks")
async def test_deploy_creates_missing_gateway_address(harness: ProviderHarness) -> None:
    web = await harness.provider.deploy(instance_spec(harness, gateway_hosts={"clash": 2}))
    network = await harness.provider.ensure_network(harness.app, 3)
    assert await harness.resolve_host(web.name, "clash") == network.addresses[2]


@pytest.mark.requires("volumes")
async def test_release_removes_network_and_only_the_named_volumes(harness: ProviderHarness) -> None:
    volumes = (Volume(name="data", path="/data"), Volume(name="cache", path="/cache"))
    has_networks = harness.provider.info.capabilities.app_networks
    hosts = {"clash": 1, "another": 3} if has_networks else {}
    instance = await harness.provider.deploy(instance_spec(harness, "db", volumes=volumes, gateway_hosts=hosts))
    assert await harness.has_network() or not has_networks
    await harness.provider.remove(instance.name, 1)
    assert await harness.has_volume("db", "data")
    for _ in range(2):
        await harness.provider.release(harness.app, 1, ("db/data",))
        assert not await harness.has_network()
        assert not await harness.has_volume("db", "data")
        assert await harness.has_volume("db", "cache")
    await harness.provider.release(harness.app, 1, ("db/cache",))


async def test_release_resets_the_epoch(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness, epoch=9))
    await harness.provider.remove(instance.name, 9)
    await harness.provider.release(harness.app, 9)
    assert (await harness.provider.deploy(instance_spec(harness, epoch=1))).state == "running"


async def test_lists_exited_instance_with_exit_code(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    await harness.exit_instance(instance.name, 3)
    (listed,) = await harness.provider.list_instances(harness.owner, harness.app)
    assert (listed.state, listed.exit_code, listed.oom_killed) == ("exited", 3, False)
    assert listed.finished_at is not None
    probed = await harness.provider.probe(instance.name, HTTP)
    assert not probed.ready
    assert "exited" in probed.detail
    assert "code 3" in probed.detail


async def test_listing_is_by_owner_and_app(harness: ProviderHarness) -> None:
    await harness.provider.deploy(instance_spec(harness))
    await harness.provider.deploy(instance_spec(harness, "api"))
    assert {i.component for i in await harness.provider.list_instances(harness.owner)} == {"web", "api"}
    assert len(await harness.provider.list_instances(harness.owner, harness.app)) == 2
    assert await harness.provider.list_instances(harness.owner, "another-app") == []
    assert await harness.provider.list_instances("nobody") == []


async def test_lists_and_removes_managed_resources(harness: ProviderHarness) -> None:
    volumes = (Volume(name="data", path="/data"),) if harness.provider.info.capabilities.volumes else ()
    instance = await harness.provider.deploy(instance_spec(harness, "db", volumes=volumes, epoch=3))
    resources = {b.kind: b for b in await harness.provider.list_managed_objects(harness.owner)}
    assert {kind: (b.name, b.app, b.misnamed) for kind, b in resources.items() if kind != "network"} == {
        "instance": (instance.name, harness.app, False),
        **({"volume": ("db/data", harness.app, False)} if volumes else {}),
    }
    found = resources["instance"].instance
    assert found is not None
    assert (found.id, found.state, found.epoch, found.spec_hash) == (instance.id, "running", 3, instance.spec_hash)
    assert await harness.provider.list_managed_objects("nobody") == []

    if "network" in resources or harness.provider.info.capabilities.app_networks:
        assert (resources["network"].app, resources["network"].misnamed) == (harness.app, False)
        with pytest.raises(Conflict):
            await harness.provider.remove_managed_object(resources["network"], 3)
    for kind in (kind for kind in ("instance", "volume", "network") if kind in resources):
        with pytest.raises(StaleEpoch):
            await harness.provider.remove_managed_object(resources[kind], 2)
        for _ in range(2):
            await harness.provider.remove_managed_object(resources[kind], 3)
    assert await harness.provider.list_managed_objects(harness.owner) == []


async def test_remove_managed_spares_replacement_with_same_name(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    (before,) = [b for b in await harness.provider.list_managed_objects(harness.owner) if b.kind == "instance"]
    await harness.remove_externally(instance.name)
    again = await harness.provider.deploy(instance_spec(harness))
    await harness.provider.remove_managed_object(before, 1)
    assert [i.id for i in await harness.provider.list_instances(harness.owner)] == [again.id]


async def test_restart_is_in_place(harness: ProviderHarness) -> None:
    first = await harness.provider.deploy(instance_spec(harness))
    again = await harness.provider.restart(first.name)
    assert (again.id, again.state, again.spec_hash) == (first.id, "running", first.spec_hash)
    # Kubernetes reports whole seconds, but its new pod has another address.
    assert again.started_at > first.started_at or again.address not in (None, first.address)
    await harness.exit_instance(first.name, 1)
    assert (await harness.provider.restart(first.name)).state == "running"


async def test_stop_keeps_the_instance(harness: ProviderHarness) -> None:
    name = (await harness.provider.deploy(instance_spec(harness))).name
    assert not await harness.provider.stop(name), "it exits on the stop signal"
    stopped = await harness.provider.inspect(name)
    assert stopped
    assert stopped.state == "exited"
    assert not await harness.provider.stop(name)


async def test_waits_for_each_condition(harness: ProviderHarness) -> None:
    spec = instance_spec(harness, health=HTTP)
    started = await harness.provider.deploy(spec)
    assert await harness.provider.wait_ready(spec, "started") == started
    assert (await harness.provider.wait_ready(spec, "healthy", started)).id == started.id
    assert (await harness.provider.probe(spec.name, HTTP)).ready
    completing = asyncio.create_task(harness.provider.wait_ready(spec, "completed"))
    await harness.exit_instance(spec.name, 0)
    assert (await asyncio.wait_for(completing, TIMEOUT_S)).exit_code == 0


async def test_waiting_reports_failures_and_changes_nothing(harness: ProviderHarness) -> None:
    spec = instance_spec(harness, health=HTTP.model_copy(update={"start_period_s": 0.1}))
    with pytest.raises(InstanceExited, match="disappeared"):
        await harness.provider.wait_ready(spec, "started")
    await harness.provider.deploy(spec)
    await _until_ready(harness, spec.name)
    await harness.break_readiness(spec.name)
    await _until_not_ready(harness, spec.name)
    with pytest.raises(NotReady, match="did not become ready"):
        await harness.provider.wait_ready(spec, "healthy")
    await harness.exit_instance(spec.name, 143)
    with pytest.raises(InstanceExited, match="code 143") as error:
        await harness.provider.wait_ready(spec, "healthy")
    assert (error.value.component, bool(error.value.hint)) == ("web", True)
    assert (await harness.provider.inspect(spec.name)).state == "exited"


async def test_probe_follows_readiness(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    await _until_ready(harness, instance.name)
    await harness.break_readiness(instance.name)
    await _until_not_ready(harness, instance.name)
    assert (await harness.provider.probe(instance.name, HealthCheck(type="none"))).ready
    await harness.restore_readiness(instance.name)
    await _until_ready(harness, instance.name)


@pytest.mark.remote
@pytest.mark.requires("port_inspection")
async def test_lists_listening_sockets(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    await _until_ready(harness, instance.name)
    sockets = await harness.provider.list_listeners(instance.name) or ()
    assert [each for each in sockets if not each.loopback] == [ListeningSocket(port=PORT)]
    await harness.exit_instance(instance.name, 0)
    assert not await harness.provider.list_listeners(instance.name)
    with pytest.raises(NotFound):
        await harness.provider.list_listeners("iarnet-nobody-web-r1-0")


@pytest.mark.remote
async def test_events_report_start_exit_and_removal(harness: ProviderHarness) -> None:
    spec = instance_spec(harness)
    first = await harness.provider.deploy(spec)
    events: asyncio.Queue[ProviderEvent] = asyncio.Queue()
    subscriber = asyncio.create_task(_collect_events(harness, events))
    await _wait_for_subscription(harness, events, first.name)
    await harness.exit_instance(first.name, 4)
    died = await _next_event(events, "died")
    assert (died.instance.name, died.instance.state, died.instance.exit_code) == (first.name, "exited", 4)
    assert died.provider_id == harness.provider.info.id
    await harness.provider.restart(first.name)
    assert (await _next_event(events, "started")).instance.state == "running"
    await harness.remove_externally(first.name)
    assert (await _next_event(events, "removed")).instance.name == first.name
    subscriber.cancel()
    await asyncio.wait([subscriber], timeout=TIMEOUT_S)
    assert subscriber.cancelled()


@pytest.mark.requires("exec")
async def test_execute_runs_command_in_instance(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    session = await harness.provider.execute(instance.name, ("echo", "a", "--b"))
    assert await collect_exec_result(session) == ExecResult(exit_code=0, output="a --b\n")
    await harness.exit_instance(instance.name, 0)
    with pytest.raises(Conflict):
        await harness.provider.execute(instance.name, ("echo", "a"))
    with pytest.raises(NotFound):
        await harness.provider.execute("iarnet-absent-web-r1-0", ("echo", "a"))


@pytest.mark.remote
@pytest.mark.requires("exec")
async def test_execute_forwards_stdin(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    session = await harness.provider.execute(instance.name, ("cat",), stdin=True)
    await session.write(b"\x00 some")
    assert await session.read() == ("stdout", b"\x00 some")
    await session.close_stdin()
    assert await collect_exec_result(session) == ExecResult(exit_code=0)


@pytest.mark.remote
@pytest.mark.requires("exec")
async def test_execute_delivers_all_input_before_closing_stdin(harness: ProviderHarness) -> None:
    instance, lines = await harness.provider.deploy(instance_spec(harness)), b"a line of a dump\n" * 200_000
    session = await harness.provider.execute(instance.name, ("cat",), stdin=True)

    async def give() -> None:
        await session.write(lines)
        await session.close_stdin()

    async def take() -> bytes:
        return b"".join([data async for data in _output_chunks(session)])

    assert (await asyncio.gather(give(), take()))[1] == lines
    session.close()


@pytest.mark.remote
@pytest.mark.requires("port_forwarding")
async def test_connects_to_a_port_that_is_not_published(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    await harness.provider.check_health()
    if not harness.provider.info.capabilities.port_forwarding:
        with pytest.raises(ProviderRefused):
            require_port_forwarding(harness.provider)
        return
    await _until_ready(harness, instance.name)
    await _start_relay_if_needed(harness, instance.name)
    assert (await _exchange(harness, instance.name, PORT)).startswith(b"HTTP/1.")
    with suppress(NotReady):
        assert await _exchange(harness, instance.name, PORT + 1) == b""
    await harness.exit_instance(instance.name, 0)
    with pytest.raises(Conflict):
        await _exchange(harness, instance.name, PORT)
    with pytest.raises(NotFound):
        await _exchange(harness, "iarnet-absent-web-r1-0", PORT)


@pytest.mark.requires("freezing")
async def test_frozen_instance_thaws_on_request_or_by_itself(harness: ProviderHarness) -> None:
    await harness.provider.check_health()
    if not harness.provider.info.capabilities.freezing:
        with pytest.raises(ProviderRefused):
            require_freezing(harness.provider)
        return
    name, freezing = (await harness.provider.deploy(instance_spec(harness))).name, require_freezing(harness.provider)
    await _until_ready(harness, name)
    assert [await freezing.freeze(name, 60) for _ in range(2)] == [False, True]
    probed = await harness.provider.probe(name, HTTP)
    assert (probed.ready, probed.running, probed.frozen) == (False, True, True)
    assert [await freezing.freeze(name, 0) for _ in range(2)] == [True, False]

    await freezing.freeze(name, 0.2)
    await _until_ready(harness, name)
    assert not await freezing.freeze(name, 0)

    await freezing.freeze(name, 60)
    await harness.provider.stop(name)
    with pytest.raises(Conflict):
        await freezing.freeze(name, 60)
    with pytest.raises(NotFound):
        await freezing.freeze("iarnet-absent-web-r1-0", 60)


async def _start_relay_if_needed(harness: ProviderHarness, name: str) -> None:
    """Start the gateway container of an engine behind TLS, as its first service would."""
    provider = harness.provider
    if isinstance(provider, DockerProvider) and not can_dial_containers(provider.connection):
        with pytest.raises(ProviderRefused, match="no gateway runs there"):
            await _exchange(harness, name, PORT)
        assert provider.gateway_container
        await provider.gateway_container.ensure(DEFAULT_BASE_IMAGE, ["sleep", "600"], replace=True)


async def _exchange(harness: ProviderHarness, name: str, port: int) -> bytes:
    async with asyncio.timeout(TIMEOUT_S), require_port_forwarding(harness.provider).connect(name, port) as stream:
        await stream.send(b"GET / HTTP/1.0\r\n\r\n")
        await stream.close_send()
        return await stream.receive() or b""


async def _output_chunks(session: ExecSession) -> AsyncIterator[bytes]:
    while data := (await session.read())[1]:
        yield data


async def test_logs_keep_order_stream_and_time(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    for number in range(3):
        await harness.write_log(instance.name, f"line {number}")
    await harness.write_log(instance.name, "error: ärger", "stderr")

    async def complete() -> bool:
        return len(await _all_lines(harness.provider, instance.name, LogQuery())) == 4

    await eventually(complete, "four lines")
    lines = await _all_lines(harness.provider, instance.name, LogQuery())
    assert [line.text for line in lines if line.text.startswith("line")] == ["line 0", "line 1", "line 2"]
    # The Kubernetes API merges the two streams.
    errors = [] if harness.provider.info.type == "kubernetes" else ["error: ärger"]
    assert [line.text for line in lines if line.stream == "stderr"] == errors
    assert all(line.time is not None and line.instance == instance.name for line in lines)
    assert [line.text for line in await _all_lines(harness.provider, instance.name, LogQuery(tail=1))] == [
        "error: ärger"
    ]
    first = lines[0].time
    assert first
    assert await _all_lines(harness.provider, instance.name, LogQuery(since=first)) == lines
    assert await _all_lines(harness.provider, instance.name, LogQuery(since=first + timedelta(hours=1))) == []


@pytest.mark.remote
async def test_logs_can_be_followed_until_the_end(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    following = asyncio.create_task(_all_lines(harness.provider, instance.name, LogQuery(follow=True)))
    await harness.write_log(instance.name, "first")
    await harness.write_log(instance.name, "last")
    await harness.exit_instance(instance.name, 0)
    lines = await asyncio.wait_for(following, TIMEOUT_S)
    assert [line.text for line in lines] == ["first", "last"]


async def test_following_ends_when_cancelled(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    await harness.write_log(instance.name, "only")
    lines = harness.provider.logs(instance.name, LogQuery(follow=True))
    assert (await asyncio.wait_for(anext(lines), TIMEOUT_S)).text == "only"
    waiting = asyncio.ensure_future(anext(lines))
    await asyncio.sleep(0)
    waiting.cancel()
    await asyncio.wait([waiting], timeout=TIMEOUT_S)
    assert waiting.cancelled()
    assert (await harness.provider.inspect(instance.name)).state == "running"


@pytest.mark.requires("image_store", "image_transfer")
async def test_loads_image_from_source(harness: ProviderHarness) -> None:
    image, source = await harness.missing_image()
    with pytest.raises(ImageUnavailable):
        await harness.provider.deploy(instance_spec(harness, image=image))
    await asyncio.gather(*(harness.provider.ensure_image(image, source) for _ in range(2)))
    await harness.provider.ensure_image(image)
    assert (await harness.provider.deploy(instance_spec(harness, image=image))).image == image


@pytest.mark.requires("usage")
async def test_usage_covers_only_running_instances(harness: ProviderHarness) -> None:
    running = await harness.provider.deploy(instance_spec(harness))
    ended = await harness.provider.deploy(instance_spec(harness, "api"))
    await harness.exit_instance(ended.name, 0)
    (sample,) = await harness.provider.usage(harness.owner)
    assert sample.instance == running.name
    limit = instance_spec(harness).resources.memory_bytes + getattr(harness, "memory_overhead_bytes", 0)
    assert 0 < sample.memory_bytes <= limit
    assert await harness.provider.usage("nobody") == []


async def test_capacity_adds_up(harness: ProviderHarness) -> None:
    await harness.provider.deploy(instance_spec(harness))
    capacity = await harness.provider.capacity()
    assert capacity.total == capacity.used + capacity.available
    assert capacity.total.cpu_millis >= 1000
    assert capacity.used.memory_bytes > 0


async def test_health_check_reports_reachable_provider(harness: ProviderHarness) -> None:
    health = await harness.provider.check_health()
    assert (health.reachable, health.problem) == (True, "")
    assert health.version


def _spec_with_host_port(harness: ProviderHarness, component: str, port: int) -> InstanceSpec:
    return instance_spec(harness, component, ports=(PortBinding(port=PORT, host_port=port),))


async def _all_lines(provider: Provider, name: str, query: LogQuery) -> list[LogLine]:
    return [line async for line in provider.logs(name, query)]


async def _until_ready(harness: ProviderHarness, name: str) -> None:
    async def ready() -> bool:
        return (await harness.provider.probe(name, HTTP)).ready

    await eventually(ready, f"{name} is ready", getattr(harness, "start_timeout_s", TIMEOUT_S))


async def _until_not_ready(harness: ProviderHarness, name: str) -> None:
    async def not_ready() -> bool:
        return not (await harness.provider.probe(name, HTTP)).ready

    await eventually(not_ready, f"{name} is not ready")


async def _collect_events(harness: ProviderHarness, events: asyncio.Queue[ProviderEvent]) -> None:
    async for event in harness.provider.events(harness.owner):
        events.put_nowait(event)


async def _wait_for_subscription(harness: ProviderHarness, events: asyncio.Queue[ProviderEvent], name: str) -> None:
    """Restart the instance until an event proves that the subscription is active, then drain those events."""

    async def listens() -> bool:
        await harness.provider.restart(name)
        return not events.empty()

    await eventually(listens, "an event")
    # The start event of the last restart arrives last.
    started_at = (await harness.provider.inspect(name)).started_at
    while (event := await _next_event(events, "started")).instance.started_at != started_at:
        assert event.instance.name == name


async def _next_event(events: asyncio.Queue[ProviderEvent], kind: str) -> ProviderEvent:
    """Return the next event of this kind, skipping others."""
    async with asyncio.timeout(TIMEOUT_S):
        while (event := await events.get()).kind != kind:
            pass
    return event


@pytest.mark.requires("volume_sizes")
async def test_reports_and_measures_volumes(harness: ProviderHarness) -> None:
    instance = await harness.provider.deploy(
        instance_spec(harness, "db", volumes=(Volume(name="data", path="/data"),))
    )
    assert instance.volumes == ("db/data",)
    [volume] = [each for each in await harness.provider.list_managed_objects(harness.owner) if each.kind == "volume"]
    assert await harness.provider.measure_volumes(harness.owner) == {volume.id: 0}
