"""The refusals of `iarnet node upgrade`."""

import base64
import json
from pathlib import Path

import pytest

from iarnet.cli.install.package import NodePackage
from iarnet.cli.install.upgrade_plan import InstalledNode, describe_node, require_upgradable
from iarnet.errors import ConfirmationRequired, Conflict, NotFound


def describe(database_url: str = "", *members: tuple[str, str, str]) -> InstalledNode:
    """Return a node of version 0.9.1. `members` are names, modes and versions."""
    peers = [
        {"info": {"name": name, "mode": mode, "version": version}, "status": "alive", "verified": True}
        for name, mode, version in members
    ]
    outputs = {"config": json.dumps({"database_url": database_url}), "peers": json.dumps({"peers": peers})}
    facts = {name: base64.b64encode(text.encode()).decode() for name, text in outputs.items()}
    program = "/opt/iarnet/releases/0.9.1-abc/bin/iarnet"
    return describe_node(facts | {"program": program, "schema": "1002_from_1000"}, "ada@one")


def check(node: InstalledNode, version: str, schema: str = "1003", *, is_backed_up: bool = False) -> None:
    require_upgradable(node, NodePackage(Path("node.whl"), f"{version}-def", schema, {}), is_backed_up=is_backed_up)


@pytest.mark.parametrize("program", ["", "/usr/local/lib/iarnet/bin/iarnet"])
def test_another_kind_of_installation_is_refused(program: str) -> None:
    with pytest.raises(NotFound, match="no node that `iarnet node install` has set up"):
        describe_node({"program": program}, "ada@one")


def test_a_downgrade_is_refused() -> None:
    for version in ("0.9.1", "0.10.0", "0.12.0"):
        check(describe(), version)
    with pytest.raises(Conflict, match="cannot be downgraded"):
        check(describe(), "0.9.0")


def test_a_network_skips_no_minor_version() -> None:
    node = describe("", ("two", "Slave", "0.9.0"))
    check(node, "0.10.3")
    with pytest.raises(Conflict, match="which two has"):
        check(node, "0.11.0")


def test_postgresql_is_migrated_only_if_the_node_can_go_back_or_it_is_backed_up() -> None:
    node = describe("postgresql://db/iarnet")
    for schema in ("1002_from_1000", "1003_from_1002", "1004_from_1000"):
        check(node, "0.10.0", schema)
    for schema in ("1003", "1004_from_1003"):
        check(node, "0.10.0", schema, is_backed_up=True)
        with pytest.raises(ConfirmationRequired, match="never restored automatically"):
            check(node, "0.10.0", schema)


def test_a_store_outside_the_data_directory_is_found() -> None:
    urls = ("", "sqlite:////mnt/a.db?timeout=5", "postgresql:///iarnet")
    assert [describe(url).store_file for url in urls] == ["", "/mnt/a.db", ""]


def test_admin_nodes_come_last() -> None:
    node = describe("", ("a", "Master", "0.9.1"), ("c", "Slave", "0.9.1"), ("b", "Slave", "0.9.1"))
    assert [member["info"]["name"] for member in node.members] == ["b", "c", "a"]
