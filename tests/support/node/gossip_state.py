"""The state of a node's `Gossip` workflow, as the Temporal CLI shows it."""

from typing import Any

from tests.support.node.harness import NodeProcess, until


def query_state(node: NodeProcess) -> dict[str, Any]:
    done = node.temporal("workflow", "query", "--workflow-id", f"gossip.{node.name}", "--type", "state", "-o", "json")
    return done.json["queryResult"][0] if done.code == 0 else {}


def wait_for_cursor(node: NodeProcess, cursor: int) -> dict[str, Any]:
    until(lambda: query_state(node).get("cursor") == cursor, f"the cursor is {cursor}")
    return query_state(node)
