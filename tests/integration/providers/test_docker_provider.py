"""Behavior specific to the Docker provider: hardening, limits, networks, volumes and remote engines."""

import asyncio
import io
import socket
import tarfile
from collections.abc import AsyncIterator
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.errors import (
    AlreadyExists,
    Conflict,
    ImageUnavailable,
    InstanceFailed,
    InsufficientCapacity,
    InvalidInput,
    NotFound,
    ProviderRefused,
    ProviderUnavailable,
    SpecMismatch,
)
from iarnet.models.component import EnvVar, HealthCheck, Volume
from iarnet.models.instance import InstanceSpec, ListeningSocket, LogQuery, PortBinding
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderHealth, ProviderInfo, ProviderRegistration
from iarnet.models.resources import MIB, Resources
from iarnet.providers.base import Provider
from iarnet.providers.docker.container_spec import OWNER_LABEL
from iarnet.providers.docker.factory import DockerOptions
from iarnet.providers.docker.gateway_container import GatewayImage
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.registry import ProviderRegistry
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.provider_harness import (
    PORT,
    TIMEOUT_S,
    DockerHarness,
    PlainSecrets,
    docker_harness,
    eventually,
    instance_spec,
)
from tests.support.providers.remote_engine import CertificateAuthority, mutual_tls, relay, ssh_host

pytestmark = pytest.mark.needs("docker")

HTTP = HealthCheck(type="http", port=PORT, timeout_s=TIMEOUT_S)
TCP = HealthCheck(type="tcp", port=PORT, timeout_s=TIMEOUT_S)


class MissingSecrets(PlainSecrets):
    async def get(self, name: str) -> str:
        raise NotFound(f"There is no secret {name}", hint="set it again")


@pytest.fixture
async def harness() -> AsyncIterator[DockerHarness]:
    async with docker_harness() as docker:
        yield docker


@pytest.fixture
async def registry(harness: DockerHarness) -> AsyncIterator[ProviderRegistry]:
    provider_registry = ProviderRegistry(node="here", owner=harness.owner, secrets=PlainSecrets())
    yield provider_registry
    await provider_registry.aclose()


# Errors.


async def test_missing_command_exits_with_127(harness: DockerHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness, command=("no-such-program",)))
    await _until_exited(harness, instance.name)
    ended = await harness.provider.inspect(instance.name)
    assert (ended.exit_code, ended.message) == (127, "command not found in the image")
    assert "command not found" in (await harness.provider.probe(instance.name, TCP)).detail
    assert "no-such-program" in await _output(harness.provider, instance.name)


async def test_start_failure_raises_instance_failed(harness: DockerHarness) -> None:
    with pytest.raises(InstanceFailed, match="no-such-user") as failed:
        await harness.provider.deploy(instance_spec(harness, user="no-such-user"))
    assert failed.value.component == "web"
    assert failed.value.hint
    assert await harness.provider.list_instances(harness.owner) == []


async def test_rejected_memory_limit_has_hint(harness: DockerHarness) -> None:
    with pytest.raises(ProviderRefused, match=r"(?i)memory") as rejected:
        await harness.provider.deploy(instance_spec(harness, resources=Resources(memory_bytes=1 * MIB)))
    assert "--set COMPONENT.memory=" in rejected.value.hint
    assert await harness.provider.list_instances(harness.owner) == []


async def test_missing_secret_raises_not_found(harness: DockerHarness) -> None:
    info = ProviderInfo(id="no-secrets", name="Docker", type="docker")
    provider = DockerProvider(
        info, DockerEngineConnection(harness.url), owner=harness.owner, secrets=MissingSecrets()
    )
    with pytest.raises(NotFound, match="app/password"):
        await provider.deploy(instance_spec(harness, env=(EnvVar(name="PASSWORD", secret="app/password"),)))
    assert await provider.list_instances(harness.owner) == []
    await provider.aclose()


async def test_unmanaged_network_or_volume_is_not_used(harness: DockerHarness) -> None:
    spec = instance_spec(harness, volumes=(Volume(name="data", path="/data"),))
    name = harness.names.volume(harness.app, "web", "data")
    foreign = harness.client.create_volume(name)
    try:
        with pytest.raises(SpecMismatch, match=name):
            await harness.provider.deploy(spec)
        with pytest.raises(SpecMismatch, match=name):
            await harness.provider.release(harness.app, 1, ("web/data",))
    finally:
        harness.client.remove_volume(foreign["Name"])
    network = harness.client.create_network(harness.names.network(harness.app))
    try:
        with pytest.raises(SpecMismatch, match=harness.names.network(harness.app)):
            await harness.provider.deploy(spec)
        with pytest.raises(SpecMismatch, match=harness.names.network(harness.app)):
            await harness.provider.release(harness.app, 1)
    finally:
        harness.client.remove_network(network["Id"])


async def test_release_fails_while_resources_are_in_use(harness: DockerHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness, volumes=(Volume(name="data", path="/data"),)))
    with pytest.raises(Conflict, match="in use"):
        await harness.provider.release(harness.app, 1)
    await harness.exit_instance(instance.name, 0)
    with pytest.raises(Conflict, match="in use"):
        await harness.provider.release(harness.app, 1, ("web/data",))


async def test_reads_sockets_from_host_if_image_lacks_cat(harness: DockerHarness) -> None:
    """Loopback sockets, such as the engine's DNS resolver, are marked as such."""
    serve = "rm /bin/cat; httpd -p 127.0.0.1:9000 -h /tmp; exec httpd -f -p 8080 -h /tmp"
    instance = await harness.provider.deploy(instance_spec(harness, command=("sh", "-c", serve)))

    async def seen() -> bool:
        found = await harness.provider.list_listeners(instance.name) or ()
        outside = [each for each in found if not each.loopback]
        return outside == [ListeningSocket(port=8080)] and ListeningSocket(port=9000, loopback=True) in found

    await eventually(seen, "both sockets are listed")
    without = await harness.provider.probe(instance.name, HealthCheck(type="command", command=("cat",)))
    assert "exit code 127" in without.detail or "not found" in without.detail


async def test_exhausted_pool_raises_insufficient_capacity(harness: DockerHarness) -> None:
    harness.client.create_network("filler", ipam=_ipam("10.213.0.0/25"), labels={OWNER_LABEL: harness.owner})
    full = _provider(harness, network_pool="10.213.0.0/25")
    with pytest.raises(InsufficientCapacity, match=r"10\.213\.0\.0/25"):
        await full.deploy(instance_spec(harness))
    next_one = _provider(harness, network_pool="10.213.0.0/24")
    instance = await next_one.deploy(instance_spec(harness))
    assert ip_address(instance.address or "") in ip_network("10.213.0.128/25")
    await full.aclose()
    await next_one.aclose()


async def test_pull_times_out(harness: DockerHarness) -> None:
    async def silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read()
        writer.close()

    registry = await asyncio.start_server(silent, "127.0.0.1", 0)
    image = f"127.0.0.1:{registry.sockets[0].getsockname()[1]}/slow:1"
    images = ImageFetcher(harness.restarted()._engine, pull_timeout_s=0.5)
    with pytest.raises(ImageUnavailable, match="timed out after"):
        await images.ensure(image, None)
    registry.close()


# Isolation and limits.


async def test_instances_are_hardened(harness: DockerHarness) -> None:
    instance = await harness.provider.deploy(
        instance_spec(
            harness,
            user="1000:1000",
            capabilities=("CHOWN",),
            working_dir="/tmp",
            command=_cat("/proc/self/status"),
        )
    )
    status = await _output(harness.provider, instance.name)
    assert "NoNewPrivs:\t1" in status
    assert "CapBnd:\t0000000000000001" in status
    assert "CapEff:\t0000000000000000" in status
    host = harness.client.inspect_container(instance.id)["HostConfig"]
    assert (host["CapDrop"], host["CapAdd"]) == (["ALL"], ["CHOWN"])
    assert (host["Memory"], host["MemorySwap"]) == (64 * MIB, 64 * MIB)
    assert (host["CpuShares"], host["NanoCpus"]) == (512, 1_000_000_000)
    assert (host["PidsLimit"], host["Init"], host["Privileged"]) == (512, True, False)
    assert (host["PidMode"], host["UTSMode"], host["Binds"]) == ("", "", None)
    assert host["RestartPolicy"]["Name"] == "no"
    assert host["LogConfig"]["Config"] == {"max-size": "10m", "max-file": "3"}


async def test_reports_out_of_memory_kill(harness: DockerHarness) -> None:
    events = harness.provider.events(harness.owner)
    event_kinds = asyncio.create_task(_kinds_until_death(events))
    instance = await harness.provider.deploy(
        instance_spec(
            harness, resources=Resources(memory_bytes=16 * MIB), command=("sh", "-c", "sleep 1; tail /dev/zero")
        )
    )

    async def ended() -> bool:
        return (await harness.provider.inspect(instance.name)).state == "exited"

    await eventually(ended, "the kernel kills it")
    inspected = await harness.provider.inspect(instance.name)
    assert (inspected.was_killed, inspected.exit_code) == (True, 137)
    assert "memory" in (await harness.provider.probe(instance.name, TCP)).detail
    # The engine may send `die` before `oom`.
    assert (await asyncio.wait_for(event_kinds, TIMEOUT_S))[-1] == "died"


async def test_components_reach_each_other_but_not_other_apps(harness: DockerHarness) -> None:
    server = await harness.provider.deploy(instance_spec(harness, "web", aliases=("web", "shop-web")))
    outsider = await harness.provider.deploy(
        instance_spec(harness, "api", name="iarnet-other-api-r1-0", app=f"{harness.app}-2")
    )
    peer = await harness.provider.deploy(instance_spec(harness, "api"))
    await _until_ready(harness.provider, server.name, HTTP)
    for name in ("web", "shop-web"):
        found = await harness.provider.probe(peer.name, _connect_check(name))
        assert found.ready, found.detail
    by_address = _connect_check(server.address)
    assert (await harness.provider.probe(peer.name, by_address)).ready
    assert not (await harness.provider.probe(outsider.name, by_address)).ready, (
        "applications must be isolated by the firewall"
    )
    assert not (await harness.provider.probe(outsider.name, _connect_check("web"))).ready


async def test_secrets_appear_only_in_the_environment(harness: DockerHarness) -> None:
    env = (
        EnvVar(name="DATABASE_URL", value="postgres://app:{secret}@db", secret="password"),
        EnvVar(name="UNSET"),
        EnvVar(name="MODE", value="a=b c"),
    )
    instance = await harness.provider.deploy(instance_spec(harness, env=env, command=("env",)))
    output = await _output(harness.provider, instance.name)
    assert "DATABASE_URL=postgres://app:drowssap@db\n" in output
    assert "MODE=a=b c\n" in output
    assert "UNSET" not in output
    assert "drowssap" not in instance.model_dump_json()
    assert "drowssap" not in str(harness.client.inspect_container(instance.id)["Config"]["Labels"])


async def test_data_survives_its_instances(harness: DockerHarness) -> None:
    volumes = (Volume(name="data", path="/data"),)
    write = instance_spec(harness, volumes=volumes, command=("sh", "-c", "echo kept > /data/file"))
    await _run_to_completion(harness, write)
    await harness.provider.remove(write.name, 1)
    read = (Volume(name="data", path="/data", read_only=True),)
    again = instance_spec(
        harness, volumes=read, command=("sh", "-c", "exec 2>&-; cat /data/file; echo x > /data/file || echo refused")
    )
    assert await _run_to_completion(harness, again) == "kept\nrefused\n"


async def test_recreates_stopped_instance_whose_network_was_removed(harness: DockerHarness) -> None:
    first = await harness.provider.deploy(instance_spec(harness))
    await harness.exit_instance(first.name, 0)
    harness.client.remove_network(harness.names.network(harness.app))
    again = await harness.provider.deploy(instance_spec(harness))
    assert again.state == "running"
    assert again.id != first.id


async def test_recreates_container_that_never_started(harness: DockerHarness, tmp_path: Path) -> None:
    """An engine that dies just before starting a container leaves it in this state."""
    first = await harness.provider.deploy(instance_spec(harness))
    found = harness.client.inspect_container(first.id)
    harness.client.remove_container(first.id, force=True)
    (missing := tmp_path / "missing").mkdir()
    mounts = [{"Type": "bind", "Source": str(missing), "Target": "/missing"}]
    body = found["Config"] | {"HostConfig": found["HostConfig"] | {"Mounts": mounts}}
    leftover = harness.client.create_container_from_config(body, name=found["Name"].lstrip("/"))["Id"]
    missing.rmdir()
    again = await harness.provider.deploy(instance_spec(harness))
    assert again.state == "running"
    assert again.id not in (first.id, leftover)


async def test_recreates_container_after_interrupted_start(
    harness: DockerHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    """containerd outlives the engine and keeps the ID, so the next engine can't start the container."""
    first = await harness.provider.deploy(instance_spec(harness))
    await harness.exit_instance(first.name, 143)
    start = docker.APIClient.start

    def refused(client: docker.APIClient, container: str) -> None:
        if container == first.id:
            raise docker.errors.APIError("500 Server Error", explanation="id already in use")
        start(client, container)

    monkeypatch.setattr(docker.APIClient, "start", refused)
    with pytest.raises(NotFound):
        await harness.provider.restart(first.name)
    assert (await harness.provider.deploy(instance_spec(harness))).id != first.id


@pytest.mark.parametrize("shared", [False, True])
async def test_wildcard_listener_blocks_port(harness: DockerHarness, shared: bool) -> None:
    """Gateways use SO_REUSEPORT, so a port that they publish remains free on private addresses."""
    with socket.socket() as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, int(shared))
        listener.bind(("0.0.0.0", 0))
        listener.listen()
        port = listener.getsockname()[1]
        assert not await harness.provider.is_host_port_free(port)
        assert await harness.provider.is_host_port_free(port, published=False) is shared
    assert await harness.provider.is_host_port_free(port)


async def test_listener_on_private_address_does_not_block_port(harness: DockerHarness) -> None:
    with socket.socket() as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        listener.bind(("127.0.0.9", 0))
        listener.listen()
        assert await harness.provider.is_host_port_free(listener.getsockname()[1])


async def test_published_port_is_reachable_on_host(harness: DockerHarness) -> None:
    port = await harness.free_port()
    provider = _provider(harness, publish_address="127.0.0.1")
    instance = await provider.deploy(instance_spec(harness, ports=(PortBinding(port=PORT, host_port=port),)))
    await _until_ready(provider, instance.name, HTTP)
    _, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.close()
    host = harness.client.inspect_container(instance.id)["HostConfig"]
    assert host["PortBindings"] == {f"{PORT}/tcp": [{"HostIp": "127.0.0.1", "HostPort": str(port)}]}
    assert not await provider.is_host_port_free(port)
    await provider.remove(instance.name, 1)
    assert await provider.is_host_port_free(port)
    await provider.aclose()


async def test_kills_container_that_ignores_sigterm(harness: DockerHarness) -> None:
    instance = await harness.provider.deploy(
        instance_spec(harness, command=("sh", "-c", "trap '' TERM; while :; do sleep 1; done"))
    )
    await harness.provider.remove(instance.name, 1)
    assert await harness.provider.inspect(instance.name) is None


# Probes and logs.


async def test_status_404_passes_only_for_default_path(harness: DockerHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness))
    await _until_ready(harness.provider, instance.name, TCP)
    guessed = await harness.provider.probe(instance.name, HTTP)
    assert (guessed.ready, guessed.detail.endswith("/: status 404")) == (True, True)
    explicit = await harness.provider.probe(instance.name, HTTP.model_copy(update={"path": "/health"}))
    assert (explicit.ready, explicit.detail.endswith("/health: status 404")) == (False, True)
    by_spec = await harness.provider.probe(instance.name, HealthCheck(type="tcp"))
    assert by_spec.ready


async def test_failed_probe_explains_the_cause(harness: DockerHarness) -> None:
    instance = await harness.provider.deploy(instance_spec(harness, ports=()))
    refused = await harness.provider.probe(instance.name, HealthCheck(type="tcp", port=9))
    assert (refused.ready, "refused" in refused.detail.lower()) == (False, True)
    assert (
        "nor the component has a port"
        in (await harness.provider.probe(instance.name, HealthCheck(type="tcp"))).detail
    )
    failed = await harness.provider.probe(instance.name, _command_check("sh", "-c", "echo not yet; exit 7"))
    assert (failed.ready, failed.detail) == (False, "sh -c echo not yet; exit 7: exit code 7: not yet")
    hanging = HealthCheck(type="command", command=("sleep", "60"), timeout_s=0.2)
    assert "timed out after 0.2 s" in (await harness.provider.probe(instance.name, hanging)).detail
    missing = await harness.provider.probe(instance.name, _command_check("no-such-program"))
    assert not missing.ready


async def test_reassembles_long_log_line(harness: DockerHarness) -> None:
    program = "head -c 40000 /dev/zero | tr '\\0' x; echo end; echo; printf open"
    instance = await harness.provider.deploy(instance_spec(harness, command=("sh", "-c", program)))
    await _until_exited(harness, instance.name)
    lines = [line.text async for line in harness.provider.logs(instance.name, LogQuery())]
    assert lines == ["x" * 40_000 + "end", "", "open"]


# Remote engines.


async def test_works_over_tls(harness: DockerHarness, registry: ProviderRegistry, tmp_path: Path) -> None:
    authority = CertificateAuthority()
    async with relay(harness.url, mutual_tls(authority, tmp_path)) as engine:
        provider = await registry.register(_tls_registration(authority, authority, engine.port))
        health = await provider.check_health()
        assert (health.reachable, health.problem) == (True, "")
        assert provider.info.host == "127.0.0.1"
        await _exercise_provider(harness, provider)


async def test_rejects_certificates_of_another_ca(
    harness: DockerHarness, registry: ProviderRegistry, tmp_path: Path
) -> None:
    engines, other = CertificateAuthority(), CertificateAuthority()
    async with relay(harness.url, mutual_tls(engines, tmp_path)) as engine:
        not_trusted_by_us = await _check_registration(registry, _tls_registration(other, engines, engine.port))
        assert not not_trusted_by_us.reachable
        assert "certificate" in not_trusted_by_us.hint
        not_trusted_by_engine = await _check_registration(registry, _tls_registration(engines, other, engine.port))
        assert not not_trusted_by_engine.reachable
        assert not_trusted_by_engine.hint
    assert registry.all() == []


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"config": {}}, "config.ca_cert"),
        ({"secrets": {}}, "secrets.client_key"),
        ({"url": "http://127.0.0.1:2375"}, "not a valid Docker engine URL"),
        ({"url": "tcp:///nowhere"}, "not a valid Docker engine URL"),
        ({"url": "ssh://-oProxyCommand=x"}, "not a valid Docker engine URL"),
        ({"type": "kubernetes"}, "kubernetes"),
    ],
)
async def test_rejects_invalid_registration(
    registry: ProviderRegistry, changes: dict[str, Any], message: str
) -> None:
    authority = CertificateAuthority()
    registration = _tls_registration(authority, authority, 2376).model_copy(update=changes)
    with pytest.raises(InvalidInput, match=message) as refused:
        await registry.register(registration)
    assert refused.value.hint
    assert registry.all() == []


async def test_reconnects_after_engine_outage(harness: DockerHarness, registry: ProviderRegistry) -> None:
    async with relay(harness.url) as engine:
        provider = await registry.register(_insecure_registration(engine.port))
        instance = await provider.deploy(instance_spec(harness))
        events = provider.events(harness.owner)
        next_event = asyncio.ensure_future(anext(events))
        following = asyncio.ensure_future(_follow_logs(provider, instance.name))
        await harness.write_log(instance.name, "before")
        await eventually(lambda: _has_lines(provider, instance.name), "a line")
        await engine.cut()
        with pytest.raises(ProviderUnavailable):
            await asyncio.wait_for(next_event, TIMEOUT_S)
        await asyncio.wait_for(following, TIMEOUT_S)
        with pytest.raises(ProviderUnavailable) as error:
            await provider.deploy(instance_spec(harness))
        assert error.value.hint
        assert not (await provider.check_health()).reachable
        await engine.start()
        assert (await provider.deploy(instance_spec(harness))).id == instance.id


async def test_connections_use_tcp_keepalive(
    harness: DockerHarness, registry: ProviderRegistry, tmp_path: Path
) -> None:
    """An event subscriber sends nothing, so only TCP keepalive can detect a dead host."""
    authority = CertificateAuthority()
    async with relay(harness.url, mutual_tls(authority, tmp_path)) as engine:
        provider = await registry.register(_tls_registration(authority, authority, engine.port))
        next_event = asyncio.ensure_future(anext(provider.events(harness.owner)))

        async def has_keepalive() -> bool:
            return _timers(engine.port) == {"keepalive"}

        await eventually(has_keepalive, "all connections have a keepalive timer")
        next_event.cancel()


def _timers(port: int) -> set[str]:
    """Return the active timers of the connections to this port (see proc_net_tcp.rst in Linux)."""
    lines = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    names = {"00": "none", "01": "retransmit", "02": "keepalive"}
    to = [
        timer
        for _, _, remote_address, state, _, timer, *_ in lines
        if (remote_address[-4:], state) == (f"{port:04X}", "01")
    ]
    return {names.get(timer[:2], timer) for timer in to}


async def test_works_over_ssh(harness: DockerHarness, registry: ProviderRegistry, tmp_path: Path) -> None:
    async with ssh_host(harness.url, tmp_path) as host:
        registration = _ssh_registration(host.url, host.known_hosts)
        registry = _registry_with_secret(harness, host.key)
        provider = await registry.register(registration)
        health = await provider.check_health()
        assert (health.reachable, health.problem) == (True, "")
        await _exercise_provider(harness, provider)
        scratch = await _scratch_server(harness, provider)
        await _until_ready(provider, scratch, HTTP)
        await _until_ready(provider, scratch, TCP)
        closed = await provider.probe(scratch, HealthCheck(type="tcp", port=9))
        assert not closed.ready
        await registry.aclose()


async def test_ssh_errors_have_hints(harness: DockerHarness, tmp_path: Path) -> None:
    async with ssh_host(harness.url, tmp_path) as host:
        registry = _registry_with_secret(harness, host.key)
        unknown_host = await _check_registration(registry, _ssh_registration(host.url, "elsewhere ssh-ed25519 AAAA"))
        assert not unknown_host.reachable
        assert "known_hosts" in unknown_host.hint
        wrong_path = await _check_registration(registry, _ssh_registration(host.url + ".missing", host.known_hosts))
        assert not wrong_path.reachable
        assert wrong_path.hint
        wrong_key = await _check_registration(
            _registry_with_secret(harness, "no key"), _ssh_registration(host.url, host.known_hosts)
        )
        assert not wrong_key.reachable
        assert "authorized_keys" in wrong_key.hint


async def test_unreachable_port_cannot_be_checked(harness: DockerHarness, registry: ProviderRegistry) -> None:
    """The engine is remote, the port is not published, and the image has only its binary."""
    async with relay(harness.url) as engine:
        provider = await registry.register(_insecure_registration(engine.port))
        name = await _scratch_server(harness, provider)
        probed = await provider.probe(name, HTTP)
        assert not probed.ready
        assert "can't check port" in probed.detail


async def test_probes_through_gateway_container(harness: DockerHarness) -> None:
    """The same setup can be checked through a gateway container."""
    registry = ProviderRegistry(
        node="here",
        owner=harness.owner,
        secrets=PlainSecrets(),
        docker=DockerOptions(gateway_image=GatewayImage("debian:bookworm-slim")),
    )
    async with relay(harness.url) as engine:
        provider = await registry.register(_insecure_registration(engine.port))
        assert isinstance(provider, DockerProvider)
        assert provider.gateway_container
        await provider.gateway_container.ensure("debian:bookworm-slim", ("sleep", "1000000"), replace=False)
        assert await provider.list_instances(harness.owner) == []
        name = await _scratch_server(harness, provider)
        await _until_ready(provider, name, TCP)
        await _until_ready(provider, name, HTTP)
        assert "status" in (await provider.probe(name, HTTP)).detail
        refused = await provider.probe(name, HealthCheck(type="tcp", port=9))
        assert (refused.ready, "refused" in refused.detail) == (False, True)
        assert [each.name for each in await provider.list_instances(harness.owner)] == [name]
        assert [each.instance for each in await provider.usage(harness.owner)] == [name]
        await registry.aclose()


# The registry.


async def test_discovers_local_engine(harness: DockerHarness, registry: ProviderRegistry) -> None:
    assert await registry.discover_local_docker(["unix:///nonexistent.sock"]) is None
    assert registry.all() == []
    found = await registry.discover_local_docker(["unix:///nonexistent.sock", harness.url])
    assert found is registry.get(LOCAL_PROVIDER_ID)
    assert (found.info.id, found.info.home, found.info.origin) == (LOCAL_PROVIDER_ID, "here", "internal")
    assert found.info.architecture in ("amd64", "arm64")
    assert await registry.discover_local_docker(["unix:///nonexistent.sock"]) is found


async def test_rejects_duplicate_registration_and_unregisters(registry: ProviderRegistry) -> None:
    registration = _insecure_registration(1)
    await registry.register(registration)
    with pytest.raises(AlreadyExists, match=registration.id):
        await registry.register(registration)
    await registry.unregister(registration.id)
    await registry.unregister(registration.id)
    with pytest.raises(NotFound, match=registration.id):
        registry.get(registration.id)


async def _check_registration(registry: ProviderRegistry, registration: ProviderRegistration) -> ProviderHealth:
    provider = await registry.register(registration)
    try:
        return await provider.check_health()
    finally:
        await registry.unregister(registration.id)


async def _exercise_provider(harness: DockerHarness, provider: Provider) -> None:
    """Exercise a remote engine: image transfer, deploy, probe, logs, events, usage, capacity and remove."""
    image, source = await harness.missing_image()
    await provider.ensure_image(image, source)
    event_kinds = asyncio.create_task(_kinds_until_death(provider.events(harness.owner)))
    port = await harness.free_port()
    inside = await provider.deploy(instance_spec(harness, image=image))
    published = await provider.deploy(instance_spec(harness, "api", ports=(PortBinding(port=PORT, host_port=port),)))
    for name in (inside.name, published.name):
        await _until_ready(provider, name, HTTP)
        await _until_ready(provider, name, TCP)
    assert not (await provider.probe(inside.name, HealthCheck(type="tcp", port=9))).ready
    assert (await provider.probe(inside.name, _command_check("true"))).ready
    assert not await provider.is_host_port_free(port)
    await harness.write_log(inside.name, "hello")
    await eventually(lambda: _has_lines(provider, inside.name), "a line")
    assert len(await provider.usage(harness.owner)) == 2
    capacity = await provider.capacity()
    assert capacity.used.memory_bytes > 0
    assert capacity.total == capacity.used + capacity.available
    for name in (inside.name, published.name):
        await provider.remove(name, 1)
    assert "died" in await asyncio.wait_for(event_kinds, TIMEOUT_S)
    await provider.release(harness.app, 1)
    assert not await harness.has_network()


async def _scratch_server(harness: DockerHarness, provider: Provider) -> str:
    """Deploy an image that contains only one binary, and return the instance's name."""
    image = f"iarnet-test/{harness.app}-scratch:1"
    harness.image_tags.append(image)
    await asyncio.to_thread(_import_scratch, harness.client, image)
    serve = ("/busybox", "httpd", "-f", "-p", str(PORT))
    return (await provider.deploy(instance_spec(harness, "scratch", image=image, command=serve))).name


def _import_scratch(client: docker.APIClient, image: str) -> None:
    container = client.create_container(IMAGE)
    chunks, _ = client.get_archive(container["Id"], "/bin/busybox")
    with tarfile.open(fileobj=io.BytesIO(b"".join(chunks))) as archive:
        client.remove_container(container["Id"])
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w") as only:
            member = archive.getmembers()[0]
            only.addfile(member, archive.extractfile(member))
    name, _, tag = image.rpartition(":")
    client.import_image_from_data(packed.getvalue(), repository=name, tag=tag)


def _tls_registration(trusted: CertificateAuthority, issuer: CertificateAuthority, port: int) -> ProviderRegistration:
    certificate, key = issuer.issue("node")
    return ProviderRegistration(
        id="remote-engine",
        name="Remote engine",
        type="docker",
        url=f"tcp://127.0.0.1:{port}",
        config={"ca_cert": trusted.pem, "client_cert": certificate},
        secrets={"client_key": key[::-1]},
    )


def _insecure_registration(port: int) -> ProviderRegistration:
    config = {"insecure": "true"}
    return ProviderRegistration(id="plain", name="Plain", type="docker", url=f"tcp://127.0.0.1:{port}", config=config)


def _ssh_registration(url: str, known_hosts: str) -> ProviderRegistration:
    return ProviderRegistration(
        id="behind-ssh",
        name="Behind SSH",
        type="docker",
        url=url,
        config={"known_hosts": known_hosts},
        secrets={"ssh_key": "credentials/ssh"},
    )


def _registry_with_secret(harness: DockerHarness, value: str) -> ProviderRegistry:
    class OneSecret(PlainSecrets):
        async def get(self, name: str) -> str:
            return value

    return ProviderRegistry(node="here", owner=harness.owner, secrets=OneSecret())


def _provider(harness: DockerHarness, **options: Any) -> DockerProvider:
    info = ProviderInfo(id="docker-with-options", name="Docker", type="docker")
    return DockerProvider(
        info, DockerEngineConnection(harness.url), owner=harness.owner, secrets=PlainSecrets(), **options
    )


def _ipam(subnet: str) -> docker.types.IPAMConfig:
    return docker.types.IPAMConfig(pool_configs=[docker.types.IPAMPool(subnet=subnet)])


def _cat(path: str) -> tuple[str, ...]:
    return ("cat", path)


def _command_check(*args: str) -> HealthCheck:
    return HealthCheck(type="command", command=args, timeout_s=TIMEOUT_S)


def _connect_check(host: str | None) -> HealthCheck:
    return _command_check("sh", "-c", f"echo | nc -w 1 {host} {PORT}")


async def _until_ready(provider: Provider, name: str, check: HealthCheck) -> None:
    async def ready() -> bool:
        return (await provider.probe(name, check)).ready

    await eventually(ready, f"{name} passes a {check.type} check")


async def _until_exited(harness: DockerHarness, name: str) -> None:
    async def ended() -> bool:
        return (await harness.provider.inspect(name)).state == "exited"

    await eventually(ended, f"{name} exits")


async def _run_to_completion(harness: DockerHarness, spec: InstanceSpec) -> str:
    instance = await harness.provider.deploy(spec)
    return await _output(harness.provider, instance.name)


async def _output(provider: Provider, name: str) -> str:
    """Return the complete output after the process has exited."""
    async with asyncio.timeout(TIMEOUT_S):
        return "".join(f"{line.text}\n" for line in await _follow_logs(provider, name))


async def _follow_logs(provider: Provider, name: str) -> list[Any]:
    return [line async for line in provider.logs(name, LogQuery(follow=True))]


async def _has_lines(provider: Provider, name: str) -> bool:
    return bool([line async for line in provider.logs(name, LogQuery())])


async def _kinds_until_death(events: Any) -> list[str]:
    kinds: list[str] = []
    async for event in events:
        kinds.append(event.kind)
        if event.kind == "died":
            return kinds
    raise AssertionError("the stream ended")
