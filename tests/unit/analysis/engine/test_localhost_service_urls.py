"""Neighbours at `localhost`, as on their author's machine."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.analysis import Analysis

PACKAGE = '{"scripts": {"start": "node index.js"}, "dependencies": {"express": "4"%s}}'
SERVES = "require('express')().listen({port})\n"


def shop(line: str, *, path: str = "orders/index.js", **more: str) -> Analysis:
    """Orders, which say `line` in a file, beside users at port 4001 and a site at 3000."""
    files = {f"{name}/package.json": PACKAGE % "" for name in ("orders", "users")}
    files |= {"orders/index.js": SERVES.format(port=4000), "users/index.js": SERVES.format(port=4001)}
    files["site/package.json"] = PACKAGE.replace("express", "next") % ""
    files |= {"site/pages/index.js": ""} | more
    files[path] = files.get(path, "") + line
    return analyze(MemoryTree(files))


def recipe(analysis: Analysis) -> str:
    return next(c.build.dockerfile_inline or "" for c in analysis.components if c.name == "orders" and c.build)


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
def test_the_image_looks_for_them_where_they_are(host: str) -> None:
    found = shop(f"fetch('http://{host}:4001/users')")
    assert r'2s/\\(localhost\\|127[.]0[.]0[.]1\\):4001\\b/users:4001/g", "./index.js"' in recipe(found)
    assert ("orders", "users") in {(edge.from_, edge.to) for edge in found.edges}


@pytest.mark.parametrize(
    "line",
    [
        "app.use(cors({ origin: 'http://localhost:4001' }))",
        "// fetch('http://localhost:4001/users')",
        "fetch('http://localhost:4000/me')",
        "fetch('http://localhost:3000/')",
        "fetch('http://localhost:9999/')",
    ],
)
def test_what_names_no_server_beside_it_stays(line: str) -> None:
    assert "sed" not in recipe(shop(line))


def test_a_port_that_is_declared_for_the_machine() -> None:
    compose = "services: {queue: {image: 'rabbitmq:3', ports: ['5673:5672']}}"
    found = shop("connect('amqp://localhost:5673')", **{"compose.yml": compose})
    assert "/queue:5672/g" in recipe(found)


def test_a_file_that_only_tests_use_stays() -> None:
    assert "sed" not in recipe(shop("fetch('http://localhost:4001')", path="orders/tests/users.js"))
