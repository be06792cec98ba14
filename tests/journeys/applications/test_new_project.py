"""A developer deploys a new Django project without settings, uploads a file, and then follows the warnings."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.support.console.browser import launch_chromium
from tests.support.node.harness import HTTP, InstalledNode, run_node
from tests.support.node.repository import Repository, repository
from tools.setup.paths import cache_directory

pytestmark = pytest.mark.timeout(900)

DJANGO, PASSWORD = "django>=5.2,<5.3", "correct-horse-battery"
ADDITIONS = {
    "notes/models.py": "class Note(models.Model):\n    file = models.FileField()\n",
    "notes/admin.py": "from .models import Note\nadmin.site.register(Note)\n",
    "lab/settings.py": "INSTALLED_APPS += ['notes']\nMEDIA_URL = 'media/'\nMEDIA_ROOT = BASE_DIR / 'media'\n",
    "lab/urls.py": "from django.conf import settings\nfrom django.conf.urls.static import static\n"
    "urlpatterns += static(settings.MEDIA_URL, document_root=settings.MEDIA_ROOT)\n",
}


def test_new_project(tmp_path: Path, docker_url: str) -> None:
    source = start_project(tmp_path / "lab")
    with run_node(tmp_path / "node", docker_url, kind=InstalledNode) as node, launch_chromium() as browser:
        first = node.ok("deploy", source.url, timeout_s=600)
        for warning in ("Debug mode is on", "SECRET_KEY is in the repository"):
            assert (first.out + first.err).count(warning) == 1
        assert re.findall(r"^problem: .*\[(.+)\]$", first.out, re.MULTILINE) == ["debug-page"]
        url, page = node.ok("open", "lab").out.strip(), browser.new_page()
        create = ("python", "manage.py", "createsuperuser", "--noinput", "--username=ada", "--email=ada@example.org")
        node.ok("exec", "-a", "lab", "web", "--", "env", f"DJANGO_SUPERUSER_PASSWORD={PASSWORD}", *create)

        page.goto(f"{url}/admin/notes/note/add/")
        page.get_by_label("Username").fill("ada")
        page.get_by_label("Password").fill(PASSWORD)
        page.get_by_role("button", name="Log in").click()
        content = b"<p>first note</p><script>document.body.textContent = 'attacked'</script>"
        page.get_by_label("File:").set_input_files({"name": "note.html", "mimeType": "text/html", "buffer": content})
        page.get_by_role("button", name="Save", exact=True).click()
        expect(page.get_by_text("was added successfully")).to_be_visible()
        expect(page.locator("#header")).to_have_css("display", "flex")

        # The next commit turns debug mode off. The remaining warning is not repeated, but `status` has it.
        source.replace("lab/settings.py", "DEBUG = True", "DEBUG = False").commit()
        second = node.ok("deploy", "lab", "--strict", timeout_s=600)
        assert ["SECRET_KEY" in each.out + each.err for each in (second, node.ok("status", "lab"))] == [False, True]
        page.goto(f"{url}/admin/notes/note/1/change/")
        page.get_by_role("link", name="note.html").click()
        expect(page.locator("body")).to_contain_text("first note")
        assert HTTP.get(f"{url}/static/admin/css/base.css").headers["content-type"] == "text/css"
        for path in ("static/%2e%2e/manage.py", "media/%2e%2e/manage.py", "static//app/manage.py", "media/"):
            assert HTTP.get(f"{url}/{path}").is_client_error


def start_project(directory: Path) -> Repository:
    source = repository(directory, **{"requirements.txt": DJANGO, ".gitignore": "db.sqlite3\n*.pyc\n"})
    uv = shutil.which("uv") or cache_directory() / "uv/bin/uv"

    def run(*words: str) -> None:
        options = ("--no-project", "--isolated", f"--python={sys.executable}", f"--with={DJANGO}")
        subprocess.run([uv, "run", *options, *words], cwd=directory, check=True, timeout=300)

    run("django-admin", "startproject", "lab", ".")
    run("django-admin", "startapp", "notes")
    for path, text in ADDITIONS.items():
        source.write(path, (directory / path).read_text() + text)
    run("python", "manage.py", "makemigrations")
    source.commit()
    return source
