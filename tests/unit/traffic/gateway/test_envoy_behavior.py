"""Behavior of a real Envoy that is configured with the built xDS resources."""

import asyncio
import socket
from collections import Counter
from ipaddress import ip_address

import grpc
import httpx
import pytest

from iarnet.models.traffic import Endpoint, Route, RouteBackend, Service
from iarnet.traffic.gateway.envoy.config.resources import XdsResources, build_xds_resources
from tests.unit.traffic.gateway.backends import Backends, HttpBackend, echo, endpoint, free_port, service
from tests.unit.traffic.gateway.file_envoy import FileEnvoy

WAIT_S = 20
"""Timeout for anything that a test waits for."""


def build(*inputs: Service | Endpoint | Route) -> XdsResources:
    return build_xds_resources(
        [x for x in inputs if isinstance(x, Service)],
        [x for x in inputs if isinstance(x, Endpoint)],
        [x for x in inputs if isinstance(x, Route)],
        publish_address="127.0.0.2",
    )


def route(*to: RouteBackend, **extra: object) -> Route:
    return Route(**{"id": "r", "app": "shop", "component": "api", "to": to, **extra})


def client(port: int) -> httpx.AsyncClient:
    return httpx.AsyncClient(base_url=f"http://127.0.0.1:{port}", timeout=WAIT_S)


async def count_responses(port: int, count: int, path: str = "/", **extra: object) -> Counter[str]:
    async with client(port) as http:
        results = [await http.get(path, **extra) for _ in range(count)]
    assert {r.status_code for r in results} == {200}
    return Counter(r.text for r in results)


async def exchange(address: str, port: int, sent: bytes, local: str | None = None) -> bytes:
    """Send bytes and return the first chunk of the reply, or b"" if the connection is closed."""
    async with asyncio.timeout(WAIT_S):
        reader, writer = await asyncio.open_connection(address, port, local_addr=(local, 0) if local else None)
        try:
            writer.write(sent)
            return await reader.read(65536)
        except ConnectionResetError:
            return b""
        finally:
            writer.close()


async def test_every_kind_of_resource_is_accepted(envoy: FileEnvoy) -> None:
    ports = [free_port() for _ in range(6)]
    await envoy.start(
        build(
            service("api", ports[0], host_port=ports[4]),
            service("web", ports[0], "websocket", address="127.0.0.3"),
            service("rpc", ports[1], "grpc"),
            service("db", ports[2], "tcp", host_port=ports[5]),
            service("dns", ports[3], "udp", host_port=ports[5]),
            *(endpoint("api", f"127.0.1.{n}", state=s) for n, s in enumerate(("suspended", "draining", "held"))),
            *(endpoint(c, weight=10_000) for c in ("db", "dns", "rpc")),
            route(
                RouteBackend(component="web"),
                RouteBackend(component="api", revision=2, weight=0),
                hosts=("shop.example", "*.shop.example"),
                path="/a%20b/",
                headers={"X-Canary": "a.b (c)"},
                cookies={"who": "[me] & \\you"},
                mirror="web",
                timeout_s=0.5,
                retries=0,
            ),
        )
    )


async def test_request_is_forwarded_unchanged(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    web = await backends.web("127.0.1.1", port)
    await envoy.start(build(service(port=port), endpoint()))
    sent = {
        "host": "api",
        "x-request-id": "mine",
        "traceparent": "00-1-2-01",
        "x-forwarded-for": "203.0.113.9",
        "x-forwarded-proto": "https",
        "content-length": "4",
    }
    first = "POST /a//b/%2e%2E/../c%2Fd?q=1 HTTP/1.1"
    head = "\r\n".join([first, *(f"{name}: {value}" for name, value in sent.items())])
    reply = await exchange("127.0.0.1", port, head.encode() + b"\r\n\r\nbody")
    arrived, headers, body = web.requests[0]
    assert (arrived, body) == (first, b"body")
    assert {name: headers[name] for name in sent} == sent
    assert not [name for name in headers if name.startswith("x-envoy")]
    assert b"server: mine" in reply
    assert b"envoy" not in reply
    assert await count_responses(port, 1) == {"127.0.1.1": 1}
    assert web.requests[1][1]["x-request-id"]


async def test_published_port_appends_client_address(envoy: FileEnvoy, backends: Backends) -> None:
    port, published = free_port(), free_port()
    web = await backends.web("127.0.1.1", port)
    await envoy.start(build(service(port=port, host_port=published), endpoint()))
    async with httpx.AsyncClient(base_url=f"http://127.0.0.2:{published}") as http:
        sent = {"x-forwarded-for": "203.0.113.9", "x-forwarded-proto": "https", "x-request-id": "mine"}
        await http.get("/", headers={**sent, "x-envoy-retry-on": "5xx"})
    headers = web.requests[0][1]
    forwarded, added = headers["x-forwarded-for"].split(",")
    assert forwarded == "203.0.113.9"
    assert ip_address(added)  # Envoy uses the machine's own address for a loopback client
    assert headers["x-forwarded-proto"] == "http"
    assert headers["x-request-id"] == "mine"
    assert "x-envoy-retry-on" not in headers


async def test_http_1_0_needs_no_host(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    web = await backends.web("127.0.1.1", port)
    await envoy.start(build(service(port=port), endpoint()))
    assert b"200 OK" in await exchange("127.0.0.1", port, b"GET / HTTP/1.0\r\n\r\n")
    assert web.requests[0][1]["host"] == "api"


async def test_rejects_oversized_headers(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    web = await backends.web("127.0.1.1", port)
    await envoy.start(build(service(port=port), endpoint()))
    async with client(port) as http:
        assert (await http.get("/", headers={"x": "y" * 30_000})).status_code == 200
        assert (await http.get("/", headers={"x": "y" * 70_000})).status_code == 431
    assert len(web.requests) == 1


async def test_a_websocket_stays_open(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    await backends.web("127.0.1.1", port)
    await envoy.start(build(service(port=port, protocol="websocket"), endpoint()))
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    async with asyncio.timeout(WAIT_S):
        writer.write(b"GET / HTTP/1.1\r\nhost: api\r\nupgrade: websocket\r\nconnection: upgrade\r\n\r\n")
        assert b"101" in await reader.readuntil(b"\r\n\r\n")
        writer.write(b"ping")
        assert await reader.readexactly(4) == b"ping"
    writer.close()


@pytest.mark.parametrize("protocol", ["grpc", "http"])
async def test_proxies_grpc(envoy: FileEnvoy, backends: Backends, protocol: str) -> None:
    """gRPC also works on a port that is declared as plain HTTP."""
    port = free_port()

    async def reply(request: bytes, context: object) -> bytes:
        return b"re: " + request

    server = grpc.aio.server()
    handler = grpc.unary_unary_rpc_method_handler(reply)
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("shop.Api", {"Ask": handler}),))
    server.add_insecure_port(f"127.0.1.1:{port}")
    await server.start()
    await envoy.start(build(service(port=port, protocol=protocol), endpoint()))
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
        assert await channel.unary_unary("/shop.Api/Ask")(b"hello", timeout=WAIT_S) == b"re: hello"
    await server.stop(None)


async def test_http_port_proxies_other_protocols(envoy: FileEnvoy, backends: Backends) -> None:
    quiet, greeting = free_port(), free_port()

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"220 ready\r\n")
        await echo(reader, writer)

    await backends.tcp("127.0.1.1", quiet, echo)
    await backends.tcp("127.0.1.1", greeting, greet)
    await envoy.start(build(service(port=quiet), service("mail", greeting), endpoint(), endpoint("mail")))
    assert await exchange("127.0.0.1", quiet, b"\x00\x01 not HTTP") == b"\x00\x01 not HTTP"
    assert await exchange("127.0.0.1", greeting, b"") == b"220 ready\r\n"


async def test_address_selects_the_component_whatever_the_host_header(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    await backends.web("127.0.1.1", port, "api")
    await backends.web("127.0.1.2", port, "web")
    await envoy.start(
        build(
            *(service("api", port), service("web", port, address="127.0.0.3")),
            *(endpoint("api", "127.0.1.1"), endpoint("web", "127.0.1.2")),
        )
    )
    for host in ("api", "web", "other"):
        assert await count_responses(port, 1, headers={"host": host}) == {"api": 1}


async def test_routes_match_path_header_cookie_and_host(envoy: FileEnvoy, backends: Backends) -> None:
    port, other = free_port(), free_port()
    await backends.web("127.0.1.1", port, "r1")
    await backends.web("127.0.1.2", port, "r2")
    web_backend = await backends.web("127.0.1.3", other, "web")
    await envoy.start(
        build(
            service(port=port),
            service("web", other),
            endpoint("api", "127.0.1.1"),
            endpoint("api", "127.0.1.2", revision=2, state="active"),
            endpoint("web", "127.0.1.3"),
            route(RouteBackend(component="web"), id="path", path="/static/"),
            route(RouteBackend(component="api", revision=2), id="header", headers={"X-Canary": "yes"}),
            route(RouteBackend(component="api", revision=2), id="cookie", cookies={"canary": "a+b"}),
            route(RouteBackend(component="web"), id="host", hosts=("web.example", "*.web.example")),
            route(
                *(RouteBackend(component="api", revision=r, weight=w) for r, w in ((1, 3), (2, 0))),
                id="weights",
                path="/only-1",
                mirror="web",
            ),
        )
    )
    web, second = {"web": 5}, {"r2": 5}
    assert await count_responses(port, 5, "/static") == web
    assert await count_responses(port, 5, "/static/x?y") == web
    assert set(await count_responses(port, 40, "/staticx")) == {"r1", "r2"}
    assert await count_responses(port, 5, headers={"x-canary": "yes"}) == second
    assert set(await count_responses(port, 40, headers={"x-canary": "no"})) == {"r1", "r2"}
    for cookie in ("canary=a+b", "a=1; canary=a+b; z=2", "a=1;canary=a+b"):
        assert await count_responses(port, 5, headers={"cookie": cookie}) == second
    for cookie in ("xcanary=a+b", "canary=a+bc", "canary=aab"):
        assert set(await count_responses(port, 40, headers={"cookie": cookie})) == {"r1", "r2"}
    for host in ("web.example", "A.B.Web.example:99"):
        assert await count_responses(port, 5, headers={"host": host}) == web
    assert set(await count_responses(port, 40, headers={"host": "xweb.example"})) == {"r1", "r2"}
    web_backend.requests.clear()
    assert await count_responses(port, 5, "/only-1", headers={"host": "api"}) == {"r1": 5}

    async def mirrored() -> bool:
        return len(web_backend.requests) == 5

    await envoy.until(mirrored)
    assert {headers["host"] for _, headers, _ in web_backend.requests} == {"api"}


async def test_route_timeout_returns_504(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    received = asyncio.Event()

    async def never_respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        received.set()
        await reader.read()

    await backends.tcp("127.0.1.1", port, never_respond)
    await envoy.start(build(service(port=port), endpoint(), route(RouteBackend(component="api"), timeout_s=0.2)))
    async with client(port) as http:
        assert (await http.get("/")).status_code == 504
    assert received.is_set()


async def test_only_active_endpoints_get_requests_by_their_weight(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    for n, name in enumerate(("heavy", "light", "suspended", "draining", "held")):
        await backends.web(f"127.0.1.{n}", port, name)
    states = {2: "suspended", 3: "draining", 4: "held"}
    await envoy.start(
        build(
            service(port=port),
            endpoint(address="127.0.1.0", weight=900),
            endpoint(address="127.0.1.1", weight=100),
            *(endpoint(address=f"127.0.1.{n}", state=state) for n, state in states.items()),
        )
    )
    results = await count_responses(port, 200)
    assert set(results) == {"heavy", "light"}
    assert results["heavy"] > 4 * results["light"]


async def test_retries_refused_connections(envoy: FileEnvoy, backends: Backends) -> None:
    port, tcp = free_port(), free_port()
    await backends.web("127.0.1.1", port, "there")
    await backends.tcp("127.0.1.1", tcp, echo)
    addresses = ("127.0.1.1", "127.0.1.2", "127.0.1.3")
    await envoy.start(
        build(
            *(service(port=port), service("db", tcp, "tcp")),
            *(endpoint(c, a) for c in ("api", "db") for a in addresses),
        )
    )
    assert await count_responses(port, 100) == {"there": 100}
    for _ in range(20):
        assert await exchange("127.0.0.1", tcp, b"x") == b"x"


async def test_never_retries_request_that_may_have_arrived(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    heads: list[bytes] = []

    async def hang_up(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        heads.append(await reader.readuntil(b"\r\n\r\n"))

    for n in (1, 2):
        await backends.tcp(f"127.0.1.{n}", port, hang_up)
    await envoy.start(build(service(port=port), endpoint(), endpoint(address="127.0.1.2")))
    async with client(port) as http:
        assert (await http.get("/")).status_code == 503
    assert len(heads) == 1


async def test_requests_wait_while_an_endpoint_is_held(envoy: FileEnvoy, backends: Backends) -> None:
    """Each request reaches the replacement exactly once, even if another server took over the old address."""
    port, tcp = free_port(), free_port()
    outsider = await backends.web("127.0.1.1", port, "foreign")
    served = (service(port=port), service("db", tcp, "tcp"))
    await envoy.start(build(*served, *(endpoint(c, state="held") for c in ("api", "db"))))
    async with client(port) as http:
        waiting = [asyncio.create_task(http.post("/", content=f"{n}")) for n in range(20)]
        raw = [asyncio.create_task(exchange("127.0.0.1", tcp, b"x")) for _ in range(20)]

        async def tried_often() -> bool:
            # Long enough for outlier detection to evaluate every placeholder.
            counts = [await envoy.stat(f"cluster.{s.name}.upstream_cx_connect_fail") for s in served]
            return min(counts) >= 400

        await envoy.until(tried_often)
        assert not [task for task in (*waiting, *raw) if task.done()]
        web = await backends.web("127.0.1.2", port, "new")
        await backends.tcp("127.0.1.2", tcp, echo)
        envoy.put(build(*served, *(endpoint(c, "127.0.1.2") for c in ("api", "db"))))
        results = await asyncio.gather(*waiting)
        assert await asyncio.gather(*raw) == [b"x"] * 20
    assert [(r.status_code, r.text) for r in results] == [(200, "new")] * 20
    assert sorted(int(body) for _, _, body in web.requests) == list(range(20))
    assert outsider.requests == []


async def test_route_without_retries_fails_immediately(envoy: FileEnvoy) -> None:
    port = free_port()
    inputs = (service(port=port), endpoint(state="held"), route(RouteBackend(component="api"), retries=0))
    await envoy.start(build(*inputs))
    async with client(port) as http:
        assert (await http.get("/")).status_code == 503
    assert await envoy.stat(f"cluster.{inputs[0].name}.upstream_cx_connect_fail") == 1


async def test_held_endpoint_finishes_in_flight_request(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    received, reply = asyncio.Event(), asyncio.Event()

    async def slow(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        received.set()
        await reply.wait()
        writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\nold")
        await writer.drain()

    await backends.tcp("127.0.1.1", port, slow)
    await envoy.start(build(service(port=port), endpoint()))
    async with client(port) as http:
        old = asyncio.create_task(http.get("/"))
        async with asyncio.timeout(WAIT_S):
            await received.wait()
        envoy.put(build(service(port=port), endpoint(state="held")))

        async def is_applied() -> bool:
            return await envoy.stat(f"cluster.{service(port=port).name}.membership_total") == 3

        await envoy.until(is_applied)
        new = asyncio.create_task(http.get("/"))
        reply.set()
        assert (await old).text == "old"
        await backends.web("127.0.1.2", port, "new")
        envoy.put(build(service(port=port), endpoint(address="127.0.1.2")))
        assert (await new).text == "new"


async def test_internal_port_rejects_other_subnets(envoy: FileEnvoy, backends: Backends) -> None:
    port, tcp, udp, published = free_port(), free_port(), free_port(socket.SOCK_DGRAM), free_port()
    await backends.web("127.0.1.1", port)
    await backends.tcp("127.0.1.1", tcp, echo)
    await backends.udp("127.0.1.1", udp)
    subnet = {"subnet": "127.9.0.0/16"}
    await envoy.start(
        build(
            service(port=port, host_port=published, **subnet),
            service("db", tcp, "tcp", **subnet),
            service("dns", udp, "udp", **subnet),
            *(endpoint(c) for c in ("api", "db", "dns")),
        )
    )
    get = b"GET / HTTP/1.1\r\nhost: api\r\n\r\n"
    for at, sent in ((port, get), (tcp, b"x"), (port, b"\x00 not HTTP")):
        assert await exchange("127.0.0.1", at, sent, local="127.8.0.1") == b""
    assert b"200 OK" in await exchange("127.0.0.1", port, get, local="127.9.0.1")
    assert b"200 OK" in await exchange("127.0.0.2", published, get, local="127.8.0.1")
    assert await exchange("127.0.0.1", tcp, b"x", local="127.9.0.1") == b"x"
    # Datagrams are handled in order, so a reply to the outsider would have arrived first.
    insider = _udp_client("127.9.0.1", udp)
    outsider = _udp_client("127.8.0.1", udp)
    outsider.send(b"x")
    insider.send(b"y" * 20_000)
    loop = asyncio.get_running_loop()
    async with asyncio.timeout(WAIT_S):
        assert await loop.sock_recv(insider, 65536) == b"y" * 20_000
    with pytest.raises(BlockingIOError):
        outsider.recv(1)
    assert await envoy.stat(f"cluster.shop/dns/{udp}/udp.udp.sess_tx_datagrams") == 1
    outsider.close()
    insider.close()


def _udp_client(local: str, port: int) -> socket.socket:
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.setblocking(False)
    s.bind((local, 0))
    s.connect(("127.0.0.1", port))
    return s


async def test_a_first_route_breaks_no_connection(envoy: FileEnvoy, backends: Backends) -> None:
    port, other = free_port(), free_port()
    await backends.web("127.0.1.1", port, "api")
    await backends.web("127.0.1.1", other, "web")
    inputs = (service(port=port), service("web", other), endpoint(), endpoint("web"))
    await envoy.start(build(*inputs))
    reader, writer = await asyncio.open_connection("127.0.0.1", port)

    async def request() -> bytes:
        writer.write(b"GET / HTTP/1.1\r\nhost: api\r\n\r\n")
        head = await reader.readuntil(b"\r\n\r\n")
        assert b"connection: close" not in head.lower()
        return await reader.readexactly(3)

    async with asyncio.timeout(WAIT_S):
        assert await request() == b"api"
        envoy.put(build(*inputs, route(RouteBackend(component="web"))))

        async def closed() -> bool:
            return await exchange("127.0.0.1", port, b"\x00 not HTTP\r\n\r\n") == b""

        await envoy.until(closed)
        assert await request() == b"web"
    writer.close()


async def test_an_idle_connection_to_an_instance_is_not_kept(envoy: FileEnvoy, backends: Backends) -> None:
    """Otherwise a request could be lost if the server closed the connection just as it arrived."""
    port = free_port()
    closed = asyncio.Event()

    async def once(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            await HttpBackend("api")(reader, writer)
        finally:
            closed.set()

    await backends.tcp("127.0.1.1", port, once)
    await envoy.start(build(service(port=port), endpoint()))
    async with client(port) as http, asyncio.timeout(WAIT_S):
        await http.get("/")
        await closed.wait()


async def test_port_protocol_can_change_at_runtime(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    web = await backends.web("127.0.1.1", port)
    await envoy.start(build(service(port=port, protocol="tcp"), endpoint()))
    assert await count_responses(port, 1) == {"127.0.1.1": 1}
    assert "x-request-id" not in web.requests[0][1]
    envoy.put(build(service(port=port, protocol="http"), endpoint()))

    async def is_http() -> bool:
        assert await count_responses(port, 1) == {"127.0.1.1": 1}
        return "x-request-id" in web.requests[-1][1]

    await envoy.until(is_http)
    assert envoy.rejected() == []
