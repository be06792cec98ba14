"""A member behind NAT attaches a server, and another member finds its models."""

from pathlib import Path
from typing import Any

from tests.support.inference.fake_engine import run_fake_engine
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until

KEY, SHARED, PRIVATE = "sk-engine-key", "org/shared", "private"


def list_statuses(node: ClusterNode) -> dict[str, str]:
    return {each["name"]: each["status"] for each in node.api("GET", "/api/v1/models").json()["models"]}


def wait_for_models(node: ClusterNode, expected: dict[str, str]) -> None:
    until(lambda: list_statuses(node) == expected, f"{node.name} lists {expected}")


def ask(node: ClusterNode, model: str) -> Any:
    return node.api("POST", "/v1/completions", {"model": model, "prompt": "Hi", "max_tokens": 1})


def test_members_see_the_offered_models_that_answer(tmp_path: Path) -> None:
    (key_file := tmp_path / "key").write_text(f"{KEY}\n")
    with create_cluster(tmp_path / "nodes") as cluster:
        caller = cluster.add_node()
        offered = {"IARNET_AGENT__SUPPORTED_MODELS": f'["{SHARED}", "absent"]'}
        owner = cluster.add_node(cluster.internet.add_host_behind_nat(), **offered)
        start_network(caller, owner)
        assert list_statuses(caller) == {}
        with owner.host.enter(), run_fake_engine([SHARED, PRIVATE], key=KEY) as engine:
            attached = owner.ok("models", "attach", engine.url, "--name", "lab-engine", "--key-file", str(key_file))
            assert f"may now call: {SHARED}\n" in attached.err
            assert list_statuses(owner) == {SHARED: "ready", PRIVATE: "ready"}

            wait_for_models(caller, {SHARED: "untrusted"})
            assert f"`iarnet network trust add {owner.name}`" in " ".join(caller.ok("models", "ls").err.split())
            nodes = caller.api("GET", "/api/discovery/nodes").json()["nodes"]
            assert [each["resources"]["supported_models"] for each in nodes] == [[], [SHARED]]
            caller.ok("network", "trust", "add", owner.name)
            wait_for_models(caller, {SHARED: "ready"})
            (replica,) = caller.ok("--json", "models", "show", SHARED).json["replicas"]
            assert (replica["node"], replica["server"], replica["engine"]) == (owner.name, "lab-engine", "openai")
            assert "openai" in caller.ok("models", "show", SHARED).out
            assert (ask(caller, SHARED).status_code, ask(caller, PRIVATE).status_code) == (200, 404)

            owner.ok("network", "remote-access", "off")
            wait_for_models(caller, {})
            owner.ok("network", "remote-access", "on")
            wait_for_models(caller, {SHARED: "ready"})

            engine.set_status(500)
            wait_for_models(caller, {})
            assert owner.ok("--json", "resources", "show", "lab-engine").json["status"] == "unhealthy"
            owner.down()
            owner.start()
            owner.wait_until_up()
            wait_for_models(owner, {SHARED: "failing", PRIVATE: "failing"})
            engine.set_status(200)
            wait_for_models(caller, {SHARED: "ready"})

            owner.ok("resources", "rm", "lab-engine", "--yes")
            wait_for_models(owner, {})
            wait_for_models(caller, {})
        assert KEY not in owner.log.read_text()
        assert "Traceback" not in owner.log.read_text()
