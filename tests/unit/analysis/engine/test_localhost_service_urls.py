"""Hard-coded localhost addresses of other components."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.analysis import Analysis

PACKAGE = '{"scripts": {"start": "node index.js"}, "dependencies": {"express": "4"%s}}'
SERVER = "require('express')().listen({port})\n"


def analyze_shop(line: str, *, path: str = "orders/index.js", **more: str) -> Analysis:
    """Analyze `orders`, with `line` added to a file, next to `users` on port 4001 and a site on port 3000."""
    files = {f"{name}/package.json": PACKAGE % "" for name in ("orders", "users")}
    files |= {"orders/index.js": SERVER.format(port=4000), "users/index.js": SERVER.format(port=4001)}
    files["site/package.json"] = PACKAGE.replace("express", "next") % ""
    files |= {"site/pages/index.js": ""} | more
    files[path] = files.get(path, "") + line
    return analyze(InMemorySourceTree(files))


def orders_dockerfile(analysis: Analysis) -> str:
    return next(c.build.dockerfile_inline or "" for c in analysis.components if c.name == "orders" and c.build)


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
def test_patches_address_to_the_component(host: str) -> None:
    found = analyze_shop(f"fetch('http://{host}:4001/users')")
    escaped = host.replace(".", r"\\.")
    assert rf'2s/\\b{escaped}:4001\\b/users:4001/g", "./index.js"' in orders_dockerfile(found)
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
def test_leaves_other_addresses_unchanged(line: str) -> None:
    assert "sed" not in orders_dockerfile(analyze_shop(line))


def test_resolves_declared_host_port() -> None:
    compose = "services: {queue: {image: 'rabbitmq:3', ports: ['5673:5672']}}"
    found = analyze_shop("connect('amqp://localhost:5673')", **{"compose.yml": compose})
    assert "/queue:5672/g" in orders_dockerfile(found)


def test_leaves_test_files_unchanged() -> None:
    assert "sed" not in orders_dockerfile(
        analyze_shop("fetch('http://localhost:4001')", path="orders/tests/users.js")
    )
