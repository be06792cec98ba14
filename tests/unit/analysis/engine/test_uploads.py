"""Files that users have sent are there after the next deployment."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component

MANIFEST = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "multer": "1"}}'
SERVES = "require('express')().listen(4321)\n"


def program(files: dict[str, str]) -> tuple[Component, str]:
    component = next(c for c in analyze(MemoryTree(files)).components if c.build)
    return component, (component.build and component.build.dockerfile_inline) or ""


def test_the_folder_that_uploads_are_laid_into_is_kept() -> None:
    code = f"{SERVES}const upload = require('multer')({{ dest: './public/uploads/' }})"
    component, recipe = program({"package.json": MANIFEST, "a.js": code})
    assert [volume.path for volume in component.volumes] == ["/app/public/uploads"]
    assert "RUN mkdir -p public/uploads && chown -R 1000 public/uploads\nUSER 1000" in recipe


def test_a_route_of_that_name_is_no_folder() -> None:
    component, _ = program({"package.json": MANIFEST, "a.js": f"{SERVES}app.get('/uploads', list)"})
    assert component.volumes == ()


def test_laravel_keeps_and_shows_what_it_stores() -> None:
    files = {
        "composer.json": '{"require": {"laravel/framework": "^11"}}',
        "artisan": "",
        "public/index.php": "<?php",
        "app/Post.php": "<?php $path = $request->file('image')->store('posts', 'public');",
    }
    component, recipe = program(files)
    assert [volume.path for volume in component.volumes] == ["/app/storage/app"]
    assert "ln -s ../storage/app/public public/storage" in recipe


def test_php_moves_them_into_any_folder() -> None:
    code = """<?php
    move_uploaded_file($_FILES['face']['tmp_name'], "../profile_img/" . $name);
    move_uploaded_file($_FILES['logo']['tmp_name'], "images/$name");
    """
    kept = {"profile_img/anna.png": "", "images/logo.png": ""}
    component, _ = program({"index.php": "<?php", "functions/save.php": code, **kept})
    assert [(volume.name, volume.path) for volume in component.volumes] == [("profile-img", "/app/profile_img")]


@pytest.mark.parametrize(
    ("said", "kept"),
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
def test_python_names_the_folder_by_a_setting(said: str, kept: str | None) -> None:
    files = {"requirements.txt": "flask\n", "app.py": "from flask import Flask\napp = Flask(__name__)\n"}
    component, _ = program({**files, "shop/settings.py": f"import os\n{said}\n"})
    assert [volume.path for volume in component.volumes] == [kept] * (kept is not None)


def test_django_has_it_beside_its_manage_py() -> None:
    files = {
        "requirements.txt": "django\n",
        "src/manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        "src/shop/settings.py": "MEDIA_ROOT = BASE_DIR / 'media'",
        "src/shop/wsgi.py": "application = 1",
    }
    component, _ = program(files)
    assert [volume.path for volume in component.volumes] == ["/app/src/media"]


RAILS = {
    "Gemfile": "gem 'rails'\ngem 'sqlite3'\n",
    "config.ru": "run Rails.application",
    "config/storage.yml": "local:\n  service: Disk\n",
}


@pytest.mark.parametrize(
    ("database", "own", "kept"),
    [
        ("storage/production.sqlite3", "", ["/app/storage"]),
        ("db/production.sqlite3", "", ["/data", "/app/storage"]),
        ("storage/production.sqlite3", "FROM ruby\nWORKDIR /rails\nCOPY . .\nEXPOSE 80\n", ["/rails/storage"]),
    ],
)
def test_rails_has_a_folder_for_files_and_databases(database: str, own: str, kept: list[str]) -> None:
    said = f"production:\n  adapter: sqlite3\n  database: {database}\n"
    files = {**RAILS, "config/database.yml": said, **({"Dockerfile": own} if own else {})}
    component, _ = program(files)
    assert [volume.path for volume in component.volumes] == kept


def test_workers_have_the_same_folder() -> None:
    files = {**RAILS, "Procfile": "web: bundle exec puma\njobs: bundle exec sidekiq\nrelease: bin/rails db:migrate\n"}
    analysis = analyze(MemoryTree(files))
    found = {c.name: [(volume.path, volume.owner_component) for volume in c.volumes] for c in analysis.components}
    assert found == {"web": [("/app/storage", None)], "jobs": [("/app/storage", "web")], "release": []}
    assert ("jobs", "web", "volume") in [(edge.from_, edge.to, edge.type) for edge in analysis.edges]


def test_a_folder_that_a_declaration_mounts_is_not_mounted_twice() -> None:
    """No engine takes two volumes at one place."""
    code = "const multer = require('multer'); multer({dest: 'uploads/'}); express().listen(3000)"
    compose = "services: {web: {build: ., volumes: ['./uploads:/app/uploads']}}"
    manifest = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "multer": "1"}}'
    [web] = analyze(MemoryTree({"package.json": manifest, "a.js": code, "compose.yaml": compose})).components
    assert [volume.path for volume in web.volumes] == ["/app/uploads"]
