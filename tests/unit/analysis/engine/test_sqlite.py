"""Data in a file beside the code outlives the image that the code is in."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component

FLASK = {"requirements.txt": "flask\n", "web.py": "import flask\napp = flask.Flask('a')\n"}
DJANGO = {
    "requirements.txt": "django\ncelery\n",
    "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    "shop/wsgi.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    "shop/settings.py": "DATABASES = {'default': {'NAME': BASE_DIR / 'db.sqlite3'}}\n",
}


def found(files: dict[str, str]) -> dict[str, Component]:
    return {component.name: component for component in analyze(MemoryTree(files)).components}


def linked(component: Component) -> list[str]:
    """Places that lead into the volume."""
    assert component.build
    words = (component.build.dockerfile_inline or "").split()
    return [words[at + 3] for at, word in enumerate(words) if word == "ln"]


@pytest.mark.parametrize(
    ("opens", "places"),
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
def test_a_file_beside_the_code_lies_in_a_volume(opens: str, places: list[str]) -> None:
    (web,) = found({**FLASK, "store.py": f"x = {opens}\n"}).values()
    assert linked(web) == places
    assert [volume.path for volume in web.volumes] == (["/data"] if places else [])


def test_a_program_may_open_it_above_its_folder_or_name_it_in_its_settings() -> None:
    go = {"go.mod": "module a\n", "main.go": 'package main\nfunc main() { gorm.Open("sqlite3", "./../stock.db") }\n'}
    (job,) = found(go).values()
    assert linked(job) == ["../stock.db"]
    settings = {"appsettings.json": '{"ConnectionStrings": {"Main": "Data Source=stock.db"}}'}
    (api,) = found({"Api.csproj": '<Project Sdk="Microsoft.NET.Sdk.Web" />', **settings}).values()
    assert linked(api) == ["stock.db"]


@pytest.mark.parametrize(
    ("name", "says", "file"),
    [
        ("properties", "spring.datasource.url=jdbc:sqlite:dev.db\n", "dev.db"),
        ("yml", "spring:\n  datasource:\n    url: jdbc:sqlite:dev.db\n", "dev.db"),
        ("properties", "spring.datasource.url=jdbc:h2:file:./dev;AUTO_SERVER=TRUE\n", "dev.mv.db"),
        ("yml", "spring:\n  datasource:\n    url: ${DB:jdbc:h2:./store/dev}\n", "store/dev.mv.db"),
    ],
)
def test_spring_has_it_where_it_runs(name: str, says: str, file: str) -> None:
    build = "plugins { id 'org.springframework.boot' version '3.3.0' }\n"
    main = "@SpringBootApplication class App { public static void main(String[] a) {} }"
    resources = {f"src/main/resources/application.{name}": says}
    (api,) = found({"build.gradle": build, "src/main/java/App.java": main, **resources}).values()
    assert linked(api) == [file]
    assert [volume.path for volume in api.volumes] == ["/data"]


@pytest.mark.parametrize(
    "opens",
    ["new PDO('sqlite:visits.db')", "new PDO('sqlite:' . __DIR__ . '/visits.db')", "new SQLite3('visits.db')"],
)
def test_pages_find_it_beside_them(opens: str) -> None:
    (web,) = found(
        {"index.php": "<?php include 'parts/store.php';", "parts/store.php": f"<?php $db = {opens};"}
    ).values()
    assert linked(web) == ["visits.db", "parts/visits.db"]
    assert [volume.path for volume in web.volumes] == ["/data"]


def test_it_is_kept_where_the_library_looks_for_it() -> None:
    files = {**FLASK, "requirements.txt": "flask\nflask-sqlalchemy\n", "shop/db.py": "URI = 'sqlite:///shop.db'\n"}
    (web,) = found(files).values()
    assert linked(web) == ["shop.db", "shop/shop.db", "instance/shop.db"]


def test_processes_of_one_program_have_the_same() -> None:
    components = found({**DJANGO, "Procfile": "web: gunicorn shop.wsgi\nworker: celery -A shop worker\n"})
    assert [volume.owner_component for volume in components["web"].volumes] == [None]
    assert [volume.owner_component for volume in components["worker"].volumes] == ["web"]


def test_who_has_a_server_for_its_data_keeps_no_file() -> None:
    (web,) = (c for c in found({**DJANGO, "requirements.txt": "django\npsycopg2\n"}).values() if c.build)
    assert web.volumes == ()
    assert linked(web) == []


@pytest.mark.parametrize("example", ['DATABASE_URL="file:./shop.db"\n', ""])
def test_a_setting_says_which_it_is_and_prisma_needs_one(example: str) -> None:
    manifest = '{"main": "a.js", "dependencies": {"express": "4", "@prisma/client": "5", "prisma": "5"}}'
    schema = 'datasource db {\n  provider = "sqlite"\n  url = env("DATABASE_URL")\n}\n'
    files = {"package.json": manifest, "a.js": "require('express')().listen(3000)", "prisma/schema.prisma": schema}
    (api,) = found({**files, ".env.example": example}).values()
    name = "shop.db" if example else "data.db"
    assert f"file:./{name}" in [setting.value for setting in api.env]
    assert linked(api) == [name, f"prisma/{name}"]


@pytest.mark.parametrize(
    ("base", "links"),
    [
        ("FROM python:3.12\nWORKDIR /srv\nCOPY . .\n", "\nUSER root\nRUN {}\nUSER root\n"),
        ("FROM me/python\nWORKDIR /srv\nCOPY . .\nUSER app\n", "\nUSER root\nRUN {}\nUSER app\n"),
        ("FROM me/python\nWORKDIR /srv\nCOPY . .\n", ""),
        ("FROM python AS a\nFROM gcr.io/distroless/python3\nWORKDIR /srv\nCOPY . .\nUSER 1\n", ""),
    ],
)
def test_an_image_of_the_repository_s_own_keeps_it_where_it_has_a_shell(base: str, links: str) -> None:
    files = {**FLASK, "store.py": "x = sqlite3.connect('visits.db')\n", "Dockerfile": f"{base}CMD python web.py\n"}
    (web,) = found(files).values()
    assert linked(web) == ["visits.db"] * bool(links)
    assert [volume.path for volume in web.volumes] == ["/data"] * bool(links)
    before, _, after = links.partition("{}")
    assert web.build
    assert before in (web.build.dockerfile_inline or "")
    assert (web.build.dockerfile_inline or "").endswith(after)


@pytest.mark.parametrize(("more", "place"), [({}, "/app/data"), ({"data/prices.csv": "1"}, "/data")])
def test_a_folder_for_data_is_kept_as_a_whole_where_nothing_comes_with_the_code(
    more: dict[str, str], place: str
) -> None:
    (web,) = found({**FLASK, "store.py": "x = sqlite3.connect('data/visits.db')\n", **more}).values()
    assert [(volume.name, volume.path) for volume in web.volumes] == [("data", place)]
    assert linked(web) == ["data/visits.db"] * bool(more)
