"""A resource and its client on different providers: the local engine, a peer and a Kubernetes cluster."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode
from tests.support.node.harness import until
from tests.support.node.other_provider import OtherProvider, run_with_provider
from tests.support.providers.docker_engine import IMAGE

WITHIN_S = 180
# A web server that asks for a password, so that the hosts need no other image than BusyBox.
TYPE = f"""
name: vault
settings: {{memory: {{default: 32Mi}}}}
component:
  image: {IMAGE}
  command:
    - sh
    - -c
    - mkdir /tmp/p; echo ok > /tmp/p/index.html; echo "/:app:$PASSWORD" > /tmp/c;
      exec httpd -f -p 8080 -h /tmp/p -c /tmp/c
  ports: [8080/tcp]
  secrets: {{PASSWORD: password}}
  health: {{type: tcp, interval: 1s}}
  stop_grace_period: 0s
shell: [cat, /tmp/p/index.html, '-']
binding:
  port: 8080
  env: {{VAULT_URL: "http://app:{{{{password}}}}@{{{{host}}}}:{{{{port}}}}/"}}
"""


@pytest.fixture
def hub(request: pytest.FixtureRequest, kind: OtherProvider, tmp_path: Path) -> Iterator[ClusterNode]:
    (directory := tmp_path / "types").mkdir()
    (directory / "vault.yaml").write_text(TYPE)
    with run_with_provider(request, kind, tmp_path / "nodes", IARNET_RESOURCES__TYPE_DIR=str(directory)) as made:
        yield made


@pytest.mark.timeout(900)
@pytest.mark.parametrize("kind", ["peer", "kubernetes"])
def test_client_reaches_its_resource_from_every_provider(
    hub: ClusterNode, kind: OtherProvider, tmp_path: Path
) -> None:
    def run_script(script: str) -> str:
        return hub.cli("exec", "-a", "caller", "web", "--", "sh", "-c", script).out.strip()

    def read_connection() -> Any:
        return hub.ok("--json", "resources", "show", "safe", "--reveal").json["connection"]

    def assert_connected() -> None:
        until(lambda: run_script('timeout 5 wget -qO- "$VAULT_URL"') == "ok", "the client connects", WITHIN_S)
        assert read_connection()["apps"]["caller"]["url"] == run_script('echo "$VAULT_URL"')

    hub.ok("resources", "create", "vault", "safe", "--provider=local-docker")
    source = application(tmp_path / "caller", worker("web", placement="{provider: other}", stop_grace_period="0s"))
    hub.ok("deploy", source.url, "--name", "caller")
    hub.ok("resources", "bind", "-a", "caller", "safe")
    assert_connected()
    url = run_script('echo "$VAULT_URL"')

    # The client keeps its instance and its address while the resource joins it.
    instances = hub.instances("caller")
    hub.ok("apps", "move", "-a", "safe", "server", "--to=other")
    assert_connected()
    assert (hub.instances("caller"), run_script('echo "$VAULT_URL"')) == (instances, url)
    assert read_connection()["forward_command"][0] == "iarnet"
    assert hub.ok("resources", "connect", "safe").out == "ok\n"

    hub.ok("deploy", "caller", "--set=web.placement.provider=local-docker")
    assert_connected()
    assert "Restarted caller" in hub.ok("resources", "rotate", "safe", "--yes").out
    assert_connected()
    hub.ok("resources", "unbind", "-a", "caller", "safe")
    assert run_script('echo "$VAULT_URL"') == ""
    networks = ("network", "ls", "--quiet", "--filter=label=iarnet.app=safe")
    until(lambda: not hub.engine.docker(*networks).strip(), "the unused tunnel is removed", WITHIN_S)

    # The file creates and binds a resource on the other provider.
    settings = "resources: {locker: {type: vault, placement: {provider: other}}}\nbindings: [{resource: locker}]\n"
    source.replace("iarnet.yaml", "components:", f"{settings}components:").commit()
    hub.ok("deploy", "caller", "--set=web.placement.provider=")
    until(lambda: run_script('timeout 5 wget -qO- "$VAULT_URL"') == "ok", "the client connects", WITHIN_S)
    assert "No changes." in hub.ok("plan", "caller").out
