"""A file of any name is deployed, and the `--set` option that a refusal or a warning offers chooses another one."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from tests.support.node.error_assertions import expect_cli_error
from tests.support.node.harness import NodeProcess, run_node
from tests.support.node.repository import repository

PACKAGE = {"package.json": '{"name": "shop", "main": "index.js"}'}


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        yield made


def render_server(response: str, port: int) -> str:
    return f"require('http').createServer((q, r) => r.end('{response}')).listen({port});\n"


def parse_offered_option(text: str) -> list[str]:
    found = re.search(r"--set '[^']+'", " ".join(text.split()))
    assert found, text
    return shlex.split(found[0])


def test_the_option_in_a_refusal_deploys_the_candidate(running: NodeProcess, repositories: Path) -> None:
    source = repository(
        repositories / "unlisted", **PACKAGE, **{"scripts/preview.js": render_server("preview", 4100)}
    )
    error = expect_cli_error(running, "deploy", source.url, "--name", "unlisted", code="NothingToRun", status=3)
    assert "scripts/preview.js" in error["message"]

    running.ok("deploy", source.url, "--name", "unlisted", *parse_offered_option(error["hint"]))
    assert httpx.get(running.address("unlisted")).text == "preview"
    running.ok("deploy", "unlisted")
    assert httpx.get(running.address("unlisted")).text == "preview"


def test_the_option_in_a_warning_deploys_the_other_candidate(running: NodeProcess, repositories: Path) -> None:
    """Case sinatra-file-name, second variant, with two such files."""
    servers = {"admin.js": render_server("admin", 4100), "shop.js": render_server("shop", 4200)}
    source = repository(repositories / "two-servers", **PACKAGE, **servers)
    running.ok("deploy", source.url, "--name", "two-servers")
    assert httpx.get(running.address("two-servers")).text == "admin"

    (warning,) = running.api("GET", "/api/v1/apps/two-servers/analysis").json()["warnings"]
    running.ok("deploy", "two-servers", *parse_offered_option(warning["message"]))
    assert httpx.get(running.address("two-servers")).text == "shop"


EXPRESS = "require('express')().get('/', (q, r) => r.send('shop')).listen(4100);\n"
GO_PROGRAMS = {
    "go.mod": "module example.org/shop\n\ngo 1.23\n",
    "ask.go": "package main\n\nfunc main() {}\n",
    "name.go": 'package main\n\nconst name = "shop"\n',
    "store.go": 'package main\n\nimport "net/http"\n\nfunc main() {\n'
    '\thttp.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(name)) })\n'
    '\thttp.ListenAndServe(":7100", nil)\n}\n',
}


@pytest.mark.parametrize(("name", "files"), [("express", {"shop.js": EXPRESS}), ("programs", GO_PROGRAMS)])
def test_deploys_a_file_of_any_name(
    running: NodeProcess, repositories: Path, name: str, files: dict[str, str]
) -> None:
    """Case sinatra-file-name: a lone Express file, and one of several Go programs in a directory."""
    running.ok("deploy", repository(repositories / name, **files).url, "--name", name)
    assert httpx.get(running.address(name)).text == "shop"
