"""Migrations, release commands and setup commands run when they are due, and only then."""

import re
import shlex
from pathlib import Path

import pytest

from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, worker
from tests.support.node.command_line import CommandResult
from tests.support.node.harness import HTTP, NodeProcess
from tests.support.node.repository import Repository, repository
from tests.support.release_phase import check_release_phase

_MANAGE = """
import os, sys
from django.core.management import execute_from_command_line

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "lab.settings")
execute_from_command_line(sys.argv)
"""
_SETTINGS = """
import os
import dj_database_url

SECRET_KEY = os.environ["SECRET_KEY"]
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "lab.urls"
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "lab"]
DATABASES = {"default": dj_database_url.parse(os.environ["DATABASE_URL"])}
"""
_URLS = """
from django.contrib.auth.models import Group
from django.http import HttpResponse
from django.urls import path

urlpatterns = [path("", lambda _: HttpResponse("up")), path("runs", lambda _: HttpResponse(Group.objects.count()))]
"""
_COUNTING_MIGRATE = """
import uuid
from django.contrib.auth.models import Group
from django.core.management.commands import migrate

class Command(migrate.Command):
    def handle(self, *args, **options):
        super().handle(*args, **options)
        if not options["check_unapplied"]:
            Group.objects.create(name=uuid.uuid4().hex)
"""
_MIGRATION = "from django.db import migrations\nclass Migration(migrations.Migration): pass\n"
_NOTES_MIGRATION = """
from django.db import migrations

class Migration(migrations.Migration):
    operations = [migrations.RunSQL("CREATE TABLE notes (body text)")]
"""
_NOTES_URLS = """
from django.conf import settings
from django.db import connection

urlpatterns += [
    path("key", lambda _: HttpResponse(settings.SECRET_KEY)),
    path("notes", lambda _: HttpResponse("notes" in connection.introspection.table_names())),
]
"""
_FLASK = """
import sqlite3
from flask import Flask

app = Flask(__name__)

def connect():
    return sqlite3.connect("samples.store", isolation_level=None)

@app.cli.command("prepare")
def prepare():
    connect().executescript("drop table if exists samples; create table samples (label text)")

@app.get("/")
def count():
    return str(connect().execute("select count(*) from samples").fetchone()[0])

@app.post("/")
def add():
    connect().execute("insert into samples values ('a')")
    return ""
"""


def find_remedy(result: CommandResult, key: str) -> list[str]:
    """Return the arguments of the printed command that sets `key`."""
    return shlex.split(re.findall(rf"`iarnet ([^`]*{key}=[^`]*)`", result.out + result.err)[0])


def create_django_project(directory: Path) -> Repository:
    """Return a project whose page `/runs` counts the migrations that have run on its database."""
    return repository(
        directory,
        Procfile="web: python manage.py runserver 0.0.0.0:8000 --noreload\n",
        requirements_DOT_txt="django>=5.2,<5.3\ndj-database-url\npsycopg[binary]\n",
        manage_DOT_py=_MANAGE,
        lab__settings_DOT_py=_SETTINGS,
        lab__urls_DOT_py=_URLS + _NOTES_URLS,
        lab__management__commands__migrate_DOT_py=_COUNTING_MIGRATE,
    )


@pytest.mark.main_path
def test_commands_run_once_and_never_on_a_rollback(running: NodeProcess, repositories: Path) -> None:
    check_release_phase(running.cli, repositories / "released")


def test_django_with_a_procfile_is_migrated_once_per_revision(running: NodeProcess, repositories: Path) -> None:
    def count_runs() -> str:
        return HTTP.get(f"{running.address('lab', 'web')}/runs").text

    source = create_django_project(repositories / "lab")
    running.ok("deploy", source.url, "--name", "lab", "--set", "web.replicas=2", "--set", "web.stop_grace_period=0s")
    assert count_runs() == "1"
    assert {each["restarts"] for each in running.api("GET", "/api/v1/apps/lab/usage").json()["instances"]} == {0}
    source.write("lab/views.py", "").commit()
    running.ok("deploy", "lab")
    assert count_runs() == "2"
    running.ok("rollback", "lab")
    running.ok("scale", "-a", "lab", "web=1")
    assert count_runs() == "2"

    serving = running.instances("lab")
    source.write("lab/migrations/__init__.py", "").write(
        "lab/migrations/0001_a.py", "raise OSError('no way')"
    ).commit()
    failed = running.cli("deploy", "lab")
    assert failed.code != 0
    assert "OSError: no way" in failed.err
    assert (running.instances("lab"), count_runs()) == (serving, "2")

    # A component is known by its name, so its address stands for another host.
    instances = running.api("GET", "/api/v1/apps/lab/instances").json()["instances"]
    [address] = [each["address"] for each in instances if each["component"] == "postgres"]
    url = running.ok("exec", "-a", "lab", "web", "--", "printenv", "DATABASE_URL").out.strip()
    running.api(
        "PUT", "/api/v1/secrets/lab-url", {"value": url.replace("@postgres", f"@{address}")}
    ).raise_for_status()
    source.write("lab/migrations/0001_a.py", _MIGRATION).commit()
    external = running.ok("deploy", "lab", "--secret", "web.env.DATABASE_URL=lab-url")
    assert count_runs() == "2"
    running.ok(*find_remedy(external, "release_command"))
    assert count_runs() == "3"
    source.write("lab/views.py", "# No migration is pending.").commit()
    current = running.ok("deploy", "lab", "--set", "web.release_command=")
    assert ("external database" in current.out + current.err, count_runs()) == (False, "3")


def test_restore_of_an_older_backup_is_migrated_and_keeps_the_signing_key(
    running: NodeProcess, repositories: Path
) -> None:
    def read(*pages: str) -> list[str]:
        return [HTTP.get(f"{running.address('logbook-old', 'web')}/{page}").text for page in pages]

    require_restic()
    source = create_django_project(repositories / "logbook-old")
    running.ok("deploy", source.url, "--name", "logbook-old", "--set", "web.stop_grace_period=0s")
    [key] = read("key")
    assert len(key) >= 32
    backup = running.ok("--json", "backups", "create", "logbook-old").json["id"]
    source.write("lab/migrations/__init__.py", "").write("lab/migrations/0001_notes.py", _NOTES_MIGRATION).commit()
    running.ok("deploy", "logbook-old")
    assert read("runs", "notes") == ["2", "True"]

    restored = running.ok("backups", "restore", backup, "--yes")
    assert read("runs", "notes", "key") == ["2", "True", key]
    remedy = re.findall(r"`iarnet (rollback [^`]*)`", " ".join((restored.out + restored.err).split()))[0]
    running.ok(*remedy.split())
    running.ok("backups", "restore", backup, "--yes")
    assert read("runs", "notes", "key") == ["1", "False", key]

    running.ok("apps", "rm", "logbook-old", "--delete-data", "--yes")
    running.ok("backups", "restore", backup, "--yes")
    assert read("runs", "key") == ["1", key]


def test_restore_of_a_resource_runs_the_release_command_of_its_client(
    running: NodeProcess, repositories: Path
) -> None:
    def redis(*words: str) -> str:
        return running.ok("exec", "-a", "counting", "web", "--", "sh", "-c", " ".join((client, *words))).out.strip()

    require_restic()
    client = 'redis-cli --no-auth-warning -u "$REDIS_URL"'
    source = application(repositories / "counting", worker("web", image="redis:7", stop_grace_period="0s"))
    running.ok("deploy", source.url, "--name", "counting")
    running.ok("resources", "create", "redis", "tallies")
    running.ok("resources", "bind", "-a", "counting", "tallies")
    redis("set runs 10")
    backup = running.ok("--json", "backups", "create", "tallies").json["id"]
    redis("set runs 20")
    running.ok("deploy", "counting", "--set", f"web.release_command={client} incr runs")
    assert redis("get runs") == "21"
    running.ok("backups", "restore", backup, "--yes")
    assert redis("get runs") == "11"


def test_failure_offers_the_documented_setup_command(running: NodeProcess, repositories: Path) -> None:
    """The analysis does not recognize the SQLite file by its name, so the release phase has to find it."""
    source = repository(
        repositories / "samples",
        requirements_DOT_txt="flask\n",
        app_DOT_py=_FLASK,
        README_DOT_md="```sh\npip install -r requirements.txt\n(env) $ flask prepare\nflask run\n```\n",
    )
    failed = running.cli("deploy", source.url, "--name", "samples")
    assert failed.code != 0
    running.ok(
        *find_remedy(CommandResult(failed.code, "", failed.err.rpartition("server errors")[2]), "setup_command")
    )
    url = running.address("samples")
    HTTP.post(url).raise_for_status()
    source.write("version.py", "").commit()
    running.ok("deploy", "samples")
    assert HTTP.get(url).text == "1"
