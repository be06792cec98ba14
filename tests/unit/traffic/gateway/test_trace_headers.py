"""Tracing headers pass through a real Envoy unchanged."""

import httpx

from iarnet.traffic.gateway.envoy.config.resources import build_xds_resources
from tests.unit.traffic.gateway.backends import Backends, endpoint, free_port, service
from tests.unit.traffic.gateway.file_envoy import FileEnvoy

TRACE = {
    "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
    "tracestate": "rojo=00f067aa0ba902b7,congo=t61rcWkgMzE",
    "b3": "80f198ee56343ba864fe8b2a57d3eff7-e457b5a2e4d86bd1-1-05e3ac9a4f6e3b90",
    "x-b3-traceid": "80f198ee56343ba864fe8b2a57d3eff7",
    "x-b3-sampled": "0",
    "x-request-id": "7b8ad6e8-0c3f-9ab0-8a68-5b3c7b9a1f00",
    "x-correlation-id": "mine, not a UUID",
}
"""The 15th character of the request ID is one that Envoy would treat as its own tracing decision."""


async def test_trace_headers_are_unchanged_on_internal_and_published_ports(
    envoy: FileEnvoy, backends: Backends
) -> None:
    port, published = free_port(), free_port()
    web = await backends.web("127.0.1.1", port)
    await envoy.start(
        build_xds_resources([service(port=port, host_port=published)], [endpoint()], [], publish_address="127.0.0.2")
    )
    async with httpx.AsyncClient() as http:
        for url in (f"http://127.0.0.1:{port}", f"http://127.0.0.2:{published}"):
            assert (await http.get(url, headers=TRACE)).status_code == 200
    assert len(web.requests) == 2
    for _, headers, _ in web.requests:
        assert {name: headers[name] for name in TRACE} == TRACE


async def test_generates_only_a_missing_request_id(envoy: FileEnvoy, backends: Backends) -> None:
    port = free_port()
    web = await backends.web("127.0.1.1", port)
    await envoy.start(build_xds_resources([service(port=port)], [endpoint()], [], publish_address="127.0.0.2"))
    async with httpx.AsyncClient() as http:
        for _ in range(2):
            await http.get(f"http://127.0.0.1:{port}")
    ids = [headers["x-request-id"] for _, headers, _ in web.requests]
    assert len(set(ids)) == 2
    assert not {name for _, headers, _ in web.requests for name in headers} & (TRACE.keys() - {"x-request-id"})
