"""The CLI, the API and gRPC return the same analysis document."""

import secrets
from collections.abc import Iterator
from typing import Any

import grpc
import pytest

from iarnet.analysis.json_output import analysis_to_json
from iarnet.analysis.service import proto_mapping, response_parser
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import Repository, example

pytestmark = pytest.mark.main_path


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """A node that uses its own gRPC service as its external analyzer."""
    folder = tmp_path_factory.mktemp("node")
    address = f"127.0.0.1:{9100 + secrets.randbelow(800)}"  # below the ephemeral port range
    extra = {
        "IARNET_PEER_LISTEN_ADDR": address,
        "IARNET_ANALYSIS__ADDRESS": address,
        "IARNET_ANALYSIS__TIMEOUT_S": "90",
        "IARNET_ANALYSIS__TOKEN_FILE": str(folder / "data" / "token"),
        "IARNET_GATEWAY__ENABLED": "false",
    }
    made = NodeProcess(folder, "none", extra=extra)
    try:
        made.up()
        until((made.data / "grpc_address").exists, f"gRPC answers: {made.tail()}")
        yield made
    finally:
        made.cleanup()


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Repository:
    return example("shop", tmp_path_factory.mktemp("repositories"))


@pytest.fixture(scope="module")
def local_analysis(node: NodeProcess, shop: Repository) -> dict[str, Any]:
    """The analysis that the CLI computes without a node."""
    found: dict[str, Any] = node.ok("analyze", str(shop.path), "--ref=HEAD", "--json").json
    assert len(found["components"]) > 3
    return found


def over_grpc(node: NodeProcess, path: str) -> dict[str, Any]:
    metadata = [("authorization", f"Bearer {node.token}")]
    with grpc.insecure_channel(node.environment["IARNET_PEER_LISTEN_ADDR"]) as channel:
        call = channel.unary_unary(proto_mapping.ANALYZE_CODE_METHOD)
        answer = call(proto_mapping.encode_analysis_request(path), metadata=metadata, timeout=60)
    return analysis_to_json(response_parser.parse_analysis(proto_mapping.decode_analysis_response(answer)))


def test_analyzes_repository_without_importing(
    node: NodeProcess, shop: Repository, local_analysis: dict[str, Any]
) -> None:
    answer = node.api("POST", "/api/v1/analyses", {"url": shop.url})
    assert (answer.status_code, answer.json()) == (200, local_analysis)
    assert node.ok("analyze", shop.url, "--json").json == local_analysis
    assert node.api("GET", "/api/v1/apps").json()["apps"] == []
    assert list((node.data / "workspaces" / "analyses").iterdir()) == []


def test_rejects_paths_outside_the_workspace(node: NodeProcess) -> None:
    for path in ("nothing.git", ".keys", "/etc"):
        with pytest.raises(grpc.RpcError):
            over_grpc(node, path)


def test_analyzes_imported_application(node: NodeProcess, shop: Repository, local_analysis: dict[str, Any]) -> None:
    node.ok("apps", "import", shop.url, "--name", "said-alike")
    assert over_grpc(node, "said-alike.git") == local_analysis
    assert node.ok("analyze", "said-alike", "--json").json == local_analysis
    documented = node.api("POST", "/application/apps/said-alike/analyze").json()
    fields = ("id", "name", "type", "language", "framework")
    assert [{name: each[name] for name in fields} for each in documented["components"]] == [
        {name: each[name] for name in fields} for each in local_analysis["components"]
    ]
    edges = [{name: each[name] for name in ("from", "to", "type")} for each in local_analysis["dag"]["edges"]]
    assert documented["dag"]["edges"] == edges


@pytest.mark.parametrize(
    ("body", "status", "code"),
    [
        ({"url": "ftp://example.org/x"}, 400, "InvalidUrl"),
        ({"url": "https://example.org/x.git", "subdir": "../x"}, 400, "InvalidInput"),
        ({"url": "https://example.org/x.git", "credential": "none"}, 404, "NotFound"),
        ({"url": "file:///no/such/repository"}, 404, "RepositoryNotFound"),
    ],
)
def test_reports_invalid_sources(node: NodeProcess, body: dict[str, str], status: int, code: str) -> None:
    answer = node.api("POST", "/api/v1/analyses", body)
    assert (answer.status_code, answer.json()["code"]) == (status, code)
    assert answer.json()["hint"]
