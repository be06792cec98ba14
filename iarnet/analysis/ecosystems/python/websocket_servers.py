"""The options and packages that Gunicorn and Uvicorn need to serve WebSockets."""

import re
from collections.abc import Collection

from iarnet.analysis.ecosystems.python.module_parser import PythonModule

_PLAIN_GUNICORN = re.compile(r"(?<![\w.-])gunicorn(?= )(?!.{0,999} (?:-[kc]|--worker-class|--threads|--config))")
_WORKER_CLASSES = {
    "eventlet": "eventlet",
    "gevent-websocket": "geventwebsocket.gunicorn.workers.GeventWebSocketWorker",
    "gevent": "gevent",
}
"""By package, in the order in which Flask-SocketIO selects its mode (see "Deployment" in its documentation)."""


def add_websocket_worker(start: str, dependencies: Collection[str]) -> str:
    """Return the command with a concurrent worker for Gunicorn, because one socket occupies its default worker."""
    if "flask-socketio" not in dependencies and "flask-sock" not in dependencies:
        return start
    usable = [name for name in _WORKER_CLASSES if name in dependencies and "flask-socketio" in dependencies]
    option = f"--worker-class {_WORKER_CLASSES[usable[0]]}" if usable else "--threads 100"
    return _PLAIN_GUNICORN.sub(f"gunicorn {option}", start, count=1)


def list_websocket_packages(start: str, dependencies: Collection[str], modules: list[PythonModule]) -> list[str]:
    """Return the requirements to add. Those that the project already satisfies change nothing."""
    if re.search(r"(?:-k|--worker-class)[ =]eventlet", start):
        return ["gunicorn<26"]  # The last versions with this worker.
    if re.search(r"(?:-k|--worker-class)[ =]gevent", start):
        return ["packaging"]  # The worker imports it, but not every version of Gunicorn requires it.
    is_used = "channels" in dependencies or any(re.search("(?i)websocket|socketio", each.text) for each in modules)
    return ["websockets"] if is_used and "uvicorn" in dependencies and "wsproto" not in dependencies else []
