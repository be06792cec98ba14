"""Webhook requests in the formats of the Git hosts, reduced to the fields that matter."""

import hashlib
import hmac
import json
import uuid
from typing import Any, NamedTuple

HOSTS = ("github", "gitlab", "gitea", "bitbucket", "bitbucket-dc")
DELETED = "0" * 40


class Webhook(NamedTuple):
    headers: dict[str, str]
    body: bytes


def sign(host: str, event: str, payload: Any, secret: str) -> Webhook:
    """Return a request with a new delivery ID. `payload` is sent unchanged if it is bytes."""
    body = payload if isinstance(payload, bytes) else json.dumps(payload).encode()
    digest, id = hmac.new(secret.encode(), body, hashlib.sha256).hexdigest(), str(uuid.uuid4())
    github = {"x-github-event": event, "x-github-delivery": id, "x-hub-signature-256": f"sha256={digest}"}
    headers = {
        "github": github,
        "gitea": github | {"x-gitea-event": event, "x-gitea-delivery": id, "x-gitea-signature": digest},
        "gitlab": {"x-gitlab-event": event, "x-gitlab-event-uuid": id, "x-gitlab-token": secret},
        "bitbucket": {"x-event-key": event, "x-request-uuid": id, "x-hub-signature": f"sha256={digest}"},
        "bitbucket-dc": {"x-event-key": event, "x-request-id": id, "x-hub-signature": f"sha256={digest}"},
    }
    return Webhook(headers[host] | {"content-type": "application/json"}, body)


def build_push(host: str, secret: str, commit: str = "a" * 40, branch: str = "main") -> Webhook:
    """Return the push of a commit. `DELETED` deletes the branch."""
    ref, is_deleted = f"refs/heads/{branch}", commit == DELETED
    if host == "bitbucket":
        tip = {"type": "branch", "name": branch, "target": {"hash": commit}}
        change = {"old": tip, "new": None} if is_deleted else {"old": None, "new": tip}
        return sign(host, "repo:push", {"push": {"changes": [change]}}, secret)
    if host == "bitbucket-dc":
        changed = {"ref": {"id": ref}, "toHash": commit, "type": "DELETE" if is_deleted else "UPDATE"}
        return sign(host, "repo:refs_changed", {"changes": [changed]}, secret)
    if host == "gitlab":
        return sign(host, "Push Hook", {"object_kind": "push", "ref": ref, "after": commit}, secret)
    if host == "gitea" and is_deleted:
        return sign(host, "delete", {"ref": branch, "ref_type": "branch"}, secret)
    payload = {"ref": ref, "after": commit, "repository": {"clone_url": "file:///another/repository.git"}}
    return sign(host, "push", payload, secret)


def build_pull_request(
    host: str, secret: str, action: str, *, is_fork: bool = False, minute: int = 0, branch: str = "feature"
) -> Webhook:
    """Return an event of pull request 12 into `main`. `action` is `opened`, `updated` or `closed`."""
    index, source_id = ("opened", "updated", "closed").index(action), 2 if is_fork else 1
    time, is_open = f"2026-01-01T12:{minute:02}:00", action != "closed"
    if host == "gitlab":
        attributes = {
            "iid": 12,
            "action": ("open", "update", "merge")[index],
            "state": "opened" if is_open else "merged",
            "source_branch": branch,
            "target_branch": "main",
            "source_project_id": source_id,
            "target_project_id": 1,
            "updated_at": f"{time.replace('T', ' ')} UTC",
        }
        payload: Any = {"object_kind": "merge_request", "object_attributes": attributes}
        return sign(host, "Merge Request Hook", payload, secret)
    request: dict[str, Any] = {"id": 12, "state": "OPEN" if is_open else "MERGED"}
    if host == "bitbucket":
        request["source"] = {"branch": {"name": branch}, "repository": {"uuid": f"{{{source_id}}}"}}
        request["destination"] = {"branch": {"name": "main"}, "repository": {"uuid": "{1}"}}
        request["updated_on"] = f"{time}.000000+00:00"
        event = ("pullrequest:created", "pullrequest:updated", "pullrequest:fulfilled")[index]
        return sign(host, event, {"pullrequest": request}, secret)
    if host == "bitbucket-dc":
        request["fromRef"] = {"displayId": branch, "repository": {"id": source_id}}
        request["toRef"] = {"displayId": "main", "repository": {"id": 1}}
        event = ("pr:opened", "pr:from_ref_updated", "pr:merged")[index]
        return sign(host, event, {"date": f"{time}+0000", "pullRequest": request}, secret)
    request = {
        "number": 12,
        "state": "open" if is_open else "closed",
        "head": {"ref": branch, "repo": {"id": source_id}},
        "base": {"ref": "main", "repo": {"id": 1}},
        "updated_at": f"{time}Z",
    }
    name = ("opened", "synchronized" if host == "gitea" else "synchronize", "closed")[index]
    return sign(host, "pull_request", {"action": name, "pull_request": request}, secret)
