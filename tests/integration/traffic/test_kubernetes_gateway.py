"""The objects that a cluster's gateway manages, against a real API server."""

import asyncio
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NoReturn

import pytest
from sqlalchemy import Engine, event

from iarnet.errors import GatewayRefused, ProviderRefused
from iarnet.models.app_traffic import AppMesh
from iarnet.models.component import EnvVar, HealthCheck
from iarnet.models.container import ContainerOptions
from iarnet.models.domains import Domain
from iarnet.models.environment import PreviewSource
from iarnet.models.instance import Instance, InstanceSpec, PortBinding
from iarnet.models.source import GitSource
from iarnet.models.traffic import PENDING_ADDRESS, PENDING_PUBLIC_HOST, Service
from iarnet.models.tunnels import AppTunnels, Participant, TunnelGateway
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import is_load_balancer
from iarnet.providers.kubernetes.gateway import KubernetesGateway
from iarnet.providers.kubernetes.gateway_pods import ClusterGatewayPods
from iarnet.providers.kubernetes.images import PodImage
from iarnet.providers.kubernetes.kinds import Kind, Object
from iarnet.providers.kubernetes.traffic_manifests import Backend
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.cluster import ClusterGateway
from iarnet.traffic.gateway.mesh import GatewayMesh
from tests.contract.store.builders import spec as build_spec
from tests.contract.store.test_firewall import build_rule
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_harness import CLUSTER_TIMEOUT_S, KubernetesHarness, kubernetes_harness
from tests.support.providers.provider_harness import PlainSecrets
from tests.support.stores import new_store

pytestmark = pytest.mark.needs("docker")

SERVE = "mkdir -p /tmp/p && echo hello > /tmp/p/index.html && exec httpd -f -p 8080 -h /tmp/p"


@dataclass(frozen=True)
class Rig:
    """A gateway with its store and provider, for one application."""

    harness: KubernetesHarness
    store: SqlStore
    gateway: KubernetesGateway

    async def serve(self, *ports: dict[str, Any]) -> list[Service]:
        """Serve the ports, and return the stored services."""
        app, id = self.harness.app, self.harness.provider.info.id
        fixed = {"app": app, "provider_id": id, "address": PENDING_ADDRESS, "subnet": "", "is_native": True}
        await self.gateway.serve(app, id, [Service.model_validate({"port": 8080} | fixed | port) for port in ports])
        return await self.store.traffic.list_services(app)

    async def start(self, component: str, replica: int = 0, *, admit: bool = True, **fields: Any) -> Instance:
        """Start a web server, and wait until it is healthy."""
        harness = self.harness
        spec = InstanceSpec(
            name=f"iarnet-{harness.app}-{component}-r1-{replica}",
            app=harness.app,
            component=component,
            kind="web",
            owner=harness.owner,
            revision=1,
            replica=replica,
            epoch=1,
            image=harness.image,
            command=("sh", "-c", SERVE),
            aliases=(component,),
            **fields,
        )
        await self.store.instances.record_intent(spec, harness.provider.info.id)
        await harness.provider.deploy(spec)
        instance = await harness.provider.wait_ready(spec, "healthy")
        if admit:
            await self.gateway.admit_endpoint(instance)
        return instance

    async def fetch(self, instance: Instance, host: str) -> str:
        """Request a page from within an instance, until the cluster has routed the name."""
        request = f"timeout 5 wget -qO- http://{host}:8080 2>/dev/null"
        script = f"for i in $(seq 60); do {request} && exit; sleep 1; done; exit 1"
        return (await self.harness.run(instance.name, "sh", "-c", script)).strip()

    async def list(self, kind: Kind) -> list[Object]:
        return [*await self.harness.client.list(kind, self.harness.namespace)]

    async def wait_for_service(self, condition: Callable[[Object], bool]) -> Object:
        watch = await self.harness.cluster.watch(kinds.SERVICE)
        return await watch.wait_for(lambda: next(filter(condition, watch.list()), None), timeout_s=CLUSTER_TIMEOUT_S)

    async def find_free_port(self) -> int:
        start = 30100 + int(self.harness.app[1:], 16) % 2500
        for port in range(start, start + 100):
            if await self.harness.provider.is_host_port_free(port):
                return port
        raise AssertionError("no node port is free")


@asynccontextmanager
async def open_rig(kube: KubernetesCluster, directory: Path, **options: Any) -> AsyncIterator[Rig]:
    timeout_s, now = options.pop("timeout_s", CLUSTER_TIMEOUT_S), datetime.now(UTC)
    store = await new_store(directory / "iarnet.db", lambda: now)
    try:
        async with kubernetes_harness(kube, storage_class="", **options) as harness:
            await store.apps.create(harness.app, GitSource(url="https://example.com/app.git"))
            gateway = KubernetesGateway(harness.cluster, store, PlainSecrets(), load_balancer_timeout_s=timeout_s)
            yield Rig(harness, store, gateway)
    finally:
        await store.aclose()


@pytest.fixture
async def rig(kube: KubernetesCluster, tmp_path: Path) -> AsyncIterator[Rig]:
    async with open_rig(kube, tmp_path) as made:
        yield made


async def test_cluster_dns_resolves_later_components_and_those_without_ports(rig: Rig) -> None:
    client = await rig.start("client")
    await rig.serve({"component": "api"})
    await rig.start("api", ports=(PortBinding(port=8080),))
    await rig.start("hidden")
    assert await rig.fetch(client, "api") == await rig.fetch(client, "hidden") == "hello"


async def test_only_published_ports_are_open_to_others(rig: Rig) -> None:
    port = await rig.find_free_port()
    web = {"component": "web", "host_port": port}
    stored = await rig.serve(web, {"component": "web", "port": 9090}, {"component": "api", "address_index": 1})
    assert [service.public_host for service in stored if service.host_port] == [rig.harness.kube.node_address]
    assert not await rig.harness.provider.is_host_port_free(port)
    (public,) = (each["spec"] for each in await rig.list(kinds.SERVICE) if each["spec"]["type"] == "NodePort")
    assert [(each["port"], each["nodePort"]) for each in public["ports"]] == [(8080, port)]
    rules = {
        each["spec"]["podSelector"]["matchLabels"].get("iarnet.component"): each["spec"]["ingress"]
        for each in await rig.list(kinds.NETWORK_POLICY)
    }
    assert rules == {
        None: [{"from": [{"podSelector": {"matchLabels": rig.harness.names.selector(rig.harness.app)}}]}],
        "web": [{"ports": [{"port": 8080, "protocol": "TCP"}]}],
    }
    await rig.serve({"component": "web"}, {"component": "api", "address_index": 1, "host_port": port})
    await rig.serve()
    assert await rig.list(kinds.SERVICE) == await rig.list(kinds.NETWORK_POLICY) == []


async def test_a_new_pod_gets_traffic_only_once_admitted_but_its_replacement_at_once(rig: Rig) -> None:
    harness = rig.harness
    await rig.serve({"component": "web"})
    (service,) = await rig.list(kinds.SERVICE)

    async def count_selected() -> int:
        return len(await harness.client.list(kinds.POD, harness.namespace, labels=service["spec"]["selector"]))

    check, options = HealthCheck(type="http"), ContainerOptions(drain_timeout_s=0)
    instance = await rig.start("web", admit=False, ports=(PortBinding(port=8080),), health=check, container=options)
    assert await count_selected() == 0
    await rig.gateway.admit_endpoint(instance)
    assert await count_selected() == 1
    (pod,) = await rig.list(kinds.POD)
    await harness.cluster.delete(pod)
    await harness.wait_for(instance.name, lambda each: each.is_ready and each.run_id[0] != pod["metadata"]["uid"])
    assert await rig.fetch(instance, "web") == "hello"


async def test_a_node_port_accepts_connections_once_its_first_instance_is_admitted(rig: Rig) -> None:
    port = await rig.find_free_port()
    (service,) = await rig.serve({"component": "web", "host_port": port})
    instance = await rig.start("web", admit=False, ports=(PortBinding(port=8080),), health=HealthCheck(type="http"))
    await rig.gateway.admit_endpoint(instance)
    socket.create_connection((service.public_host, port), timeout=CLUSTER_TIMEOUT_S).close()


async def test_a_budget_lets_one_replica_be_evicted(rig: Rig) -> None:
    first, second = await rig.start("web"), await rig.start("web", 1)
    budgets = await rig.harness.cluster.watch(kinds.POD_DISRUPTION_BUDGET)
    await budgets.wait_for(
        lambda: (
            [(b["status"]["expectedPods"], b["status"]["disruptionsAllowed"]) for b in budgets.list()] == [(2, 1)]
        ),
        timeout_s=CLUSTER_TIMEOUT_S,
    )
    await asyncio.gather(*(rig.gateway.drain_endpoint(each.name, 0) for each in (first, second)))
    assert budgets.list() == []


async def test_a_foreign_service_is_left_unchanged_and_the_previous_services_stay(rig: Rig) -> None:
    before = await rig.serve({"component": "web"})
    metadata = {"name": "api", "namespace": rig.harness.namespace}
    manifest = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 1}]}}
    foreign = await rig.harness.client.create(manifest)
    with pytest.raises(GatewayRefused, match="Service api already exists and is not managed"):
        await rig.serve({"component": "web"}, {"component": "api", "address_index": 1})
    assert await rig.store.traffic.list_services() == before
    await rig.serve()
    assert [each["metadata"] for each in await rig.list(kinds.SERVICE)] == [foreign["metadata"]]


async def test_a_deleted_service_returns_with_its_address_and_an_unchanged_one_is_not_written(rig: Rig) -> None:
    (stored,) = await rig.serve({"component": "web"})
    (before,) = await rig.list(kinds.SERVICE)
    assert await rig.serve({"component": "web"}) == [stored]
    assert await rig.list(kinds.SERVICE) == [before]
    running = asyncio.create_task(rig.gateway.run())
    try:
        await rig.harness.cluster.delete(before)
        after = await rig.wait_for_service(lambda each: each["metadata"]["uid"] != before["metadata"]["uid"])
    finally:
        running.cancel()
        await asyncio.wait([running])
    assert after["spec"]["clusterIP"] == stored.address


async def test_a_load_balancers_address_reaches_the_pod_and_survives_a_stop(
    kube: KubernetesCluster, tmp_path: Path
) -> None:
    async with open_rig(kube, tmp_path, service_type="LoadBalancer") as rig:
        serving = asyncio.create_task(rig.serve({"component": "web", "host_port": 80}))
        public = await rig.wait_for_service(lambda each: each["spec"]["type"] == "LoadBalancer")
        await rig.harness.client.request(
            "PATCH",
            kinds.SERVICE.build_path(rig.harness.namespace, public["metadata"]["name"], "status"),
            action="assign an address",
            body={"status": {"loadBalancer": {"ingress": [{"hostname": "balancer.example"}]}}},
            content_type="application/merge-patch+json",
        )
        assert [service.public_host for service in await serving] == ["balancer.example"]
        assert [port["port"] for port in public["spec"]["ports"]] == [80]
        instance = await rig.start("web", env=(EnvVar(name="APP_URL", value=f"http://{PENDING_PUBLIC_HOST}:80/a"),))
        assert "APP_URL=http://balancer.example:80/a" in await rig.harness.run(instance.name, "env")

        harness = rig.harness
        await rig.store.apps.set_running(harness.app, 1, "0" * 40, 0)
        await harness.provider.remove(instance.name, 1)
        await rig.store.instances.delete(instance.name)
        await rig.serve()
        await harness.provider.release(harness.app, 1)
        assert await harness.provider.list_managed_objects(harness.owner) == []
        (restarted,) = await rig.serve({"component": "web", "host_port": 80})
        assert restarted.public_host == "balancer.example"
        await rig.store.apps.set_status(harness.app, "deleting")
        await rig.serve()
        assert await rig.list(kinds.SERVICE) == []


async def test_firewall_rules_become_network_policies_and_source_ranges(
    kube: KubernetesCluster, tmp_path: Path
) -> None:
    """The test cluster does not enforce policies, so this shows only that its API server accepts them."""
    async with open_rig(kube, tmp_path, service_type="LoadBalancer", network_policies=True) as rig:
        app, id, firewall = rig.harness.app, rig.harness.provider.info.id, rig.store.firewall
        await rig.store.apps.create("billing", GitSource(url="https://example.com/billing.git"))
        rules = [
            await firewall.add_rule(build_rule(app, kind="restrict-sources", sources=["203.0.113.0/24"])),
            await firewall.add_rule(
                build_rule(app, kind="allow-app", source_app="billing", component="web", port=8080)
            ),
            await firewall.add_rule(build_rule(app, kind="deny-egress")),
        ]
        location = {"provider_id": id, "address": PENDING_ADDRESS, "subnet": "", "is_native": True}
        await rig.store.traffic.set_services(
            app, id, [Service(app=app, component="web", port=8080, host_port=80, **location)]
        )
        await rig.gateway.refresh(app, CLUSTER_TIMEOUT_S)
        public = (await rig.wait_for_service(is_load_balancer))["spec"]
        assert (public["loadBalancerSourceRanges"], public["externalTrafficPolicy"]) == (["203.0.113.0/24"], "Local")
        policies = [each["spec"] for each in await rig.list(kinds.NETWORK_POLICY)]
        sources = [peer for each in policies for rule in each.get("ingress", ()) for peer in rule["from"]]
        assert {"ipBlock": {"cidr": "203.0.113.0/24"}} in sources
        assert {peer["podSelector"]["matchLabels"]["iarnet.app"] for peer in sources if "podSelector" in peer} == {
            app,
            "billing",
        }
        assert [each["policyTypes"] for each in policies].count(["Egress"]) == 1
        assert not any(
            "ipBlock" in peer for each in policies for rule in each.get("egress", ()) for peer in rule["to"]
        )

        for rule in rules:
            await firewall.delete_rule(app, rule.id)
        await rig.gateway.refresh(app, CLUSTER_TIMEOUT_S)
        (public,) = (each["spec"] for each in await rig.list(kinds.SERVICE) if is_load_balancer(each))
        assert ("loadBalancerSourceRanges" in public, public["externalTrafficPolicy"]) == (False, "Cluster")
        assert len(await rig.list(kinds.NETWORK_POLICY)) == len(policies) - 1

        async def list_blocked(app: str) -> set[str]:
            namespace = rig.harness.provider.cluster.names.namespace(app)
            found = await rig.harness.provider.cluster.client.list(kinds.NETWORK_POLICY, namespace)
            own = (each["spec"] for each in found if each["metadata"]["labels"]["iarnet.app"] == app)
            peers = (peer for each in own for rule in each.get("egress", ()) for peer in rule.get("to", ()))
            return {cidr for peer in peers for cidr in peer.get("ipBlock", {}).get("except", ())}

        metadata, private = {"169.254.0.0/16", "fd00:ec2::/32"}, {"10.0.0.0/8"}
        assert await list_blocked(app) & (metadata | private) == metadata
        preview, _ = await rig.store.environments.save_preview("billing", PreviewSource(branch="new"), "")
        await rig.gateway.serve(preview.app, id, [Service(app=preview.app, component="web", port=8080, **location)])
        assert await list_blocked(preview.app) >= metadata | private
        await rig.gateway.serve(preview.app, id, [])
        await rig.harness.provider.release(preview.app, 1)


async def test_a_load_balancer_without_an_address_is_refused(kube: KubernetesCluster, tmp_path: Path) -> None:
    async with open_rig(kube, tmp_path, service_type="LoadBalancer", timeout_s=0.1) as rig:
        with pytest.raises(GatewayRefused, match="got no address"):
            await rig.serve({"component": "web", "host_port": 80})
        assert await rig.list(kinds.SERVICE) == []


async def test_a_domain_gets_an_ingress_unless_it_needs_a_proxy(rig: Rig) -> None:
    app = rig.harness.app
    await rig.serve({"component": "web"})
    await rig.store.domains.put(Domain(host="*.shop.example", app=app, component="web", certificate="none"))
    await rig.store.domains.put(Domain(host="acme.example", app=app, component="web", certificate="acme"))
    with pytest.raises(GatewayRefused, match="ACME"):
        await rig.gateway.refresh(app)
    await rig.gateway.refresh(app)
    assert (await rig.gateway.domain_errors()).keys() == {"acme.example"}
    ((rule,),) = (each["spec"]["rules"] for each in await rig.list(kinds.INGRESS))
    assert rule["host"] == "*.shop.example"
    assert rule["http"]["paths"][0]["backend"] == {"service": {"name": "web", "port": {"number": 8080}}}
    assert len(await rig.list(kinds.NETWORK_POLICY)) == 2
    await rig.store.domains.delete("*.shop.example")
    await rig.gateway.refresh(app)
    assert await rig.list(kinds.INGRESS) == []


async def test_a_service_keeps_its_address_when_its_backend_changes(rig: Rig) -> None:
    (stored,) = await rig.serve({"component": "db"})

    async def select_backends(app: str) -> dict[str, Backend]:
        return {"db": Backend({"role": "proxy"}, {stored.name: 15000})}

    rig.gateway.select_backends = select_backends
    await rig.gateway.apply(rig.harness.app)
    (spec,) = (each["spec"] for each in await rig.list(kinds.SERVICE))
    assert (spec["clusterIP"], spec["selector"]) == (stored.address, {"role": "proxy"})
    assert spec["ports"][0]["targetPort"] == 15000


async def test_waiting_callers_share_a_pass_that_begins_after_their_calls(rig: Rig) -> None:
    (stored,) = await rig.serve({"component": "db"})
    app, selector, has_read, may_continue = rig.harness.app, {"role": "old"}, asyncio.Event(), asyncio.Event()
    read: list[str] = []

    async def select_backends(app: str) -> dict[str, Backend]:
        backend = Backend(dict(selector), {stored.name: 15000})
        read.append(selector["role"])
        has_read.set()
        await may_continue.wait()
        return {"db": backend}

    rig.gateway.select_backends = select_backends
    first = asyncio.create_task(rig.gateway.apply(app))
    await has_read.wait()
    selector["role"] = "new"
    waiting = [asyncio.create_task(rig.gateway.apply(app)) for _ in range(20)]
    may_continue.set()
    await asyncio.gather(first, *waiting)
    assert read == ["old", "new"]
    assert [each["spec"]["selector"] for each in await rig.list(kinds.SERVICE)] == [{"role": "new"}]


async def test_the_statements_of_a_pass_do_not_grow_with_the_replicas(rig: Rig) -> None:
    app, statements, counts = rig.harness.app, [], []

    def record(statement: str, **_: Any) -> None:
        statements.append(statement)

    await rig.serve({"component": "web"})
    for replicas in (range(2), range(2, 20)):
        for replica in replicas:
            intent = build_spec(app=app, name=f"iarnet-{app}-web-r1-{replica}", replica=replica, ports=())
            await rig.store.instances.record_intent(intent, rig.harness.provider.info.id)
        statements.clear()
        event.listen(Engine, "before_cursor_execute", record, named=True)
        try:
            await rig.gateway.apply(app)
        finally:
            event.remove(Engine, "before_cursor_execute", record)
        counts.append(len(statements))
    assert 0 < counts[1] <= counts[0]


async def test_a_broken_gateway_pod_is_reported_with_the_reason(rig: Rig) -> None:
    app, id = rig.harness.app, rig.harness.provider.info.id

    async def ensure_image(_: str) -> PodImage:
        return PodImage(f"{rig.harness.kube.registry}/missing:1")

    async def load_tunnels() -> NoReturn:
        raise AssertionError("a status query must not load the tunnels")

    pods, mesh = ClusterGatewayPods(rig.harness.cluster, ensure_image), GatewayMesh(rig.store, "local", dict)
    gateway = ClusterGateway(
        rig.gateway,
        rig.store.traffic,
        id,
        mesh,
        has_pod=pods.exists,
        find_pod_problem=pods.find_problem,
        load_tunnels=load_tunnels,
    )
    (service,) = await rig.serve({"component": "web"})
    assert await gateway.service_bind_errors(app) == {}

    participants = (Participant(provider_id=each, gateway=TunnelGateway(key_hash="0" * 64)) for each in (id, "local"))
    await rig.store.traffic.set_mesh(app, AppMesh(tunnels=AppTunnels(id=app, participants=tuple(participants))))
    assert "Deployment is missing" in (await gateway.service_bind_errors())[service.name]
    await pods.write_files(app, {"file": b""})
    with pytest.raises(ProviderRefused):
        await pods.start(app, ["envoy"])
    problem = (await gateway.service_bind_errors(app))[service.name]
    assert "ErrImagePull" in problem or "ImagePullBackOff" in problem
