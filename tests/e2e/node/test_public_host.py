"""A node on a server gives out links that work from other machines."""

from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.support.node.busybox import application, server
from tests.support.node.harness import HTTP, run_node

HOST = "node.example.test"


@pytest.mark.parametrize("setting", [{"IARNET_PUBLIC_HOST": HOST}, {"IARNET_ALLOWED_HOSTS": f'["{HOST}"]'}])
def test_links_name_the_server(tmp_path: Path, docker_url: str, setting: dict[str, str]) -> None:
    source = application(tmp_path / "linked", server(env="{APP_URL: 'http://localhost:8080'}"))
    with run_node(tmp_path / "node", docker_url, IARNET_LISTEN_ADDR="0.0.0.0:0", **setting) as node:
        printed, api = node.ok("deploy", source.url).out, f"{HOST}:{urlsplit(node.url).port}"
        url = node.api("GET", "/api/v1/apps/linked", None, {"Host": api}).json()["addresses"]["web"]
        assert url.startswith(f"http://{HOST}:")
        assert url in printed
        assert HTTP.get(url.replace(HOST, "127.0.0.1")).text == "ok\n"
        assert f"APP_URL={url}\n" in node.ok("exec", "-a", "linked", "web", "env").out
        assert api in node.api("GET", "/api/v1/node", None, {"Host": api}).json()["temporal_ui"]
        assert f"http://{api}/ui/" in node.ok("open", "--console").out
        assert f"http://{api}/api/v1/webhooks" in node.ok("deployments", "on-push", "set", "linked").out
