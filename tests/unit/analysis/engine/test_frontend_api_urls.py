"""Static front ends that call localhost reach the API that is deployed with them."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.analysis import Analysis

SERVER = {
    "server/package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4"}}',
    "server/a.js": "require('express')().listen(4321)\n",
}
FRONTEND = {
    "client/package.json": '{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "5"}}',
    "client/index.html": "",
}
FRONTEND_WITH_ENV = {**FRONTEND, "client/src/api.js": "fetch(import.meta.env.VITE_API_URL + '/tasks')"}


def dockerfile_of(files: dict[str, str], name: str = "client") -> str:
    component = next(c for c in analyze_with_server(files).components if c.name == name)
    return (component.build and component.build.dockerfile_inline) or ""


def analyze_with_server(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree({**SERVER, **files}))


@pytest.mark.parametrize("port", [4321, 5050])
def test_rewrites_localhost_url_in_code(port: int) -> None:
    """This also holds if the server used a different port in development."""
    files = {**FRONTEND, "client/src/api.js": f"fetch('http://localhost:{port}/tasks')"}
    assert f"sub_filter http://localhost:{port} $own;" in dockerfile_of(files)
    assert "proxy_pass http://server:4321;" in dockerfile_of(files)
    assert "client_max_body_size 0;" in dockerfile_of(files)
    assert [(e.from_, e.to) for e in analyze_with_server(files).edges] == [("client", "server")]


def test_rewrites_url_in_site_without_build() -> None:
    files = {"client/index.html": "", "client/script.js": "fetch('http://127.0.0.1:4321/tasks')"}
    assert "sub_filter http://127.0.0.1:4321 $own;" in dockerfile_of(files)


@pytest.mark.parametrize(
    ("file", "text", "value"),
    [
        (".env.example", "", "http://localhost:4321"),
        (".env.example", "VITE_API_URL=http://localhost:5050/api", "http://localhost:5050/api"),
        (".env.example", "VITE_API_URL=https://shop.example.org/v1", "http://localhost:4321/v1"),
        (".env", "VITE_API_URL=https://my-shop.onrender.com/v1", "http://localhost:4321/v1"),
        (".env", "VITE_API_URL=http://your_server.com/v1", "http://localhost:4321/v1"),
        (".env.development", "VITE_API_URL=http://localhost:4321/api", "http://localhost:4321/api"),
    ],
)
def test_sets_build_argument_to_proxied_url(file: str, text: str, value: str) -> None:
    dockerfile = dockerfile_of({**FRONTEND_WITH_ENV, f"client/{file}": text})
    assert f'\nARG VITE_API_URL="{value}"\n' in dockerfile
    assert f"sub_filter {value.removesuffix('/api').removesuffix('/v1')} $own;" in dockerfile
    assert "browser-env" not in {
        w.code for w in analyze_with_server({**FRONTEND_WITH_ENV, f"client/{file}": text}).warnings
    }


def test_keeps_production_url() -> None:
    files = {
        **FRONTEND_WITH_ENV,
        "client/.env.production": "VITE_API_URL=https://api.example.org",
        "client/.env.development": "VITE_API_URL=http://localhost:4321",
    }
    assert "\nARG VITE_API_URL\n" in dockerfile_of(files)
    assert "sub_filter" not in dockerfile_of(files)


def test_keeps_urls_of_visitor_side_software() -> None:
    files = {**FRONTEND, "client/src/api.js": "fetch('http://localhost:11434/api/tags')"}
    assert "sub_filter" not in dockerfile_of(files)


def test_chooses_backend_by_called_port() -> None:
    other = {
        "mail/package.json": SERVER["server/package.json"],
        "mail/a.js": "require('express')().listen(4400)\n",
        **FRONTEND,
    }
    assert "server:4321" in dockerfile_of({**other, "client/src/api.js": "fetch('http://localhost:4321/')"})
    assert "sub_filter" not in dockerfile_of({**other, "client/src/api.js": "fetch('http://localhost:5050/')"})


def test_rewrites_origin_of_previous_deployment() -> None:
    code = "const SERVER = 'https://my-shop.herokuapp.com'\nfetch('https://weather.onrender.com/today?city=Ulm')"
    dockerfile = dockerfile_of({**FRONTEND, "client/src/api.js": code})
    assert "sub_filter https://my-shop.herokuapp.com $own;" in dockerfile
    assert "weather" not in dockerfile
    assert "proxy_pass http://server:4321;" in dockerfile


def test_proxies_separate_socket_io_server_by_path() -> None:
    files = {
        **FRONTEND,
        "socket/package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"socket.io": "4"}}',
        "socket/a.js": "const io = new Server({})\nio.listen(8900)\n",
        "client/src/api.js": "io('ws://localhost:8900'); fetch('http://localhost:4321/api/tasks')",
    }
    dockerfile = dockerfile_of(files)
    assert "proxy_pass http://server:4321;" in dockerfile
    assert dockerfile.index("proxy_pass http://socket:8900;") < dockerfile.index("return 418")
    assert "sub_filter ws://localhost:8900 $live;" in dockerfile
    assert {(e.from_, e.to) for e in analyze_with_server(files).edges} == {("client", "server"), ("client", "socket")}
