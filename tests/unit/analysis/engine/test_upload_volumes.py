"""Uploaded files survive a deployment."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

MANIFEST = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "multer": "1"}}'
SERVER = "require('express')().listen(4321)\n"


def analyze_project(files: dict[str, str]) -> tuple[Component, str]:
    component = next(c for c in analyze(InMemorySourceTree(files)).components if c.build)
    return component, (component.build and component.build.dockerfile_inline) or ""


def test_persists_upload_directory() -> None:
    code = f"{SERVER}const upload = require('multer')({{ dest: './public/uploads/' }})"
    component, dockerfile = analyze_project({"package.json": MANIFEST, "a.js": code})
    assert [volume.path for volume in component.volumes] == ["/app/public/uploads"]
    assert "RUN mkdir -p public/uploads && chown -R 1000 public/uploads\nUSER 1000" in dockerfile


def test_uploads_route_is_not_a_directory() -> None:
    component, _ = analyze_project({"package.json": MANIFEST, "a.js": f"{SERVER}app.get('/uploads', list)"})
    assert component.volumes == ()


def test_persists_and_links_laravel_storage() -> None:
    files = {
        "composer.json": '{"require": {"laravel/framework": "^11"}}',
        "artisan": "",
        "public/index.php": "<?php",
        "app/Post.php": "<?php $path = $request->file('image')->store('posts', 'public');",
    }
    component, dockerfile = analyze_project(files)
    assert [volume.path for volume in component.volumes] == ["/app/storage/app"]
    assert "ln -s ../storage/app/public public/storage" in dockerfile


def test_persists_target_of_move_uploaded_file() -> None:
    code = """<?php
    move_uploaded_file($_FILES['face']['tmp_name'], "../profile_img/" . $name);
    move_uploaded_file($_FILES['logo']['tmp_name'], "images/$name");
    """
    images = {"profile_img/anna.png": "", "images/logo.png": ""}
    component, _ = analyze_project({"index.php": "<?php", "functions/save.php": code, **images})
    assert [(volume.name, volume.path) for volume in component.volumes] == [("profile-img", "/app/profile_img")]


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ("MEDIA_ROOT = os.path.join(BASE_DIR, 'media')", "/app/media"),
        ("MEDIA_ROOT = BASE_DIR / 'files' / 'sent'", "/app/files/sent"),
        ("MEDIA_ROOT = os.getenv('MEDIA_ROOT', os.path.join(BASE_DIR, 'mediafiles'))", "/app/mediafiles"),
        ("app.config['UPLOAD_FOLDER'] = 'static/uploads/'", "/app/static/uploads"),
        ("UPLOAD_FOLDER = os.path.join(app.root_path, 'static', 'faces')", "/app/shop/static/faces"),
        ("MEDIA_ROOT = getattr(settings, 'MEDIA_ROOT', os.path.join(BASE_DIR, 'sent')).rstrip('/')", "/app/sent"),
        ("MEDIA_ROOT = '/srv/media'", None),
        ("MEDIA_ROOT = os.environ['MEDIA_ROOT']", None),
    ],
)
def test_persists_python_media_root(config: str, expected: str | None) -> None:
    files = {"requirements.txt": "flask\n", "app.py": "from flask import Flask\napp = Flask(__name__)\n"}
    component, _ = analyze_project({**files, "shop/settings.py": f"import os\n{config}\n"})
    assert [volume.path for volume in component.volumes] == [expected] * (expected is not None)


def test_django_media_root_is_relative_to_manage_py() -> None:
    files = {
        "requirements.txt": "django\n",
        "src/manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        "src/shop/settings.py": "MEDIA_ROOT = BASE_DIR / 'media'",
        "src/shop/wsgi.py": "application = 1",
    }
    component, _ = analyze_project(files)
    assert [volume.path for volume in component.volumes] == ["/app/src/media"]


RAILS = {
    "Gemfile": "gem 'rails'\ngem 'sqlite3'\n",
    "config.ru": "run Rails.application",
    "config/storage.yml": "local:\n  service: Disk\n",
}


@pytest.mark.parametrize(
    ("database", "dockerfile", "expected"),
    [
        ("storage/production.sqlite3", "", ["/app/storage"]),
        ("db/production.sqlite3", "", ["/data", "/app/storage"]),
        ("storage/production.sqlite3", "FROM ruby\nWORKDIR /rails\nCOPY . .\nEXPOSE 80\n", ["/rails/storage"]),
    ],
)
def test_persists_rails_storage(database: str, dockerfile: str, expected: list[str]) -> None:
    config = f"production:\n  adapter: sqlite3\n  database: {database}\n"
    files = {**RAILS, "config/database.yml": config, **({"Dockerfile": dockerfile} if dockerfile else {})}
    component, _ = analyze_project(files)
    assert [volume.path for volume in component.volumes] == expected


def test_workers_share_the_volume() -> None:
    files = {**RAILS, "Procfile": "web: bundle exec puma\njobs: bundle exec sidekiq\nrelease: bin/rails db:migrate\n"}
    analysis = analyze(InMemorySourceTree(files))
    found = {c.name: [(volume.path, volume.owner_component) for volume in c.volumes] for c in analysis.components}
    assert found == {"web": [("/app/storage", None)], "jobs": [("/app/storage", "web")]}
    assert ("jobs", "web", "volume") in [(edge.from_, edge.to, edge.type) for edge in analysis.edges]


def test_declared_mount_is_not_duplicated() -> None:
    """Docker rejects two volumes at the same path."""
    code = "const multer = require('multer'); multer({dest: 'uploads/'}); express().listen(3000)"
    compose = "services: {web: {build: ., volumes: ['./uploads:/app/uploads']}}"
    manifest = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "multer": "1"}}'
    [web] = analyze(InMemorySourceTree({"package.json": manifest, "a.js": code, "compose.yaml": compose})).components
    assert [volume.path for volume in web.volumes] == ["/app/uploads"]


@pytest.mark.parametrize(
    ("directory", "arguments", "setting", "expected"),
    [
        ("", "upload_to='docs/%Y/'", "", [("app-docs", "/app/docs", "directory")]),
        ("src/", "_('File'),\n upload_to='docs'", "", [("app-src-docs", "/app/src/docs", "directory")]),
        ("", "upload_to=choose_path", "", [("app", "/app", "directory")]),
        ("", "", "", [("app", "/app", "directory")]),
        ("", "storage=bucket", "", []),
        ("", "upload_to='docs/'", "MEDIA_ROOT = BASE_DIR / 'media'", [("media", "/app/media", None)]),
    ],
)
def test_persists_file_fields(directory: str, arguments: str, setting: str, expected: list[object]) -> None:
    project = {
        "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        "shop/settings.py": setting,
        "shop/wsgi.py": "application = 1",
        "docs/models.py": f"class Doc(models.Model):\n    file = models.FileField({arguments})\n",
    }
    component, _ = analyze_project({"requirements.txt": "django"} | {directory + k: v for k, v in project.items()})
    assert [(volume.name, volume.path, volume.seed) for volume in component.volumes] == expected
