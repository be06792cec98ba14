"""An S3 server for tests: SeaweedFS on loopback, or on a host of the test."""

import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path

import httpx

from tests.conftest import skip_missing
from tests.support.node.harness import until
from tests.support.node.hosts import Host
from tests.support.tiers import require

ACCESS_KEY, SECRET_KEY = "test-access-key", "test-secret-key"
_SETUP = Path(__file__).parents[3] / "tools" / "setup" / "machine.py"
_SERVERS = ("master", "volume", "filer", "s3")


@contextmanager
def run_s3_server(directory: Path, host: Host | None = None) -> Iterator[str]:
    """Run the server for the block, and yield its URL."""
    require("third-party")
    found = subprocess.run([sys.executable, _SETUP, "seaweedfs"], capture_output=True, text=True, timeout=900)
    if found.returncode:
        skip_missing("SeaweedFS")
    directory.mkdir()
    ip, enter = (host.ip, host.enter) if host else ("127.0.0.1", nullcontext)
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2 * len(_SERVERS))]
        options = [f"-{server}.{kind}" for server in _SERVERS for kind in ("port", "port.grpc")]
        ports = {option: each.getsockname()[1] for option, each in zip(options, sockets, strict=True)}
    command = [Path(found.stdout.splitlines()[-1], "weed"), "server", "-s3", f"-dir={directory}", f"-ip={ip}"]
    command += ["-s3.port.iceberg=0", "-master.telemetry=false", "-master.volumeSizeLimitMB=16", "-volume.max=64"]
    environment = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
    url = f"http://{ip}:{ports['-s3.port']}"
    with enter(), (directory / "server.log").open("wb") as log:
        arguments = [*command, *(f"{option}={port}" for option, port in ports.items())]
        process = subprocess.Popen(arguments, env=environment, cwd=directory, stdout=log, stderr=log)
    try:
        with enter():
            until(lambda: _responds(url), f"the S3 server responds; see {log.name}", 200)
        yield url
    finally:
        process.kill()
        process.wait(60)


def _responds(url: str) -> bool:
    try:
        return httpx.get(url, timeout=10, trust_env=False).status_code == 403
    except httpx.TransportError:
        return False
