"""The image that has `client.py` and the client libraries, and the images of the servers."""

import subprocess
from pathlib import Path

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.data.resource_types.templates import DECLARATION_FILE, render_declaration
from iarnet.models.component import Component
from iarnet.models.resource_type import ResourceType
from tests.conftest import skip_missing
from tests.support.providers.docker_engine import engine_url
from tests.support.tiers import require

CLIENT_IMAGE = "iarnet-tests/resource-client"


def build_client_image() -> None:
    """Build `CLIENT_IMAGE`. It stays on the engine, so only the first run installs the libraries."""
    argv = ["docker", "--host", engine_url(), "build", "--force-rm", "--tag", CLIENT_IMAGE, Path(__file__).parent]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=280, check=False)
    assert done.returncode == 0, (done.stdout + done.stderr)[-3000:]


def analyze_server(resource_type: ResourceType) -> Component:
    """Return the component of a resource with default settings."""
    declaration = render_declaration(resource_type, "main", {})
    return analyze(InMemorySourceTree({DECLARATION_FILE: declaration})).components[0]


def require_server_image(resource_type: ResourceType) -> None:
    """Skip the test unless the engine has the type's default image or can pull it."""
    require("third-party")
    image, docker = analyze_server(resource_type).image or "", ["docker", "--host", engine_url(), "image"]
    for verb in ("inspect", "pull"):
        if subprocess.run([*docker, verb, image], capture_output=True, timeout=200, check=False).returncode == 0:
            return
    skip_missing(f"the image {image} (`python3 tools/setup/machine.py images --all` builds it; some need micromamba)")
