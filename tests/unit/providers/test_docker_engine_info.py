"""Detection of an engine's capabilities, tested against a fake Engine API server."""

import os
import platform
import shutil
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import uvicorn
from fastapi import FastAPI
from fastapi.responses import JSONResponse

from iarnet.models.component import EnvVar
from iarnet.models.provider import ProviderCapabilities, ProviderRegistration
from iarnet.providers.docker.factory import DockerOptions
from iarnet.providers.docker.gateway_container import GatewayImage
from iarnet.providers.registry import ProviderRegistry
from tests.conftest import skip_missing

LOCAL_ADDRESS = "127.0.0.1"
FOREIGN_ADDRESS = "203.0.113.1"


class NoSecrets:
    async def get(self, name: str) -> str:
        raise AssertionError(f"unexpected read of secret {name}")

    async def resolve(self, env: EnvVar) -> str | None:
        return env.value


@pytest.fixture
def responses() -> dict[str, Any]:
    """The API responses of a local engine."""
    return {
        "version": {"ApiVersion": "1.45", "Version": "27.0"},
        "info": {
            "Architecture": "x86_64",
            "KernelVersion": platform.release(),
            "SecurityOptions": ["name=seccomp,profile=builtin"],
        },
        "bridge": {
            "IPAM": {"Config": [{"Subnet": "fd00::/64"}, {"Subnet": "127.0.0.0/8", "Gateway": LOCAL_ADDRESS}]}
        },
    }


@pytest.fixture
def url(responses: dict[str, Any], tmp_path: Path) -> Iterator[str]:
    api = FastAPI()

    @api.get("/{version}/networks/{name}")
    def network(name: str) -> Any:
        return responses.get(name) or JSONResponse({"message": f"network {name} not found"}, 404)

    @api.get("/{version}/images/{name}/json")
    def image(name: str) -> Any:
        known = name in ("debian", "envoy")
        return {"Id": name} if known else JSONResponse({"message": f"No such image: {name}"}, 404)

    api.get("/version")(lambda: responses["version"])
    api.get("/{version}/containers/json")(lambda: JSONResponse([]))
    api.get("/{version}/_ping")(lambda: "OK")
    api.get("/{version}/{resource}")(lambda resource: responses[resource])
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(str(tmp_path / "docker.sock"))
    listener.listen()
    server = uvicorn.Server(uvicorn.Config(api, log_config=None, lifespan="off"))
    thread = threading.Thread(target=server.run, kwargs={"sockets": [listener]})
    thread.start()
    yield f"unix://{tmp_path}/docker.sock"
    server.should_exit = True
    thread.join(10)


@pytest.mark.parametrize(
    ("resource", "overrides"),
    [
        pytest.param("info", {"KernelVersion": "6.6.0-linuxkit"}, id="in a virtual machine"),
        pytest.param("info", {"SecurityOptions": ["name=seccomp,profile=builtin", "name=rootless"]}, id="rootless"),
        pytest.param(
            "bridge", {"IPAM": {"Config": [{"Gateway": FOREIGN_ADDRESS}]}}, id="in another network namespace"
        ),
        pytest.param("bridge", {"IPAM": {"Config": None}}, id="without addresses"),
    ],
)
async def test_no_gateway_for_engine_with_other_interfaces(
    url: str, responses: dict[str, Any], resource: str, overrides: dict[str, Any]
) -> None:
    responses[resource] |= overrides
    assert not (await _local_capabilities(url, gateway=True)).gateway


async def test_no_gateway_for_engine_without_bridge(url: str, responses: dict[str, Any]) -> None:
    del responses["bridge"]
    assert not (await _local_capabilities(url, gateway=True)).gateway


async def test_local_gateway_serves_engine_on_host_network(url: str) -> None:
    assert (await _local_capabilities(url, gateway=True)).gateway
    assert not (await _local_capabilities(url, gateway=False)).gateway


async def test_bridge_without_gateway_address_uses_first_address(url: str, responses: dict[str, Any]) -> None:
    responses["bridge"] = {"IPAM": {"Config": [{"Subnet": "127.0.0.0/8"}]}}
    assert (await _local_capabilities(url, gateway=True)).gateway


@pytest.mark.parametrize(
    ("overrides", "supported"),
    [
        pytest.param({}, True, id="on Linux"),
        pytest.param({"SecurityOptions": ["name=rootless"]}, False, id="rootless"),
        pytest.param({"OperatingSystem": "Docker Desktop"}, False, id="in a virtual machine"),
        pytest.param({"OSType": "windows"}, False, id="on Windows"),
        pytest.param({"Architecture": "s390x"}, False, id="on another architecture"),
    ],
)
async def test_remote_gateway_requires_supported_host(
    url: str, responses: dict[str, Any], overrides: dict[str, Any], supported: bool
) -> None:
    responses["info"] |= {"OSType": "linux", "Architecture": platform.machine()} | overrides
    assert (await _remote_capabilities(url)).gateway == supported


async def test_image_with_envoy_allows_other_architecture(url: str, responses: dict[str, Any]) -> None:
    responses["info"] |= {"OSType": "linux", "Architecture": "s390x"}
    assert (await _remote_capabilities(url, GatewayImage("envoy", has_envoy=True))).gateway


async def test_no_remote_gateway_if_image_is_missing_or_disabled(url: str) -> None:
    assert not (await _remote_capabilities(url, GatewayImage("missing"))).gateway
    assert not (await _remote_capabilities(url, None)).gateway
    assert not (await _remote_capabilities(url, GatewayImage("debian"), gateway="false")).gateway
    assert not (await _remote_capabilities(url, GatewayImage("debian", retired=True))).gateway


async def _remote_capabilities(
    url: str, base: GatewayImage | None = GatewayImage("debian"), **config: str
) -> ProviderCapabilities:
    registry = ProviderRegistry(
        node="node", owner="node-1", secrets=NoSecrets(), docker=DockerOptions(gateway_image=base)
    )
    registration = ProviderRegistration(id="far", name="Far", type="docker", url=url, config=config)
    provider = await registry.register(registration)
    assert (await provider.check_health()).reachable
    await registry.aclose()
    return provider.info.capabilities


async def _local_capabilities(url: str, *, gateway: bool) -> ProviderCapabilities:
    registry = ProviderRegistry(
        node="node", owner="node-1", secrets=NoSecrets(), docker=DockerOptions(gateway=gateway)
    )
    provider = await registry.discover_local_docker([url])
    assert provider is not None
    await registry.aclose()
    return provider.info.capabilities


_BIND_SCRIPT = """
import socket, subprocess, sys
from iarnet.providers.docker.engine_info import lowest_bindable_port
child = "import socket; socket.socket().bind(('127.0.0.1', {}))"
for port in (lowest_bindable_port() - 1, lowest_bindable_port()):
    ended = subprocess.run([sys.executable, "-c", child.format(port)], stderr=subprocess.DEVNULL)
    print(port, ended.returncode == 0)
"""
"""Prints whether a child process can bind the reported lowest port and the port below it."""


def _capability_flags(*capabilities: str) -> tuple[str, str]:
    flags = ",".join(f"+{capability}" for capability in capabilities)
    return f"--inh-caps={flags}", f"--ambient-caps={flags}"


_NOBODY = ("--reuid=65534", "--regid=65534", "--clear-groups")


@pytest.mark.needs("root")
@pytest.mark.parametrize(
    ("setpriv_args", "privileged"),
    [
        pytest.param((), True, id="root"),
        pytest.param(("--bounding-set=-net_bind_service",), False, id="root without the capability"),
        # CAP_DAC_OVERRIDE lets the user read an interpreter that only root can access.
        pytest.param((*_NOBODY, *_capability_flags("dac_override")), False, id="another user"),
        pytest.param(
            (*_NOBODY, *_capability_flags("dac_override", "net_bind_service")),
            True,
            id="another user with the capability",
        ),
    ],
)
def test_lowest_bindable_port_matches_child_process(setpriv_args: tuple[str, ...], privileged: bool) -> None:
    if os.geteuid() != 0 or not shutil.which("setpriv"):
        skip_missing("permission to switch users (root, with util-linux)")
    fields = subprocess.run(
        ["setpriv", *setpriv_args, sys.executable, "-c", _BIND_SCRIPT], check=True, capture_output=True, text=True
    ).stdout.split()
    before, _, lowest, usable = fields
    assert usable == "True"
    assert (lowest == "1") is privileged
    # Port 0 means any free port, so binding it always succeeds.
    assert fields[1] == str(before == "0")
