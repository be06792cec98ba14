"""An application keeps calling its model after a standby has replaced its controller."""

from pathlib import Path

import pytest

from iarnet.models.model_binding import MODELS_APP
from tests.support.inference.fake_engine import run_fake_engine
from tests.support.inference.workloads import ASK, attach_engine, is_router_open, wait_for_model
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode, create_cluster
from tests.support.node.harness import until
from tests.support.node.three_hosts import is_controller, start_three_hosts

pytestmark = pytest.mark.timeout(900)

APP, MODEL, ANSWER = "heir-chat", "org/Tiny:1", "hello 1 2 3"
PLACES = {"old": "local-docker", "standby": "n2", "owner": "n3"}


def test_standby_adopts_an_application_with_its_model(tmp_path: Path, docker_url: str) -> None:
    components = [
        worker(name, placement=f"{{provider: {provider}}}", stop_grace_period="0s")
        for name, provider in PLACES.items()
    ]
    with create_cluster(tmp_path / "nodes") as cluster:
        old, standby, owner = start_three_hosts(cluster)
        with owner.host.enter(), run_fake_engine([MODEL], label="hello") as engine:
            attach_engine(owner, engine, "engine", MODEL)
            wait_for_model(old, MODEL)
            source = application(tmp_path / APP, *components)
            manifest = (source.path / "iarnet.yaml").read_text()
            source.write("iarnet.yaml", f"{manifest}bindings: [{{model: '{MODEL}'}}]\n").commit()
            old.ok("admin", "projects", "create", "lab")
            old.ok("--project=lab", "deploy", source.url, "--set=high_availability=true")
            old.ok("services", "firewall", "deny-egress", APP)
            assert all(is_answered(old, name) for name in PLACES)
            untrusted = f"Without n1, the standby n2 could not call the model {MODEL}."
            until(lambda: untrusted in list_messages(old, "single_points_of_failure"), "the standby is checked")
            assert f"Only n3 serves the model {MODEL}." in list_messages(old, "single_points_of_failure")
            containers = [node.list_containers(APP) for node in (standby, owner)]

            old.kill()
            until(lambda: is_controller(standby, APP), "the standby adopts", 120)
            until(lambda: "network trust add n3" in standby.cli("status", APP).out, "status names the obstacle")
            standby.ok("network", "trust", "add", "n3")
            for name in ("standby", "owner"):
                until(lambda: is_answered(standby, name), f"{name} calls the model")  # noqa: B023
            assert not [each for each in list_messages(standby, "problems") if MODEL in each]
            assert f"Only n3 serves the model {MODEL}." in list_messages(standby, "single_points_of_failure")
            (usage,) = until(lambda: standby.api("GET", "/api/v1/costs?by=model").json()["models"], "it is metered")
            assert (usage["model"], usage["project"], usage["owner"]) == (MODEL, "lab", "n3")

            old.up()
            until(lambda: not is_controller(old, APP), "the old controller yields", 120)
            until(lambda: is_answered(standby, "old"), "the instance on its machine calls the model")
            with old.host.enter():
                until(lambda: not is_router_open(old), "the old controller accepts no key")
            until(lambda: list_router_origins(owner) == ["n2"], "only the adopter serves models on the owner")
            assert [node.list_containers(APP) for node in (standby, owner)] == containers

            until(lambda: is_settled(standby), "the application has healed", 120)
            standby.ok("deploy", APP, "--no-fetch", "--set=owner.env.CHANGED=1")
            assert owner.list_containers(APP) != containers[1]
            assert is_answered(standby, "owner")


def is_answered(controller: ClusterNode, component: str) -> bool:
    return ANSWER in controller.cli("exec", "-a", APP, component, "--", "timeout", "10", "sh", "-c", ASK).out


def is_settled(controller: ClusterNode) -> bool:
    view = controller.api("GET", f"/api/v1/apps/{APP}").json()
    return bool(view["status"] == "running" and view["deployment"]["status"] != "running")


def list_router_origins(owner: ClusterNode) -> list[str]:
    leases = owner.ok("--json", "network", "leases", "ls").json["leases"]
    return [each["origin_name"] for each in leases if each["app"] == MODELS_APP]


def list_messages(controller: ClusterNode, field: str) -> list[str]:
    return [each["message"] for each in controller.api("GET", f"/api/v1/apps/{APP}").json()[field]]
