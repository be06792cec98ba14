"""Python applications serve their static files, their public uploads and their WebSockets through the gateway."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from websockets.sync.client import connect

from tests.support.node.harness import HTTP, NodeProcess
from tests.support.node.repository import repository

pytestmark = pytest.mark.timeout(600)

ENTRY = "import os\nos.environ.setdefault('DJANGO_SETTINGS_MODULE', 'lab.settings')\n"
SETTINGS = """import os
SECRET_KEY = os.environ["SECRET_KEY"]
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "lab.urls"
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.staticfiles"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3"}}
STATIC_URL = "/static/"
STATICFILES_DIRS = ["assets"]
MEDIA_URL = "/media/"
MEDIA_ROOT = "media"
"""
URLS = """from django.conf import settings
from django.conf.urls.static import static
from django.core.files.base import ContentFile
from django.core.files.storage import default_storage
from django.http import HttpResponse
from django.templatetags.static import static as asset
from django.urls import path, re_path

def save(request):
    return HttpResponse([default_storage.save(name, ContentFile(b"saved")) for name in ("a.txt", "private/a.txt")])

urlpatterns = [path("", lambda request: HttpResponse(asset("site.css"))), path("save", save)]
"""
PUBLIC_URLS = f"""{URLS}
urlpatterns += [path("media/private/<name>", lambda request, name: HttpResponse(status=403))]
urlpatterns += static(settings.MEDIA_URL, document_root=settings.MEDIA_ROOT)
urlpatterns += [re_path("", lambda request: HttpResponse("page"))]
"""
DJANGO = {
    "requirements.txt": "django>=5.2,<5.3\ngunicorn\n",
    "manage.py": f"{ENTRY}from django.core.management import execute_from_command_line as run\nrun()\n",
    "assets/site.css": "body { margin: 0 }",
    "lab/__init__.py": "",
    "lab/urls.py": PUBLIC_URLS,
    "lab/wsgi.py": f"{ENTRY}from django.core.wsgi import get_wsgi_application as get\napplication = get()\n",
}
MANIFEST = """if not os.environ.get("DEBUG"):
    STATIC_ROOT = "collected"
    MIDDLEWARE = ["whitenoise.middleware.WhiteNoiseMiddleware"]
    STORAGES = {
        "default": {"BACKEND": "django.core.files.storage.FileSystemStorage"},
        "staticfiles": {"BACKEND": "whitenoise.storage.CompressedManifestStaticFilesStorage"},
    }
"""
DOCKERFILE = """FROM python:3.12-slim
WORKDIR /srv
COPY . .
RUN pip install -r requirements.txt
EXPOSE 8000
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "lab.wsgi"]
"""
LAYER = """ASGI_APPLICATION = "lab.routing.application"
CHANNEL_LAYERS = {
    "default": {"BACKEND": "channels_redis.core.RedisChannelLayer", "CONFIG": {"hosts": [("127.0.0.1", 6379)]}}
}
"""
# Only the development server can import this router as it is, because it imports a model first.
ROUTER = """from django.contrib.auth.models import User
from channels.generic.websocket import AsyncWebsocketConsumer
from channels.routing import ProtocolTypeRouter
from django.core.asgi import get_asgi_application

class Room(AsyncWebsocketConsumer):
    groups = ["room"]

    async def receive(self, text_data):
        await self.channel_layer.group_send("room", {"type": "post", "text": text_data})

    async def post(self, event):
        await self.send(event["text"])

application = ProtocolTypeRouter({"http": get_asgi_application(), "websocket": Room.as_asgi()})
"""
CHANNELS = {
    "requirements.txt": "django>=5.2,<5.3\nchannels\nchannels-redis\n",
    "lab/settings.py": SETTINGS + LAYER,
    "lab/routing.py": ROUTER,
    "lab/asgi.py": DJANGO["lab/wsgi.py"].replace("wsgi", "asgi"),
}
FLASK = "from flask import Flask\napp = Flask(__name__)\napp.add_url_rule('/', 'home', lambda: 'home')\n"
SOCKETIO = f"{FLASK}from flask_socketio import SocketIO\nsocketio = SocketIO(app)\n"
SOCK = f"""{FLASK}from flask_sock import Sock

@Sock(app).route("/socket.io/")
def greet(socket):
    socket.send("0")
    socket.receive()
"""
FASTAPI = """from fastapi import FastAPI, WebSocket
app = FastAPI()
app.add_api_route("/", lambda: "home")

@app.websocket("/socket.io/")
async def greet(socket: WebSocket):
    await socket.accept()
    await socket.send_text("0")
    await socket.receive()
"""


@pytest.fixture
def app(running: NodeProcess) -> Iterator[str]:
    name = f"site-{running.name}"
    yield name
    running.ok("apps", "rm", name, "--yes", "--delete-data")


def deploy(running: NodeProcess, app: str, directory: Path, files: dict[str, str]) -> tuple[str, str]:
    """Deploy the files, and return the application's URL and the command's output."""
    source = repository(directory / "source", README="")
    for path, text in files.items():
        source.write(path, text)
    source.commit()
    result = running.ok("deploy", source.url, "--name", app, timeout_s=400)
    return running.ok("open", app).out.strip(), result.out + result.err


def check_files(url: str) -> None:
    assert HTTP.get(url + HTTP.get(url).text).text == DJANGO["assets/site.css"]
    HTTP.get(f"{url}/save").raise_for_status()
    assert HTTP.get(f"{url}/media/a.txt").text == "saved"
    for path in ("private/a.txt", "/private/a.txt", "%2e/private/a.txt", "private//a.txt", "private/a.txt/"):
        assert HTTP.get(f"{url}/media/{path}").text != "saved"


@pytest.mark.parametrize(
    "files",
    [
        {"lab/settings.py": SETTINGS, "Dockerfile": DOCKERFILE},
        {
            "requirements.txt": f"{DJANGO['requirements.txt']}whitenoise\n",
            "Procfile": "web: gunicorn lab.wsgi --log-file -\n",
            "lab/settings/__init__.py": "from .base import *\n",
            "lab/settings/base.py": SETTINGS + MANIFEST,
        },
    ],
    ids=["dockerfile", "manifest"],
)
def test_django_serves_its_files(running: NodeProcess, app: str, tmp_path: Path, files: dict[str, str]) -> None:
    check_files(deploy(running, app, tmp_path, DJANGO | files)[0])


def test_private_uploads_are_served_only_on_request(running: NodeProcess, app: str, tmp_path: Path) -> None:
    url, output = deploy(running, app, tmp_path, DJANGO | {"lab/settings.py": SETTINGS, "lab/urls.py": URLS})
    HTTP.get(f"{url}/save").raise_for_status()
    assert HTTP.get(f"{url}/media/a.txt").status_code == 404
    running.ok("deploy", app, *shlex.split(re.findall(r"--env\s+\w+=true", output)[0]), timeout_s=400)
    assert HTTP.get(f"{url}/media/a.txt").text == "saved"


def test_channels_delivers_messages_through_redis(running: NodeProcess, app: str, tmp_path: Path) -> None:
    url, _ = deploy(running, app, tmp_path, DJANGO | CHANNELS)
    address = url.replace("http", "ws", 1)
    with connect(address, proxy=None) as sender, connect(address, proxy=None) as receiver:
        sender.send("hello")
        assert receiver.recv(30) == "hello"
    check_files(url)


@pytest.mark.parametrize(
    ("requirements", "code"),
    [
        ("fastapi uvicorn", FASTAPI),
        ("flask-sock flask", SOCK),
        ("flask-socketio flask", SOCKETIO),
        ("flask-socketio flask eventlet gunicorn", SOCKETIO),
        ("flask-socketio flask gevent", SOCKETIO),
        ("flask-socketio flask gevent-websocket", SOCKETIO),
    ],
    ids=["uvicorn", "sock", "threads", "eventlet", "gevent", "gevent-websocket"],
)
def test_open_sockets_do_not_block_pages(
    running: NodeProcess, app: str, tmp_path: Path, requirements: str, code: str
) -> None:
    url, _ = deploy(running, app, tmp_path, {"requirements.txt": requirements.replace(" ", "\n"), "app.py": code})
    address = f"{url.replace('http', 'ws', 1)}/socket.io/?EIO=4&transport=websocket"
    options = {"proxy": None, "additional_headers": {"Origin": url}}
    with connect(address, **options) as first, connect(address, **options) as second:  # type: ignore[arg-type]
        assert [each.recv(10)[0] for each in (first, second)] == ["0", "0"]
        assert "home" in HTTP.get(url).text
