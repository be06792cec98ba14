"""Each built-in resource type, from its creation to a restore after its data was destroyed."""

from collections.abc import Iterator

import pytest

from iarnet.data.resource_types.catalog import load_builtin_types
from tests.support.data.backups import require_restic
from tests.support.data.resource_client.image import CLIENT_IMAGE, build_client_image, require_server_image
from tests.support.node.harness import NodeProcess
from tests.support.node.repository import repository

pytestmark = pytest.mark.release


APP = "type-client"
DECLARATION = f"components: {{client: {{kind: worker, image: {CLIENT_IMAGE}, health: none}}}}"
# No package source has the server of Qdrant; docs/resource-types.md says so.
TYPES = [name for name, each in load_builtin_types().items() if name != "qdrant" and not each.engine]
TIMEOUT_S = 600.0


@pytest.fixture(scope="module")
def node(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> NodeProcess:
    """Return a node with the application that has a client for each type."""
    require_restic()
    build_client_image()
    source = repository(tmp_path_factory.mktemp("sources") / APP, iarnet_DOT_yaml=DECLARATION)
    running.ok("deploy", source.url, "--name", APP, timeout_s=TIMEOUT_S)
    return running


@pytest.fixture
def resource(node: NodeProcess, type_name: str) -> Iterator[str]:
    """Yield the name of a new resource. It is unbound afterward, because several types set the same variables."""
    require_server_image(load_builtin_types()[type_name])
    name = f"own-{type_name}"
    node.ok("resources", "create", type_name, name, timeout_s=TIMEOUT_S)
    yield name
    node.cli("resources", "unbind", "-a", APP, name, timeout_s=TIMEOUT_S)
    node.cli("resources", "rm", name, "--yes", "--delete-data", timeout_s=TIMEOUT_S)


# A restore alone starts the server three times, and Neo4j needs about 10 CPU-seconds for each start.
@pytest.mark.timeout(900)
@pytest.mark.parametrize("type_name", TYPES)
def test_data_returns_after_the_resource_was_destroyed(node: NodeProcess, type_name: str, resource: str) -> None:
    def run(*words: str) -> str:
        return node.ok(*words, timeout_s=TIMEOUT_S).out

    def store(*words: str) -> list[str]:
        return run("exec", "-a", APP, "client", "--", "python", "/client.py", type_name, *words).split()

    run("resources", "bind", "-a", APP, resource)
    assert store("first", "second") == ["first", "second"]
    backup = node.ok("--json", "backups", "create", resource, timeout_s=TIMEOUT_S).json["id"]
    assert store("unsaved") == ["first", "second", "unsaved"]

    run("resources", "unbind", "-a", APP, resource)
    assert "outside its volumes" not in run("apps", "stop", resource)
    run("resources", "rm", resource, "--yes", "--delete-data")
    assert resource not in node.ok("--json", "volumes", "ls").out

    # The restored resource has a new password, which the server must accept in place of the one in its backup.
    run("backups", "restore", backup)
    run("resources", "bind", "-a", APP, resource)
    assert store("third") == ["first", "second", "third"]
