"""`make release` builds every artifact, and a failed build leaves none."""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import docker
import pytest
import yaml
from packaging.utils import canonicalize_name

from iarnet import __version__
from tests.conftest import skip_missing
from tests.e2e.node.test_installation import run
from tests.support.node.checkout import copy_checkout

pytestmark = [pytest.mark.timeout(1500), pytest.mark.release]

NAME, IMAGE = f"iarnet-{__version__}", f"iarnet:{__version__}"
NODE_WHEEL, CLIENT_WHEEL = f"{NAME}-py3-none-any.whl", f"iarnet_client-{__version__}-py3-none-any.whl"
ARTIFACTS = {NODE_WHEEL, CLIENT_WHEEL, f"{NAME}-image.tar", f"{NAME}.tgz", f"{NAME}.cdx.json"}
LIST_DISTRIBUTIONS = "import importlib.metadata as m\nfor d in m.distributions(): print(d.name, d.version)"


@pytest.fixture
def checkout(tmp_path: Path) -> Iterator[Path]:
    if not shutil.which("micromamba"):
        skip_missing("micromamba")
    yield tmp_path / "checkout"
    shutil.rmtree(tmp_path / "checkout", ignore_errors=True)


@pytest.fixture
def engine(docker_url: str) -> Iterator[docker.DockerClient]:
    """Yield a client, and afterwards return the release's tag to the image that had it before."""
    with closing(docker.DockerClient(docker_url, timeout=600)) as client:
        previous = client.images.list(IMAGE)
        yield client
        with suppress(docker.errors.ImageNotFound):
            if previous:
                previous[0].tag(IMAGE)
            else:
                client.images.remove(IMAGE, noprune=True)


def list_packages(bill: dict[str, Any], kind: str) -> set[tuple[str, str]]:
    found = (each for each in bill["components"] if each.get("purl", "").startswith(f"pkg:{kind}/"))
    return {("/".join(filter(None, (each.get("group"), each["name"]))), each.get("version", "")) for each in found}


def read_packages(engine: docker.DockerClient, *command: str) -> set[tuple[str, str]]:
    output = engine.containers.run(IMAGE, entrypoint=list(command), remove=True, network_mode="none")
    return {(name, version) for name, version in map(str.split, output.decode().splitlines())}


def normalize(packages: set[tuple[str, str]]) -> set[tuple[str, str]]:
    return {(canonicalize_name(name), version) for name, version in packages}


def test_release_is_complete_or_absent(checkout: Path, engine: docker.DockerClient, docker_url: str) -> None:
    commit, release = copy_checkout(checkout), checkout / "dist" / "release"

    run("make", "-C", checkout, "release", env=os.environ | {"DOCKER_HOST": docker_url})

    assert {path.name for path in release.iterdir()} == {*ARTIFACTS, "SHA256SUMS"}
    checked = run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=release)
    assert {line.partition(":")[0] for line in checked.splitlines()} == ARTIFACTS
    assert run("git", "tag", cwd=checkout) == ""
    with zipfile.ZipFile(release / NODE_WHEEL) as node, zipfile.ZipFile(release / CLIENT_WHEEL) as client:
        assert "api/console/static/index.html" in node.namelist()
        assert "iarnet/__main__.py" in client.namelist()
    with tarfile.open(release / f"{NAME}.tgz") as chart:
        assert "iarnet/templates/statefulset.yaml" in chart.getnames()
        assert (
            "{repository}:{tag}".format(**yaml.safe_load(chart.extractfile("iarnet/values.yaml"))["image"]) == IMAGE
        )

    # From here on, the tag comes from the archive.
    engine.images.remove(IMAGE, noprune=True)
    run("docker", "--host", docker_url, "load", "--input", release / f"{NAME}-image.tar")
    assert b"deploy" in engine.containers.run(IMAGE, ["--help"], remove=True, network_mode="none")

    text = (release / f"{NAME}.cdx.json").read_text()
    assert str(checkout) not in text
    bill = json.loads(text)
    assert bill["metadata"]["component"]["properties"] == [{"name": "iarnet:commit", "value": commit}]
    debian = read_packages(engine, "dpkg-query", "--show", "--showformat=${Package} ${Version}\n")
    assert "restic" in dict(debian)
    assert debian - list_packages(bill, "deb") == set()
    python = normalize(read_packages(engine, "python", "-I", "-c", LIST_DISTRIBUTIONS))
    assert python - normalize(list_packages(bill, "pypi")) == set()
    pins = re.findall(r"^([\w.-]+)(?:\[.*\])?==([^ ;]+)", (checkout / "requirements.lock").read_text(), re.MULTILINE)
    unlocked = {each for each in python - normalize(set(pins)) if each[0] not in ("pip", "setuptools")}
    assert unlocked == {("iarnet", __version__)}
    console, npm = json.loads((checkout / "web" / "package.json").read_text()), list_packages(bill, "npm")
    assert set(console["dependencies"].items()) - npm == set()
    assert "vitest" not in dict(npm)

    # Without an engine, the next build fails after the wheels and the chart.
    command = [sys.executable, checkout / "tools" / "setup" / "distribution.py", "release"]
    environment = os.environ | {"DOCKER_HOST": f"unix://{checkout}/absent.sock"}
    failed = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=600, check=False)
    assert (failed.returncode, f"Cannot build the image {IMAGE}" in failed.stderr) == (1, True), failed.stderr
    assert list((checkout / "dist").iterdir()) == []
