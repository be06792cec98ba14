"""Pages that call a server on their author's machine reach the one that is deployed beside them."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.analysis import Analysis

SERVER = {
    "server/package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4"}}',
    "server/a.js": "require('express')().listen(4321)\n",
}
PAGES = {
    "client/package.json": '{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "5"}}',
    "client/index.html": "",
}
READS = {**PAGES, "client/src/api.js": "fetch(import.meta.env.VITE_API_URL + '/tasks')"}


def recipe(files: dict[str, str], name: str = "client") -> str:
    component = next(c for c in found(files).components if c.name == name)
    return (component.build and component.build.dockerfile_inline) or ""


def found(files: dict[str, str]) -> Analysis:
    return analyze(MemoryTree({**SERVER, **files}))


@pytest.mark.parametrize("port", [4321, 5050])
def test_an_address_in_code_is_the_sites_own(port: int) -> None:
    """Also with a port that the server had there and has not here."""
    files = {**PAGES, "client/src/api.js": f"fetch('http://localhost:{port}/tasks')"}
    assert f"sub_filter http://localhost:{port} $own;" in recipe(files)
    assert "proxy_pass http://server:4321;" in recipe(files)
    assert "client_max_body_size 0;" in recipe(files)
    assert [(e.from_, e.to) for e in found(files).edges] == [("client", "server")]


def test_a_page_without_a_build_as_well() -> None:
    files = {"client/index.html": "", "client/script.js": "fetch('http://127.0.0.1:4321/tasks')"}
    assert "sub_filter http://127.0.0.1:4321 $own;" in recipe(files)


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
def test_a_setting_of_the_build_has_such_an_address(file: str, text: str, value: str) -> None:
    made = recipe({**READS, f"client/{file}": text})
    assert f'\nARG VITE_API_URL="{value}"\n' in made
    assert f"sub_filter {value.removesuffix('/api').removesuffix('/v1')} $own;" in made
    assert "browser-setting" not in {w.code for w in found({**READS, f"client/{file}": text}).warnings}


def test_what_the_repository_sets_for_its_release_stays() -> None:
    files = {
        **READS,
        "client/.env.production": "VITE_API_URL=https://api.example.org",
        "client/.env.development": "VITE_API_URL=http://localhost:4321",
    }
    assert "\nARG VITE_API_URL\n" in recipe(files)
    assert "sub_filter" not in recipe(files)


def test_what_visitors_have_themselves_is_theirs() -> None:
    files = {**PAGES, "client/src/api.js": "fetch('http://localhost:11434/api/tags')"}
    assert "sub_filter" not in recipe(files)


def test_of_several_servers_the_one_that_is_called() -> None:
    other = {
        "mail/package.json": SERVER["server/package.json"],
        "mail/a.js": "require('express')().listen(4400)\n",
        **PAGES,
    }
    assert "server:4321" in recipe({**other, "client/src/api.js": "fetch('http://localhost:4321/')"})
    assert "sub_filter" not in recipe({**other, "client/src/api.js": "fetch('http://localhost:5050/')"})


def test_where_the_server_was_deployed_once_is_the_sites_own() -> None:
    code = "const SERVER = 'https://my-shop.herokuapp.com'\nfetch('https://weather.onrender.com/today?city=Ulm')"
    made = recipe({**PAGES, "client/src/api.js": code})
    assert "sub_filter https://my-shop.herokuapp.com $own;" in made
    assert "weather" not in made
    assert "proxy_pass http://server:4321;" in made


def test_a_server_that_only_has_socket_io_is_reached_by_its_path() -> None:
    files = {
        **PAGES,
        "socket/package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"socket.io": "4"}}',
        "socket/a.js": "const io = new Server({})\nio.listen(8900)\n",
        "client/src/api.js": "io('ws://localhost:8900'); fetch('http://localhost:4321/api/tasks')",
    }
    made = recipe(files)
    assert "proxy_pass http://server:4321;" in made
    assert made.index("proxy_pass http://socket:8900;") < made.index("return 418")
    assert "sub_filter ws://localhost:8900 $live;" in made
    assert {(e.from_, e.to) for e in found(files).edges} == {("client", "server"), ("client", "socket")}
