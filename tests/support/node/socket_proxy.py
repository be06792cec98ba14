"""A proxy in front of the Docker socket that a test can disconnect."""

import contextlib
import socket
import threading
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory


class SocketProxy:
    """A Unix socket proxy. While it is cut, it refuses connections and closes the open ones."""

    def __init__(self, engine: str, path: Path) -> None:
        self._engine = engine
        self._path = path
        self._open: set[socket.socket] = set()
        self._listener: socket.socket | None = None

    @property
    def url(self) -> str:
        return f"unix://{self._path}"

    def restore(self) -> None:
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(self._path))
        self._listener.listen()
        threading.Thread(target=self._accept, args=[self._listener], daemon=True).start()

    def cut(self) -> None:
        if self._listener is None:
            return
        self._path.unlink()
        _close(self._listener)
        self._listener = None
        for each in list(self._open):
            _close(each)

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while True:
                inside, _ = listener.accept()
                outside = socket.socket(socket.AF_UNIX)
                outside.connect(self._engine)
                self._open |= {inside, outside}
                for ends in ((inside, outside), (outside, inside)):
                    threading.Thread(target=self._forward, args=ends, daemon=True).start()

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


def _close(ended: socket.socket) -> None:
    with contextlib.suppress(OSError):
        ended.shutdown(socket.SHUT_RDWR)
    ended.close()


@contextlib.contextmanager
def proxy_docker_socket(docker_url: str) -> Iterator[SocketProxy]:
    """Run a proxy in a short temporary directory, because socket paths are limited to 107 bytes."""
    with TemporaryDirectory(prefix="way-") as folder:
        way = SocketProxy(docker_url.removeprefix("unix://"), Path(folder) / "docker.sock")
        way.restore()
        try:
            yield way
        finally:
            way.cut()
