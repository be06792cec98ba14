"""What an application needs beyond its first page: migrations, WebSockets, files and private keys."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.planning.plan_notes import drop_resolved_warnings

ENTRY = "import os\nos.environ.setdefault('DJANGO_SETTINGS_MODULE', 'lab.settings')\n"
SETTINGS = "import os\nALLOWED_HOSTS = ['*']\nROOT_URLCONF = 'lab.urls'\n"
MEDIA = "static(settings.MEDIA_URL, document_root=settings.MEDIA_ROOT)"


def analyze_django(settings: str = "", more: dict[str, str] | None = None, *, needs: str = "") -> Analysis:
    code = {"manage.py": ENTRY, "lab/wsgi.py": ENTRY, "lab/settings.py": SETTINGS + settings}
    code |= {"lab/__init__.py": "", "lab/urls.py": "urlpatterns = []\n", **(more or {})}
    return analyze(InMemorySourceTree(code | {"requirements.txt": f"django\n{needs}"}))


def get_dockerfile(analysis: Analysis) -> str:
    return next(c.build.dockerfile_inline or "" for c in analysis.components if c.build and c.ports)


def list_warnings(analysis: Analysis) -> list[str]:
    return sorted(each.code for each in analysis.warnings if each.severity == "warning")


def test_channels_behind_a_declared_wsgi_server_gets_a_warning() -> None:
    found = analyze_django(more={"Procfile": "web: gunicorn lab.wsgi"}, needs="channels")
    assert list_warnings(found) == ["no-websockets"]


def test_channels_gets_its_router_and_redis() -> None:
    settings = "ASGI_APPLICATION = 'lab.routing.application'\nLAYER = {'hosts': [('127.0.0.1', 6379)]}\n"
    dockerfile = get_dockerfile(analyze_django(settings, needs="channels\nchannels_redis"))
    for expected in ("lab.routing:application", "/redis', 6379/", 'DJANGO_SETTINGS_MODULE="lab.settings"'):
        assert expected in dockerfile


@pytest.mark.parametrize(
    ("line", "is_public"),
    [
        (f"urlpatterns += {MEDIA}", True),
        ("urlpatterns += static('/media/', document_root=MEDIA_ROOT)", True),
        ("re_path(r'^media/(?P<path>.*)$', serve, {'document_root': settings.MEDIA_ROOT})", True),
        ("re_path(r'^media/(?P<path>.*)$', login_required(serve), {'document_root': settings.MEDIA_ROOT})", False),
        (f"# urlpatterns += {MEDIA}", False),
        (f"urlpatterns += protect({MEDIA})", False),
        (f"urlpatterns += {MEDIA[:-1]}, view=login_required(serve))", False),
    ],
)
def test_uploads_are_served_only_if_they_are_public_in_development(line: str, is_public: bool) -> None:
    assert f"(urlpatterns, {is_public}, " in get_dockerfile(analyze_django(more={"lab/urls.py": line}))


@pytest.mark.parametrize(
    ("urls", "expected"),
    [
        ("", ["uploads-not-served"]),
        ("    path('media/<name>', download),", []),
        ("    path('', include('notes.urls')),", []),
    ],
)
def test_uploads_that_nothing_serves_are_offered(urls: str, expected: list[str]) -> None:
    more = {"lab/urls.py": f"urlpatterns = [\n{urls}\n]", "notes/urls.py": f"urlpatterns = [] + {MEDIA}"}
    assert list_warnings(analyze_django("MEDIA_URL = '/media/'\n", more)) == expected


@pytest.mark.parametrize(
    ("steps", "paths", "warnings"),
    [
        ("COPY . .", ["/srv/lab/urls.py"], []),
        ("COPY . /src\nRUN pip install /src", [], ["files-not-served"]),
        ("COPY . .\nRUN apt-get install -y nginx", [], []),
    ],
)
def test_files_behind_the_repositorys_dockerfile(steps: str, paths: list[str], warnings: list[str]) -> None:
    dockerfile = f"FROM python:3.12\nWORKDIR /srv\n{steps}\nEXPOSE 8000\nCMD gunicorn -b :8000 lab.wsgi\n"
    found = analyze_django(more={"Dockerfile": dockerfile})
    assert ([each.path for each in found.components[0].files], list_warnings(found)) == (paths, warnings)


def test_only_settings_that_nothing_overrides_get_a_warning() -> None:
    fixed = "DEBUG = True\nSECRET_KEY = 'abc'\n"
    assert list_warnings(analyze_django(fixed)) == ["committed-key", "debug-mode"]
    assert list_warnings(analyze_django(f"{fixed}if os.getenv('PROD'):\n    DEBUG = False\n")) == ["committed-key"]


def test_a_committed_key_is_kept_and_reported() -> None:
    compose = "services:\n  a: {image: busybox}\n  b: {image: busybox, environment: [SECRET_KEY=plum]}"
    found = analyze(InMemorySourceTree({"compose.yaml": compose}))
    assert [each.value for each in found.components[1].env] == ["plum"]
    (warning,) = (each for each in found.warnings if each.code == "committed-key")
    assert (warning.line, "plum" in warning.message) == (3, False)
    assert drop_resolved_warnings([warning], AppOverrides(secrets={"a.env.SECRET_KEY": "key"})) == [warning]
    assert drop_resolved_warnings([warning], AppOverrides(secrets={"b.env.SECRET_KEY": "key"})) == []


@pytest.mark.parametrize(("copied", "expected"), [(".", []), ("server.js", ["left-out"])])
def test_plain_files_in_a_servers_image_are_not_left_out(copied: str, expected: list[str]) -> None:
    files = {
        "compose.yaml": "services: {board: {build: ., ports: ['3000']}}",
        "Dockerfile": f'FROM node:20-slim\nWORKDIR /srv\nCOPY {copied} .\nCMD ["node", "server.js"]\n',
        "server.js": "require('http').createServer().listen(3000)",
        **dict.fromkeys(("package.json", "pages/package.json", "pages/index.html"), "{}"),
    }
    assert list_warnings(analyze(InMemorySourceTree(files))) == expected
