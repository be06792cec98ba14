import pytest

from iarnet.analysis.ecosystems.static_site import StaticSiteDetector
from tests.unit.analysis.ecosystems.detection import detect, first_port, try_detect

DETECTOR = StaticSiteDetector()


@pytest.mark.parametrize(
    "files",
    [
        {},
        {"README.md": ""},
        {"a.html": ""},
        {"docs/index.html": ""},
        {"config.toml": "baseURL = 1"},
        {"_config.yml": ""},
    ],
)
def test_ignores_other_directories(files: dict[str, str]) -> None:
    assert try_detect(DETECTOR, files) is None


@pytest.mark.parametrize(
    ("files", "framework", "step"),
    [
        ({"index.html": "x"}, None, "COPY . /usr/share/nginx/html"),
        ({"public/index.html": "x"}, None, "COPY public /usr/share/nginx/html"),
        ({"hugo.toml": ""}, "hugo", "RUN hugo"),
        ({"config.toml": "baseURL = 1", "content/a.md": ""}, "hugo", "RUN hugo"),
        ({"_config.yml": "", "Gemfile": "gem 'jekyll'"}, "jekyll", '"bundle", "exec", "jekyll"'),
        ({"_config.yml": "", "_posts/a.md": ""}, "jekyll", '"jekyll", "build"'),
    ],
)
def test_sites(files: dict[str, str], framework: str | None, step: str) -> None:
    profile = detect(DETECTOR, files)
    assert (profile.framework, profile.kind, first_port(profile)) == (framework, "static", 8080)
    assert step in (profile.generated_dockerfile or "")
    assert profile.health
    assert (profile.health.type, profile.health.path) == ("http", "/")


def test_declared_start_command_is_not_a_static_site() -> None:
    assert try_detect(DETECTOR, {"index.html": ""}, start="python serve.py") is None


def test_ignores_bundler_entry_page() -> None:
    assert try_detect(DETECTOR, {"web/src/index.html": "<div id=app>", "web/package.json": "{}"}, "web/src") is None
