"""What a member may run on another member's provider."""

from typing import Any

import pytest

from iarnet.models.component import UNPRIVILEGED_CAPABILITIES
from iarnet.models.instance import InstanceSpec
from iarnet.models.peer_workloads import find_spec_refusal

SPEC = {
    **{"name": "web", "app": "shop", "component": "web", "kind": "web", "owner": "a", "image": "nginx"},
    **{"revision": 1, "replica": 0, "epoch": 1, "resources": {"memory_bytes": 2**25}},
}


def test_allows_an_ordinary_instance() -> None:
    container = {
        "tmpfs": {"/run": "rw,size=64m,mode=1777", "/tmp": ""},
        "ulimits": {"nofile": {"soft": 65536, "hard": 65536}, "memlock": {"soft": -1, "hard": -1}},
        "sysctls": {"net.core.somaxconn": "1024"},
        "dns_search": ["corp.example", "."],
        "dns_options": ["ndots:2", "use-vc"],
    }
    fields = {
        "capabilities": sorted(UNPRIVILEGED_CAPABILITIES),
        "volumes": [{"name": "data", "path": "/data", "key": "db/image.0.var-lib-0a1b2c3d", "seed": "directory"}],
        "health": {"type": "http", "path": "/health?deep=1"},
        "mounts": [{"resource": "uploads", "key": "server/data", "path": "/uploads"}],
        "container": container,
    }
    assert find_spec_refusal(InstanceSpec.model_validate(SPEC | fields)) is None


@pytest.mark.parametrize(
    ("fields", "refused"),
    [
        ({"capabilities": ["ALL"]}, "capabilities"),
        ({"capabilities": ["cap_sys_admin"]}, "capabilities"),
        ({"resources": {}}, "resources.memory"),
        ({"volumes": [{"name": "a", "path": "/a", "seed": "file"}]}, "volumes"),
        ({"volumes": [{"name": "a", "path": "/a", "key": "../../etc"}]}, "volumes"),
        ({"mounts": [{"resource": "a", "key": "../../etc", "path": "/a"}]}, "mounts"),
        ({"host_mounts": [{"source": "/srv/data", "path": "/a"}]}, "host_mounts"),
        ({"image_volumes": {"keys": {"/a": "a/b/c"}}}, "image_volumes"),
        ({"image_volumes": {"owner": "../x"}}, "image_volumes"),
        ({"health": {"type": "http", "path": "/ HTTP/1.1\r\nHost: x"}}, "health.path"),
        ({"health": {"port": 70000}}, "health.port"),
        ({"health": {"timeout_s": 1e9}}, "health.timeout_s"),
        ({"container": {"runtime": "nvidia"}}, "container.runtime"),
        ({"container": {"dns": ["127.0.0.1"]}}, "container.dns"),
        ({"container": {"dns_search": ["a\nnameserver 127.0.0.1"]}}, "container.dns_search"),
        ({"container": {"dns_options": ["ndots:1\nnameserver 127.0.0.1"]}}, "container.dns_options"),
        ({"container": {"extra_hosts": {"host": "host-gateway"}}}, "container.extra_hosts"),
        ({"container": {"stop_grace_period_s": 600}}, "container.stop_grace_period_s"),
        ({"container": {"tmpfs": {"/a": "rw,dev"}}}, "container.tmpfs"),
        ({"container": {"tmpfs": {"/a": "rbind"}}}, "container.tmpfs"),
        ({"container": {"ulimits": {"rtprio": {"soft": 99, "hard": 99}}}}, "container.ulimits"),
        ({"container": {"ulimits": {"nofile": {"soft": 1, "hard": -1}}}}, "container.ulimits"),
        ({"container": {"sysctls": {"net.ipv4.ip_nonlocal_bind": "1"}}}, "container.sysctls"),
        ({"epoch": 2**63}, "epoch"),
        ({"network_size": 30000}, "network_size"),
        ({"gateway_hosts": {"db": -1}}, "network_size"),
    ],
)
def test_refuses(fields: dict[str, Any], refused: str) -> None:
    refusal = find_spec_refusal(InstanceSpec.model_validate(SPEC | fields))
    assert refusal
    assert refusal.field == refused


def test_refuses_a_field_that_is_not_on_the_allow_list() -> None:
    class NewerSpec(InstanceSpec):
        privileged: bool = False

    assert find_spec_refusal(NewerSpec.model_validate(SPEC)) is None
    assert find_spec_refusal(NewerSpec.model_validate(SPEC | {"privileged": True}))
