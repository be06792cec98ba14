"""The addresses of published ports, and the reasons why some don't work from this node."""

import socket
from typing import Any

from iarnet.models.component import Component, EnvVar, Port
from iarnet.models.provider import ProviderInfo
from iarnet.planning.public_urls import rewrite_public_urls
from iarnet.traffic.published_ports import PublishedPort, PublishedPortChecker


def publish(port: int, host_ip: str | None = None, **provider: Any) -> PublishedPort:
    defaults = {"type": "peer", "origin": "discovered", "host": "127.0.0.1", "node_id": "n", "labels": {"a": "b"}}
    info = ProviderInfo(id="far", name="far", **defaults | provider)
    return PublishedPort("web", info, "http", host_ip or info.host, host_ip, port)


async def test_only_ports_that_do_not_work_from_here_are_explained() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listening, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        works, refused = (publish(each.getsockname()[1]) for each in (listening, closed))
        local = publish(1, type="docker", origin="internal", node_id="")
        loopback = publish(2, "127.0.0.1", host="rack-2")
        problems = await PublishedPortChecker().explain_unreachable("shop", [works, refused, local, loopback])
    assert problems.keys() == {refused, loopback}
    assert f"cannot reach {refused.url}; far may be behind NAT" in problems[refused]
    assert "works only on far" in problems[loopback]


def test_public_url_names_the_providers_host() -> None:
    env = (EnvVar(name="APP_URL", value="http://localhost:8080/app"),)
    web = Component(name="web", kind="web", image="web", ports=(Port(port=8080),), env=env)
    assert rewrite_public_urls(web, {8080: 20000}, {}, "rack-2")[0].value == "http://rack-2:20000/app"
