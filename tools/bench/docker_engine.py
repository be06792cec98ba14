"""Location of the Docker engine for the benchmarks that need one."""

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


def engine_url() -> str:
    """Return `DOCKER_HOST`, or else the URL of the engine that `make machine` started."""
    if url := os.environ.get("DOCKER_HOST", ""):
        return url
    machine = (sys.executable, str(ROOT / "tools" / "setup" / "machine.py"), "host")
    return subprocess.run(machine, capture_output=True, text=True, check=True).stdout.strip()
