"""Measure when a restarted node resumes a change."""

import json
from datetime import datetime

from tests.support.node.harness import NodeProcess, until


def measure_resume_s(node: NodeProcess, app: str, since: datetime) -> float:
    """Return the seconds from `since` until a worker started a task of the change, from Temporal's history."""

    def look() -> str:
        pending = json.loads(_query_workflow(node, "describe", app)).get("pendingActivities", [])
        starts = [activity["lastStartedTime"] for activity in pending if activity.get("lastStartedTime")]
        events = json.loads(_query_workflow(node, "show", app))["events"]
        starts += [event["eventTime"] for event in events if event["eventType"].endswith("_TASK_STARTED")]
        return min((start for start in starts if _time(start) > since), default="")

    return (_time(until(look, f"the change of {app} resumes")) - since).total_seconds()


def _query_workflow(node: NodeProcess, verb: str, app: str) -> str:
    return node.temporal("workflow", verb, "--workflow-id", f"change.{app}", "--output", "json").out


def _time(text: str) -> datetime:
    return datetime.fromisoformat(text)
