"""A node removes old images and deleted backups by itself, in workflows whose results say what was removed."""

from pathlib import Path
from typing import Any

from tests.support.data.backups import require_restic
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

APP = "components: {db: {kind: worker, dockerfile: Dockerfile, volumes: {data: /data}, stop_grace_period: 0s}}"


def list_reports(node: NodeProcess, scope: str) -> list[Any]:
    query = f"TemporalScheduledById = 'prune.{scope}.{node.name}' AND ExecutionStatus = 'Completed'"
    ids = (
        run["execution"]["workflowId"] for run in node.temporal("workflow", "list", "-q", query, "-o", "json").json
    )
    return [node.temporal("workflow", "result", "-w", id, "-o", "json").json["result"] for id in ids]


def test_automatic_removals_have_a_history(tmp_path: Path, docker_url: str, repositories: Path) -> None:
    def list_removed(scope: str, key: str) -> list[Any]:
        return [item for report in list_reports(node, scope) for item in report[key] or ()]

    def trigger(scope: str) -> int:
        return node.temporal("schedule", "trigger", "--schedule-id", f"prune.{scope}.{node.name}").code

    require_restic()
    with run_node(tmp_path / "node", docker_url, IARNET_RETENTION__IMAGES="2") as node:
        source = repository(repositories / "attic", iarnet_DOT_yaml=APP)
        for version in range(3):
            source.write("Dockerfile", f'FROM {IMAGE}\nENV V={node.name}-{version}\nCMD ["sleep", "900"]\n').commit()
            node.ok("deploy", source.url, "--name", "attic")
        removed = until(lambda: list_removed("images", "items"), "the oldest image is removed", 120)
        assert [item["app"] for item in removed if item["kind"] == "image"] == ["attic"]
        assert trigger("retention") == 0
        until(lambda: list_reports(node, "retention"), "the hourly Schedule prunes the node", 120)

        node.ok("backups", "targets", "create", "nas", str(tmp_path / "nas"))
        backup = node.ok("--json", "backups", "create", "attic", "--target", "nas").json["id"]
        (tmp_path / "nas").rename(tmp_path / "unmounted")
        node.api("DELETE", f"/api/v1/backups/{backup}").raise_for_status()
        until(lambda: any(each["problems"] for each in list_reports(node, "backups")), "the removal fails", 120)
        (tmp_path / "unmounted").rename(tmp_path / "nas")
        trigger("backups")
        assert until(lambda: list_removed("backups", "backups"), "the Schedule's next run removes it", 120) == [
            backup
        ]
        assert list((tmp_path / "nas").glob("**/snapshots/*")) == []
        until(lambda: "prune.backups" not in node.temporal("schedule", "list").out, "the Schedule is deleted", 120)
