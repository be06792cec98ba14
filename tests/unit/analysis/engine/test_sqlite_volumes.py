"""SQLite and H2 files next to the code survive a new image."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

FLASK = {"requirements.txt": "flask\n", "web.py": "import flask\napp = flask.Flask('a')\n"}
DJANGO = {
    "requirements.txt": "django\ncelery\n",
    "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    "shop/wsgi.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    "shop/settings.py": "DATABASES = {'default': {'NAME': BASE_DIR / 'db.sqlite3'}}\n",
}


def components_by_name(files: dict[str, str]) -> dict[str, Component]:
    return {component.name: component for component in analyze(InMemorySourceTree(files)).components}


def linked_paths(component: Component) -> list[str]:
    """Return the paths that are symlinked into the volume."""
    assert component.build
    words = (component.build.dockerfile_inline or "").split()
    return [words[at + 3] for at, word in enumerate(words) if word == "ln"]


@pytest.mark.parametrize(
    ("opens", "paths"),
    [
        ("sqlite3.connect('visits.db')", ["visits.db"]),
        ('"sqlite:///kept/visits.db"', ["kept/visits.db"]),
        ('f"sqlite:///{BASE_DIR}/visits.db"', ["visits.db"]),
        ("sqlite3.connect('/kept/visits.db')", []),
        ("SETTINGS_FILE = 'visits.db'", ["visits.db"]),
        ("open('visits.db')", []),
        ("sqlite3.connect(':memory:')", []),
    ],
)
def test_moves_database_file_to_a_volume(opens: str, paths: list[str]) -> None:
    (web,) = components_by_name({**FLASK, "store.py": f"x = {opens}\n"}).values()
    assert linked_paths(web) == paths
    assert [volume.path for volume in web.volumes] == (["/data"] if paths else [])


def test_finds_file_in_parent_directory_or_appsettings() -> None:
    go = {"go.mod": "module a\n", "main.go": 'package main\nfunc main() { gorm.Open("sqlite3", "./../stock.db") }\n'}
    (job,) = components_by_name(go).values()
    assert linked_paths(job) == ["../stock.db"]
    settings = {"appsettings.json": '{"ConnectionStrings": {"Main": "Data Source=stock.db"}}'}
    (api,) = components_by_name({"Api.csproj": '<Project Sdk="Microsoft.NET.Sdk.Web" />', **settings}).values()
    assert linked_paths(api) == ["stock.db"]


@pytest.mark.parametrize(
    ("name", "config", "file"),
    [
        ("properties", "spring.datasource.url=jdbc:sqlite:dev.db\n", "dev.db"),
        ("yml", "spring:\n  datasource:\n    url: jdbc:sqlite:dev.db\n", "dev.db"),
        ("properties", "spring.datasource.url=jdbc:h2:file:./dev;AUTO_SERVER=TRUE\n", "dev.mv.db"),
        ("yml", "spring:\n  datasource:\n    url: ${DB:jdbc:h2:./store/dev}\n", "store/dev.mv.db"),
    ],
)
def test_spring_path_is_relative_to_working_directory(name: str, config: str, file: str) -> None:
    build = "plugins { id 'org.springframework.boot' version '3.3.0' }\n"
    main = "@SpringBootApplication class App { public static void main(String[] a) {} }"
    resources = {f"src/main/resources/application.{name}": config}
    (api,) = components_by_name({"build.gradle": build, "src/main/java/App.java": main, **resources}).values()
    assert linked_paths(api) == [file]
    assert [volume.path for volume in api.volumes] == ["/data"]


@pytest.mark.parametrize(
    "opens",
    ["new PDO('sqlite:visits.db')", "new PDO('sqlite:' . __DIR__ . '/visits.db')", "new SQLite3('visits.db')"],
)
def test_php_path_is_also_relative_to_the_script(opens: str) -> None:
    (web,) = components_by_name(
        {"index.php": "<?php include 'parts/store.php';", "parts/store.php": f"<?php $db = {opens};"}
    ).values()
    assert linked_paths(web) == ["visits.db", "parts/visits.db"]
    assert [volume.path for volume in web.volumes] == ["/data"]


def test_links_flask_instance_directory() -> None:
    files = {**FLASK, "requirements.txt": "flask\nflask-sqlalchemy\n", "shop/db.py": "URI = 'sqlite:///shop.db'\n"}
    (web,) = components_by_name(files).values()
    assert linked_paths(web) == ["shop.db", "shop/shop.db", "instance/shop.db"]


def test_processes_share_the_volume() -> None:
    components = components_by_name(
        {**DJANGO, "Procfile": "web: gunicorn shop.wsgi\nworker: celery -A shop worker\n"}
    )
    assert [volume.owner_component for volume in components["web"].volumes] == [None]
    assert [volume.owner_component for volume in components["worker"].volumes] == ["web"]


def test_no_volume_with_a_database_server() -> None:
    (web,) = (c for c in components_by_name({**DJANGO, "requirements.txt": "django\npsycopg2\n"}).values() if c.build)
    assert web.volumes == ()
    assert linked_paths(web) == []


@pytest.mark.parametrize("example", ['DATABASE_URL="file:./shop.db"\n', ""])
def test_reads_path_from_env_and_defaults_it_for_prisma(example: str) -> None:
    manifest = '{"main": "a.js", "dependencies": {"express": "4", "@prisma/client": "5", "prisma": "5"}}'
    schema = 'datasource db {\n  provider = "sqlite"\n  url = env("DATABASE_URL")\n}\n'
    files = {"package.json": manifest, "a.js": "require('express')().listen(3000)", "prisma/schema.prisma": schema}
    (api,) = components_by_name({**files, ".env.example": example}).values()
    name = "shop.db" if example else "data.db"
    assert f"file:./{name}" in [variable.value for variable in api.env]
    assert linked_paths(api) == [name, f"prisma/{name}"]


@pytest.mark.parametrize(
    ("base", "links"),
    [
        ("FROM python:3.12\nWORKDIR /srv\nCOPY . .\n", "\nUSER root\nRUN {}\nUSER root\n"),
        ("FROM me/python\nWORKDIR /srv\nCOPY . .\nUSER app\n", "\nUSER root\nRUN {}\nUSER app\n"),
        ("FROM me/python\nWORKDIR /srv\nCOPY . .\n", ""),
        ("FROM python AS a\nFROM gcr.io/distroless/python3\nWORKDIR /srv\nCOPY . .\nUSER 1\n", ""),
    ],
)
def test_patches_repository_dockerfile_only_with_a_shell(base: str, links: str) -> None:
    files = {**FLASK, "store.py": "x = sqlite3.connect('visits.db')\n", "Dockerfile": f"{base}CMD python web.py\n"}
    (web,) = components_by_name(files).values()
    assert linked_paths(web) == ["visits.db"] * bool(links)
    assert [volume.path for volume in web.volumes] == ["/data"] * bool(links)
    before, _, after = links.partition("{}")
    assert web.build
    assert before in (web.build.dockerfile_inline or "")
    assert (web.build.dockerfile_inline or "").endswith(after)


@pytest.mark.parametrize(("more", "mount_path"), [({}, "/app/data"), ({"data/prices.csv": "1"}, "/data")])
def test_mounts_whole_data_directory_if_it_is_empty(more: dict[str, str], mount_path: str) -> None:
    (web,) = components_by_name({**FLASK, "store.py": "x = sqlite3.connect('data/visits.db')\n", **more}).values()
    assert [(volume.name, volume.path) for volume in web.volumes] == [("data", mount_path)]
    assert linked_paths(web) == ["data/visits.db"] * bool(more)
