"""Variables from `.env.example`, and programs that require a `.env` file."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

LOADS = "if err := godotenv.Load(); err != nil { log.Fatal(err) }"
GO = {
    "go.mod": "module example.org/kiosk\n\nrequire gorm.io/driver/mysql v1.5.0\n",
    "settings/settings.go": "package settings\n\nfunc Get(name string) string { return os.Getenv(name) }\n",
    "main.go": 'package main\n\nimport "gorm.io/driver/mysql"\n\nfunc main() {\n\t' + LOADS + "\n"
    '\tmysql.Open(settings.Get("STOCK_DB_HOST") + settings.Get("STOCK_LIMIT"))\n'
    '\thttp.ListenAndServe(":80", nil)\n}\n',
}
EXAMPLE = "STOCK_DB_HOST=localhost\nSTOCK_LIMIT=7\nOTHERS_LIMIT=9\n"
DOCKERFILE = "FROM golang:1.23\nWORKDIR /srv\nCOPY . .\nCMD go run .\n"


def first_component(files: dict[str, str]) -> Component:
    return analyze(InMemorySourceTree(files)).components[0]


def test_detects_variables_read_through_a_helper() -> None:
    env = {one.name: one.value for one in first_component({**GO, ".env.example": EXAMPLE}).env}
    assert (env["STOCK_DB_HOST"], env["STOCK_LIMIT"]) == ("mysql", "7")
    assert "OTHERS_LIMIT" not in env


@pytest.mark.parametrize(
    ("files", "path", "text"),
    [
        ({}, "/app/.env", ""),
        ({".env.example": EXAMPLE}, "/app/.env", EXAMPLE),
        ({"Dockerfile": DOCKERFILE}, "/srv/.env", ""),
        ({"Dockerfile": DOCKERFILE, ".env": EXAMPLE}, "/srv/.env", EXAMPLE),
    ],
)
def test_adds_file_for_program_that_requires_it(files: dict[str, str], path: str, text: str) -> None:
    [file] = first_component({**GO, **files}).files
    assert (file.path, file.value) == (path, text)


def test_adds_no_file_otherwise() -> None:
    assert not first_component({**GO, "main.go": GO["main.go"].replace(LOADS, "")}).files


@pytest.mark.parametrize("tool", ["node --env-file=config.env a.js", "env-cmd -f config.env node a.js"])
def test_adds_file_named_in_start_script(tool: str) -> None:
    files = {
        "package.json": f'{{"scripts": {{"start": "{tool}"}}, "dependencies": {{"express": "4"}}}}',
        "a.js": "require('express')().listen(4321)\n",
    }
    [file] = first_component(files).files
    assert (file.path, file.value) == ("/app/config.env", "")
    assert not first_component({**files, "config.env": "A=1\n"}).files
