"""The image that has `client.py` and the client libraries."""

import subprocess
from pathlib import Path

from tests.contract.docker_engine import engine_url

CLIENT_IMAGE = "iarnet-tests/resource-client"


def build_client_image() -> None:
    """Build `CLIENT_IMAGE`. It stays on the engine, so only the first run installs the libraries."""
    argv = ["docker", "--host", engine_url(), "build", "--force-rm", "--tag", CLIENT_IMAGE, Path(__file__).parent]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=280, check=False)
    assert done.returncode == 0, (done.stdout + done.stderr)[-3000:]
