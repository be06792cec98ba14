"""This build and a later one, with another protocol range and more fields, form a network."""

import json
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

import httpx
import pytest

from iarnet import __version__
from tests.support.node.busybox import application, server
from tests.support.node.checkout import ROOT
from tests.support.node.harness import PROGRAMS, InstalledNode, NodeProcess, until
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import IMAGE, sweeping_client

LATER = "99.0.0"
# By file and class: the condition under which the later build sets a field that it adds.
NEW_FIELDS = {
    ("iarnet/models/network.py", "NodeInfo"): "True",
    ("iarnet/models/instance.py", "Instance"): "True",
    ("iarnet/models/instance.py", "InstanceSpec"): "self.app.startswith('novel')",
    ("iarnet/models/control.py", "ControlClaim"): "False",
    ("iarnet/models/control.py", "ExchangeResponse"): "True",
    ("iarnet/models/provider.py", "ProviderState"): "True",
    ("iarnet/network/membership/protocol.py", "RegisterRequest"): "False",
    ("iarnet/network/membership/protocol.py", "AuthorityResponse"): "True",
    ("iarnet/network/membership/protocol.py", "CertificateResponse"): "True",
}
NEW_FIELD = """
    novelty: str = ""

    def model_post_init(self, context):
        if {}:
            object.__setattr__(self, "novelty", "used")
"""


@pytest.fixture(scope="module")
def later_build(tmp_path_factory: pytest.TempPathFactory) -> Path:
    build = tmp_path_factory.mktemp("later")
    for package in ("activities", "api", "iarnet", "workers", "workflows"):
        shutil.copytree(ROOT / package, build / package)

    def replace(file: str, old: str, new: str) -> None:
        text = (build / file).read_text()
        assert old in text, f"{file} has no {old}"
        (build / file).write_text(text.replace(old, new, 1))

    replace("iarnet/__init__.py", __version__, LATER)
    replace("iarnet/network/compatibility.py", "= ProtocolRange(1, 1)", "= ProtocolRange(1, 2)")
    replace("iarnet/cli/commands/host.py", 'node["region"]', 'node["novelty"]')
    for (file, name), condition in NEW_FIELDS.items():
        text = (build / file).read_text()
        start = text.index(f"class {name}(")
        definition = text[start:].partition("\n\n\n")[0]
        replace(file, definition, definition + NEW_FIELD.format(condition))
    return build


@pytest.mark.parametrize("is_controller_later", [True, False])
def test_application_runs_on_a_peer_of_another_version(
    tmp_path: Path, docker_url: str, repositories: Path, later_build: Path, is_controller_later: bool
) -> None:
    with ExitStack() as stack:

        def start(name: str, host: str, *, is_later: bool, **extra: str) -> NodeProcess:
            addresses = ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")
            extra |= {each: find_free_address() for each in addresses} | {"IARNET_GOSSIP__PRESET": "local"}
            extra |= {"PYTHONPATH": str(later_build)} if is_later else {}
            node = (InstalledNode if is_later else NodeProcess)(tmp_path / name, host, extra=extra)
            stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.up(120)
            return node

        def run(*words: str, fails: bool = False) -> str:
            """Run the CLI of the version that the controller does not have."""
            environment = controller.environment | {"PYTHONPATH": str(ROOT if is_controller_later else later_build)}
            command = [PROGRAMS / "iarnet", *words]
            done = subprocess.run(command, env=environment, cwd=tmp_path, capture_output=True, text=True, timeout=120)
            assert bool(done.returncode) == fails, done.stdout + done.stderr
            return " ".join((done.stderr if fails else done.stdout).split())

        controller = start("controller", "none", is_later=is_controller_later)
        token = json.loads(run("--json", "network", "create"))["token"]
        sharing = {"IARNET_NETWORK__JOIN_TOKEN": token, "IARNET_SHARING__IMAGES": IMAGE}
        lender = start("lender", docker_url, is_later=not is_controller_later, **sharing)
        until(lambda: f"{lender.name} peer active" in run("providers"), "the lender's provider is active")
        assert (__version__ if is_controller_later else LATER) in run("network", "peers").split()

        app = f"mixed-{controller.name}"
        source = application(repositories / app, server(stop_grace_period="0s"))
        run("deploy", source.url, "--name", app)
        assert httpx.get(controller.address(app)).text == "ok\n"
        assert lender.name in run("status", app)
        before = controller.instances(app)
        run("deploy", app)
        assert controller.instances(app) == before, "both versions compute the same spec hashes"
        assert "web" in run("analyze", source.url)

        if is_controller_later:
            refusal = run("deploy", source.url, "--name", f"novel-{controller.name}", fails=True)
            assert f"IARNet {__version__}, which lacks the field `spec.novelty`" in refusal
        else:
            refusal = run("node", "show", fails=True)
            assert f"version {LATER}. The node has {__version__}, which lacks the field `novelty`" in refusal
        run("apps", "rm", app, "--yes")
