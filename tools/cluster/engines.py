"""A Docker engine for each host. Engines share their images by hard links to a cached template."""

import fcntl
import hashlib
import json
import os
import secrets
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tools.cluster.hosts import ClusterError, Host, create_namespace, run_program
from tools.cluster.reaper import remove_engine_data, wait_for_containers
from tools.setup.paths import cache_directory, exclusive_lock

PROGRAMS = ("dockerd", "docker", "unshare", "mount", "cp")
_PACKAGE = Path(__file__).resolve().parent
_TIMEOUT_S = 120
_LOAD_TIMEOUT_S = 900
_TEMPLATE_RETENTION_S = 7 * 24 * 3600


class Engine:
    """A Docker engine on a host. Its firewall rules stay there; its socket is reachable from everywhere."""

    def __init__(self, host: Host, directory: Path) -> None:
        self.host = host
        self.directory = directory
        self.options: list[str] = []
        self.url = f"unix://{directory / 'docker.sock'}"
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Start the engine without waiting for it, unless it is running."""
        if self._process and self._process.poll() is None:
            return
        # Engine 20.10 derives its ID from a key that all engines of a machine would share; later ones have no key.
        has_key = run_program("dockerd", "--version").startswith("Docker version 20.")
        settings = self.directory / "daemon.json"
        settings.write_text(json.dumps({"deprecated-key-path": str(self.directory / "key.json")} if has_key else {}))
        argv = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--propagation=slave"]
        argv += [sys.executable, "-IS", str(_PACKAGE / "engine_init.py")]
        argv += ["dockerd", f"--config-file={settings}", f"--data-root={self.directory / 'data'}"]
        argv += [f"--host={self.url}", "--storage-driver=overlay2", *self.options]
        argv += ["--exec-opt=native.cgroupdriver=cgroupfs", f"--cgroup-parent=/{self.directory.name}"]
        with self.host.enter(), (self.directory / "dockerd.log").open("ab") as log:
            self._process = subprocess.Popen(
                argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", start_new_session=True
            )

    def wait_until_up(self) -> None:
        """Wait until the engine responds. Raises `ClusterError` with the end of its log."""
        assert self._process
        deadline = time.monotonic() + _TIMEOUT_S
        while not self._is_responding():
            if self._process.poll() is not None or time.monotonic() > deadline:
                lines = (self.directory / "dockerd.log").read_text(errors="replace").splitlines()
                raise ClusterError("\n".join(["The Docker engine did not start:", *lines[-15:]]))
            time.sleep(0.05)

    def kill(self) -> None:
        """Kill the engine and its containers, and wait until all of them are gone."""
        if not self._process:
            return
        self._process.kill()
        self._process.wait(_TIMEOUT_S)
        self._process = None
        wait_for_containers(self.directory)

    def docker(self, *words: str) -> str:
        """Run the Docker CLI against this engine and return its output."""
        return run_program("docker", "--host", self.url, *words)

    @property
    def enter_command(self) -> tuple[str, ...]:
        """The prefix of a command that runs in the engine's PID namespace, where its containers' PIDs are valid."""
        assert self._process
        pid = self._process.pid
        return "nsenter", f"--target={pid}", f"--pid=/proc/{pid}/ns/pid_for_children"

    @contextmanager
    def limit_volume_space(self, size: str) -> Iterator[None]:
        """Keep the volumes that are created in the block on a file system of this size, such as `4m`."""
        path = str(self.directory / "data/volumes")
        # `umount` reads /proc/self, which exists only for processes in the engine's PID namespace.
        enter = (*self.enter_command, "--mount")
        run_program(*enter, "mount", "--no-mtab", "--types=tmpfs", f"--options=size={size}", "tmpfs", path)
        try:
            yield
        finally:
            run_program(*enter, "umount", "--no-mtab", "--lazy", path)

    def _is_responding(self) -> bool:
        with suppress(OSError), socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(5)
            connection.connect(self.url.removeprefix("unix://"))
            connection.sendall(b"GET /_ping HTTP/1.0\r\n\r\n")
            return b" 200 " in connection.recv(64)
        return False


@contextmanager
def create_engine(host: Host, template: Path | None = None) -> Iterator[Engine]:
    """Yield an engine that has not started yet, with the images of `template`.

    When the block or the calling process ends, all processes on the host are killed and the engine's data is removed.
    """
    with ExitStack() as stack:
        engine = Engine(host, create_data_directory(stack))
        with open(host.netns, "rb") as namespace:
            reaper = subprocess.Popen(
                [sys.executable, "-Sm", "tools.cluster.reaper", str(namespace.fileno()), engine.directory],
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                pass_fds=[namespace.fileno()],
                cwd=_PACKAGE.parents[1],
                start_new_session=True,
            )
        stack.callback(reaper.communicate, timeout=_TIMEOUT_S)
        stack.callback(engine.kill)
        (engine.directory / "data").mkdir()
        if template:
            with exclusive_lock(template.name):
                # Layers never change, but the engine rewrites the files that list them.
                run_program("cp", "-al", str(template / "overlay2"), str(engine.directory / "data"))
                run_program("cp", "-a", str(template / "image"), str(engine.directory / "data"))
        yield engine


def ensure_template(source_url: str, images: Collection[str]) -> Path:
    """Return a cached data directory with these images of the engine at `source_url`, creating it if necessary."""
    names = sorted(images)
    _pull_missing_images(source_url, names)
    ids = run_program("docker", "--host", source_url, "image", "inspect", "--format={{.Id}}", *names)
    key = hashlib.sha256(f"{names} {run_program('dockerd', '--version')}".encode()).hexdigest()[:16]
    template = _engines_directory() / f"template-{key}"
    record = template / "image-ids"
    with exclusive_lock(template.name):
        if not record.exists() or record.read_text() != ids:
            shutil.rmtree(template, ignore_errors=True)
            _create_template(source_url, names, template)
            record.write_text(ids)
        os.utime(template)
    return template


def _pull_missing_images(source_url: str, images: list[str]) -> None:
    """Pull the images that the engine lacks. From a registry, `make machine` pulls only one tag of each image."""
    docker = ("docker", "--host", source_url)
    for image in images:
        inspected = subprocess.run([*docker, "image", "inspect", image], capture_output=True, timeout=60, check=False)
        if inspected.returncode:
            subprocess.run([*docker, "pull", "--quiet", image], timeout=_LOAD_TIMEOUT_S, check=True)


def _create_template(source_url: str, images: list[str], template: Path) -> None:
    with ExitStack() as stack:
        host = Host(create_namespace(stack))
        host.run("ip", "link", "set", "lo", "up")
        engine = stack.enter_context(create_engine(host))
        engine.start()
        archive = str(engine.directory / "images.tar")
        subprocess.run(
            ["docker", "--host", source_url, "save", "--output", archive, *images],
            check=True,
            timeout=_LOAD_TIMEOUT_S,
        )
        engine.wait_until_up()
        load = ["docker", "--host", engine.url, "load", "--input", archive]
        subprocess.run(load, stdout=subprocess.DEVNULL, check=True, timeout=_LOAD_TIMEOUT_S)
        engine.kill()
        (engine.directory / "data").rename(template)


def create_data_directory(stack: ExitStack) -> Path:
    """Create a directory that is locked as long as `stack` lives, after removing what nobody uses any more.

    It is in the cache, because hard links need one file system and a socket needs a short path.
    """
    with exclusive_lock("engines"):
        for directory in _engines_directory().glob("iarnet-*"):
            with suppress(BlockingIOError, FileNotFoundError), _lock_directory(directory):
                remove_engine_data(directory)
        for template in _engines_directory().glob("template-*"):
            with suppress(FileNotFoundError):
                if template.stat().st_mtime < time.time() - _TEMPLATE_RETENTION_S:
                    shutil.rmtree(template)
        directory = _engines_directory() / f"iarnet-{secrets.token_hex(4)}"
        directory.mkdir()
        stack.enter_context(_lock_directory(directory))
    return directory


@contextmanager
def _lock_directory(directory: Path) -> Iterator[None]:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


def _engines_directory() -> Path:
    directory = cache_directory() / "hosts"
    directory.mkdir(exist_ok=True)
    return directory
