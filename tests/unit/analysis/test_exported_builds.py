"""Committing an exported `iarnet.yaml` changes neither the builds nor where data is kept."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.export_comparison import compare_export
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.yaml_export import export_iarnet_yaml
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.planning.revision_diff import changes_builds_or_data

FLASK = "import sqlite3\nfrom flask import Flask\napp = Flask(__name__)\nsqlite3.connect('{}')\n"
NOTES = {"requirements.txt": "flask\n", "app.py": FLASK.format("app.db")}
DOCKERFILE = "FROM python:3.12\nWORKDIR /srv\nCOPY . .\nEXPOSE 5000\nCMD flask run --host 0.0.0.0\n"
PROJECTS = {
    "database": NOTES,
    "data directory": NOTES | {"app.py": FLASK.format("data/app.db")},
    "uploads": NOTES | {"app.py": NOTES["app.py"] + "UPLOAD_FOLDER = 'uploads'\n"},
    "worker": NOTES | {"Procfile": "web: gunicorn app:app\nworker: python work.py\n", "work.py": ""},
    "release command": NOTES | {"Procfile": "web: gunicorn app:app\nrelease: flask init-db\n"},
    "own image": NOTES | {"Dockerfile": DOCKERFILE},
    "own volume": NOTES | {"Dockerfile": f"{DOCKERFILE}VOLUME /data\n"},
    "compose volume": NOTES | {"compose.yaml": "services: {web: {build: ., volumes: ['data:/data']}}"},
    "ignored directory": {"index.php": "<?php echo 1;", ".gitignore": "/data/\n"},
}


def analyze_with_export(files: dict[str, str]) -> tuple[Analysis, Analysis]:
    before = analyze(InMemorySourceTree(files))
    content, _ = export_iarnet_yaml(before, AppOverrides())
    return before, analyze(InMemorySourceTree(files | {"iarnet.yaml": content}))


@pytest.mark.parametrize("project", PROJECTS)
def test_export_keeps_builds_and_volumes(project: str) -> None:
    before, after = analyze_with_export(PROJECTS[project])
    assert all(each.volumes for each in before.components)
    assert [(c.build, c.volumes) for c in after.components] == [(c.build, c.volumes) for c in before.components]
    assert not changes_builds_or_data(before.components, after.components)


def test_export_of_a_database_and_uploads_needs_no_note() -> None:
    assert compare_export(*analyze_with_export(PROJECTS["uploads"]), AppOverrides()) == ()


def test_other_declared_volume_gets_no_database() -> None:
    declared = {"iarnet.yaml": "components: {web: {root: ., volumes: {store: /store}}}"}
    [web] = analyze(InMemorySourceTree(NOTES | declared)).components
    assert [each.path for each in web.volumes] == ["/store"]
    assert web.build
    assert "ln -s" not in (web.build.dockerfile_inline or "")


def test_lost_rewrite_is_detected() -> None:
    before, after = analyze_with_export({"index.php": "<?php\nmysqli_connect('localhost', 'root', '', 'shop');"})
    assert changes_builds_or_data(before.components, after.components)


def test_export_omits_credentials_in_plain_overrides() -> None:
    compose = "services: {web: {build: ., environment: {LOGIN: 'me:${PASSWORD}'}}}"
    tree = InMemorySourceTree(NOTES | {"Dockerfile": DOCKERFILE, "compose.yaml": compose})
    values = {"web.env.API_KEY": "hunter1", "web.env.MAIL": "smtp://me:hunter2@mail", "web.env.MODE": "fast"}
    overrides = AppOverrides(values=values | {"*.env.PASSWORD": "hunter3", "web.build.args.NPM_TOKEN": "hunter4"})
    analysis = apply_overrides(analyze(tree, variables={"PASSWORD": "hunter3"}), overrides)
    content, _ = export_iarnet_yaml(analysis, overrides)
    assert "hunter" not in content
    assert "MODE: fast" in content
    assert "API_KEY: null" in content
