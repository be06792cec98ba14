"""Tunnels between a gateway pod in a real cluster and a real Envoy on a test host."""

import asyncio
import secrets
import socket
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, aclosing, suppress
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import ProviderError, ProviderRefused
from iarnet.models.gateway_pod import PodTraffic, assign_listener_ports, select_forwarded_ports
from iarnet.models.traffic import Endpoint, ServedPort, Service
from iarnet.models.tunnels import AppTunnels, Participant
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE, build_gateway_image
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.credentials import TrustedKubeconfig
from iarnet.providers.kubernetes.gateway_pods import ClusterGatewayPods
from iarnet.providers.kubernetes.images import PodImage
from iarnet.traffic.gateway.envoy.process.local import find_envoy_binary
from iarnet.traffic.gateway.tunnels.pods import PodTunnels
from tests.integration.traffic.test_gateway_tunnels import echo, http_server
from tests.support.node.busybox import SERVE
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_links import link_hosts
from tests.support.traffic.gateway_harness import eventually
from tests.support.traffic.role_servers import RoleServer, build_role_ports, read_greeting
from tests.support.traffic.tunnel_sites import INSTANCE_IP, App, Site, open_sites

WITHIN_S = 120.0
WEB = ServedPort(component="web", port=8080)
API = ServedPort(component="api", port=8000)
DB = ServedPort(component="db", port=5000, protocol="tcp")
DNS = ServedPort(component="dns", port=5300, protocol="udp")
PORTS = (WEB, API, DB, DNS)


@dataclass
class Bridge:
    """A namespace in the cluster, and a host with a gateway."""

    kube: KubernetesCluster
    cluster: Cluster
    site: Site
    image: str

    @property
    def namespace(self) -> str:
        return self.cluster.options.namespace

    def create_tunnels(self, image: str = "", *, has_registry: bool = True) -> PodTunnels:
        return PodTunnels("cluster", self.create_pods(image, has_registry=has_registry))

    def create_pods(self, image: str = "", *, has_registry: bool = True) -> ClusterGatewayPods:
        async def ensure_image(_: str) -> PodImage:
            if not has_registry:
                raise ProviderError("The registry is unreachable.")
            return PodImage(image or self.image)

        return ClusterGatewayPods(self.cluster, ensure_image)

    async def kubectl(self, *words: str) -> str:
        return await asyncio.to_thread(self.kube.kubectl, f"--namespace={self.namespace}", *words)

    async def start_web_pod(self, app: str) -> None:
        labels = ",".join(f"{k}={v}" for k, v in self.cluster.names.selector(app, "web", instance="web-0").items())
        await self.kubectl("run", "web", f"--image={IMAGE}", f"--labels={labels}", "--", "sh", "-c", SERVE)
        await self.kubectl("wait", "pod/web", "--for=condition=Ready", f"--timeout={WITHIN_S}s")

    async def find_pod_ip(self, app: str) -> str:
        return (
            await self.kubectl("get", "pods", f"-l=iarnet.gateway,iarnet.app={app}", "-o=jsonpath={..podIP}")
        ).strip()

    async def get(self, ip: str, port: int) -> str:
        """Return the body of a 200 response to a request from the host, else the whole response or the error."""
        try:
            async with asyncio.timeout(3):
                reader, writer = await self.site.connect(port, ip)
                writer.write(b"GET / HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n")
                response = (await reader.read()).decode()
        except OSError as error:
            return repr(error)
        return response.partition("\r\n\r\n")[2] if response.startswith("HTTP/1.1 200") else response

    async def wait_for_body(self, ip: str, port: int, text: str) -> None:
        async def is_answered() -> bool:
            return text in await self.get(ip, port)

        await eventually(is_answered, WITHIN_S)


@pytest.fixture
async def bridge(kube: KubernetesCluster, tmp_path: Path) -> AsyncIterator[Bridge]:
    async with AsyncExitStack() as stack:
        engine = await stack.enter_async_context(aclosing(DockerEngineClient(DockerEngineConnection(engine_url()))))
        name = await build_gateway_image(engine, ImageFetcher(engine), DEFAULT_BASE_IMAGE, Path(find_envoy_binary()))
        image = kube.push_image(name)
        kube.push_image(IMAGE)
        client = KubernetesClient("cluster", TrustedKubeconfig(kube.kubeconfig).load_configuration)
        options = KubernetesOptions(namespace=kube.create_namespace())
        cluster = await stack.enter_async_context(aclosing(Cluster(client, secrets.token_hex(4), options)))
        site = await (await stack.enter_async_context(open_sites(tmp_path))).add("host")
        stack.enter_context(link_hosts(kube, site.host))
        yield Bridge(kube, cluster, site, image)


def build_traffic(app: App) -> PodTraffic:
    location = {"app": app.name, "provider_id": "cluster", "address": "10.0.0.1", "subnet": "10.0.0.1/32"}
    return PodTraffic(
        services=tuple(Service(**dict(port) | location) for port in app.ports),
        endpoints=tuple(e for e in app.endpoints if e.provider_id == "cluster"),
        imported=tuple(e for e in app.endpoints if e.provider_id != "cluster"),
        tunnels=app.tunnels,
    )


async def describe_app(name: str, tunnels: PodTunnels, site: Site) -> App:
    """Describe an app with `web` in the cluster, at an address that no pod has, and the rest on the host."""
    endpoints = [
        Endpoint(
            app=name,
            component=port.component,
            instance=f"{port.component}-0",
            provider_id="cluster" if port is WEB else site.name,
            revision=1,
            address=INSTANCE_IP,
        )
        for port in PORTS
    ]
    participants = (
        Participant(provider_id="cluster", gateway=await tunnels.describe(name)),
        await site.participant(),
    )
    return App(name, PORTS, endpoints, AppTunnels(id=f"origin/{name}", participants=participants))


async def exchange_datagram(site: Site, address: tuple[str, int]) -> bool:
    loop, server, client = (
        asyncio.get_running_loop(),
        site.open_socket(socket.SOCK_DGRAM),
        site.open_socket(socket.SOCK_DGRAM),
    )
    with server, client, suppress(TimeoutError):
        server.bind((INSTANCE_IP, DNS.port))
        async with asyncio.timeout(2):
            await loop.sock_sendto(client, b"question", address)
            data, sender = await loop.sock_recvfrom(server, 100)
            await loop.sock_sendto(server, data.upper(), sender)
            return await loop.sock_recv(client, 100) == b"QUESTION"
    return False


async def test_pod_carries_traffic_both_ways_until_its_participant_is_removed(bridge: Bridge) -> None:
    site, tunnels = bridge.site, bridge.create_tunnels()
    await site.serve(API.port, http_server("api"))
    await site.serve(DB.port, echo)
    await bridge.start_web_pod("shop")
    await bridge.kubectl("label", "namespace", bridge.namespace, "pod-security.kubernetes.io/enforce=restricted")
    app = await describe_app("shop", tunnels, site)
    traffic = build_traffic(app)
    await site.apply(app)
    await tunnels.apply("shop", traffic)
    by_name = assign_listener_ports(traffic.services)
    ip, ports = await bridge.find_pod_ip("shop"), {s.component: by_name[s.name] for s in traffic.services}

    await bridge.wait_for_body("127.0.0.1", WEB.port, "ok")
    await bridge.wait_for_body(ip, ports["api"], "api")
    await eventually(lambda: exchange_datagram(site, (ip, ports["dns"])), WITHIN_S)
    reader, writer = await site.connect(ports["db"], ip)
    assert await asyncio.wait_for(reader.readline(), WITHIN_S) == b"hello\n"
    [load] = await tunnels.list_loads("shop", "db", traffic)
    assert (load.instance, load.healthy, load.requests) == ("db-0", True, 1)

    # A restarted node adopts the pod and its key, even without a registry, and a change closes no connection.
    tunnels = bridge.create_tunnels(has_registry=False)
    assert (await describe_app("shop", tunnels, site)).tunnels == app.tunnels
    await tunnels.apply("shop", traffic.model_copy(update={"imported": traffic.imported[1:]}))
    assert "503" in await bridge.get(ip, ports["api"])
    writer.write(b"still open\n")
    assert await asyncio.wait_for(reader.readline(), WITHIN_S) == b"still open\n"

    # The host keeps its configuration, as a removed member would.
    assert app.tunnels
    own, removed = app.tunnels.participants
    other = removed.model_copy(update={"gateway": removed.gateway.model_copy(update={"key_hash": "1" * 64})})
    replaced = app.tunnels.model_copy(update={"participants": (own, other)})
    await tunnels.apply("shop", traffic.model_copy(update={"tunnels": replaced}))

    async def is_cut_off() -> bool:
        return "cluster" not in await site.tunnels.list_reachable("shop")

    await eventually(is_cut_off, WITHIN_S)
    assert "ok" not in await bridge.get("127.0.0.1", WEB.port)

    await tunnels.apply("shop", PodTraffic())
    assert await bridge.kubectl("get", "deployments,services,secrets,networkpolicies", "-o=name") == ""


async def test_pod_follows_the_primary_on_another_host(bridge: Bridge) -> None:
    site, tunnels, member = bridge.site, bridge.create_tunnels(), RoleServer("m", "primary")
    await site.serve(5432, member.serve_data)
    await site.serve(8008, member.serve_check)
    await bridge.kubectl("label", "namespace", bridge.namespace, "pod-security.kubernetes.io/enforce=restricted")
    endpoint = Endpoint(app="db", component="m", instance="m", provider_id=site.name, revision=1, address=INSTANCE_IP)
    app = replace(
        await describe_app("db", tunnels, site), ports=build_role_ports(["m"], 5432, 5433, 8008), endpoints=[endpoint]
    )
    traffic = build_traffic(app)
    await site.apply(app)
    await tunnels.apply("db", traffic)
    ip, ports = await bridge.find_pod_ip("db"), select_forwarded_ports(traffic, ())
    write, read = [await site.connect(ports[service.name], ip) for service in traffic.services]
    assert [await read_greeting(each, WITHIN_S) for each in (write, read)] == ["m primary"] * 2

    member.role = "replica"
    assert await read_greeting(write) == ""
    waiting = await site.connect(ports[traffic.services[0].name], ip)
    assert await read_greeting(await site.connect(ports[traffic.services[1].name], ip)) == "m replica"
    member.role = "primary"
    assert await read_greeting(waiting) == "m primary"


async def test_participant_of_one_app_cannot_reach_another_through_its_pod(bridge: Bridge) -> None:
    site, tunnels = bridge.site, bridge.create_tunnels()
    await bridge.start_web_pod("shop")
    shop = await describe_app("shop", tunnels, site)
    await tunnels.apply("shop", build_traffic(shop))
    await site.apply(shop)
    await bridge.wait_for_body("127.0.0.1", WEB.port, "ok")
    assert await bridge.create_pods().find_problem("shop") == ""

    assert shop.tunnels
    await site.apply(App("shop", (), (), None))
    endpoints = [endpoint.model_copy(update={"app": "blog"}) for endpoint in shop.endpoints]
    port = ServedPort(component="web", port=WEB.port)
    await site.apply(App("blog", [port], endpoints, shop.tunnels.model_copy(update={"id": "origin/blog"})))
    assert await site.tunnels.list_reachable("blog") == {}
    assert "ok" not in await bridge.get("127.0.0.1", WEB.port)


async def test_missing_image_is_reported_with_the_reason_and_leaves_nothing(bridge: Bridge) -> None:
    tunnels = bridge.create_tunnels(f"{bridge.kube.registry}/missing:1")
    with pytest.raises(ProviderRefused, match=r"gateway pod .* (ErrImagePull|ImagePullBackOff).*missing"):
        await tunnels.describe("shop")
    await tunnels.apply("shop", PodTraffic())
    assert await bridge.kubectl("get", "deployments,services,secrets,networkpolicies", "-o=name") == ""
