"""Parsing of the webhook payloads of GitHub, GitLab, Gitea, Bitbucket Cloud and Bitbucket Data Center. Pure.

URLs and commits in a payload are never read. Header names are in lowercase.
"""

import hashlib
import json
from collections.abc import Callable, Iterator, Mapping
from datetime import datetime
from typing import Any
from urllib.parse import parse_qs

from iarnet.apps.push.signatures import EVENT_HEADERS
from iarnet.errors import InvalidInput
from iarnet.models.webhook import Delivery, GitHost, PullRequestAction, PullRequestEvent, PushEvent, WebhookEvent

_ID_HEADERS: Mapping[GitHost, tuple[str, ...]] = {
    "github": ("x-github-delivery",),
    "gitea": ("x-gitea-delivery",),
    "gitlab": ("webhook-id", "idempotency-key", "x-gitlab-event-uuid"),
    "bitbucket": ("x-request-uuid", "x-request-id"),
}
_GITHUB_ACTIONS: Mapping[str, PullRequestAction] = {
    "opened": "opened",
    "reopened": "opened",
    "synchronize": "updated",
    "synchronized": "updated",  # Gitea
    "closed": "closed",
}
_GITLAB_ACTIONS: Mapping[str, PullRequestAction] = {
    "open": "opened",
    "reopen": "opened",
    "update": "updated",
    "close": "closed",
    "merge": "closed",
}
_BITBUCKET_CLOUD_ACTIONS: Mapping[str, PullRequestAction] = {
    "pullrequest:created": "opened",
    "pullrequest:updated": "updated",
    "pullrequest:fulfilled": "closed",
    "pullrequest:rejected": "closed",
}
_BITBUCKET_DATA_CENTER_ACTIONS: Mapping[str, PullRequestAction] = {
    "pr:opened": "opened",
    "pr:from_ref_updated": "updated",
    "pr:merged": "closed",
    "pr:declined": "closed",
    "pr:deleted": "closed",
}
_MAX_LABEL_LENGTH = 100


def parse_delivery(app: str, host: GitHost, headers: Mapping[str, str], body: bytes, now: datetime) -> Delivery:
    """Return the delivery of an authentic request. One without a push or pull request event is `ignored`.

    Raises:
        InvalidInput: The body is not the JSON document that the host sends for the event.
    """
    event = _to_label(headers[EVENT_HEADERS[host]])
    host_id = _to_label(next((headers[name] for name in _ID_HEADERS[host] if name in headers), ""))
    try:
        events = tuple(_PARSERS[host](event, _decode(body)))
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
        raise InvalidInput(
            f"The body is not a valid payload of the {host} event {event!r}.",
            where="body",
            hint="Send the Git host's JSON payload unchanged.",
        ) from None
    # Two pushes can have the same body, and a replayed push only causes a look at the repository. The ID is not
    # signed, so it must not make a replayed pull request event look new.
    is_push = all(isinstance(each, PushEvent) for each in events)
    return Delivery(
        id=compute_delivery_id(host_id.encode() if is_push else b"", body),
        app=app,
        source=host,
        host_id=host_id,
        event=event,
        events=events,
        status="pending" if events else "ignored",
        message="" if events else "The event has no effect on deployments.",
        received_at=now,
    )


def compute_delivery_id(*parts: bytes) -> str:
    """Return 32 hexadecimal digits that identify the parts."""
    return hashlib.sha256(b"\0".join(parts)).hexdigest()[:32]


def _to_label(text: str) -> str:
    return "".join(filter(str.isprintable, text[:_MAX_LABEL_LENGTH]))


def _decode(body: bytes) -> Any:
    """Parse JSON, which GitHub by default wraps in a form."""
    return json.loads(parse_qs(body.decode())["payload"][0] if body.startswith(b"payload=") else body)


def _parse_github(event: str, payload: Any) -> Iterator[WebhookEvent]:
    if event == "push":
        yield _parse_push(payload)
    elif event == "pull_request" and (action := _GITHUB_ACTIONS.get(payload["action"])):
        request = payload["pull_request"]
        head, base = request["head"], request["base"]
        yield PullRequestEvent(
            action=action if request["state"] == "open" else "closed",
            number=request["number"],
            branch=head["ref"],
            base_branch=base["ref"],
            is_fork=_is_fork(head.get("repo"), base["repo"], "id"),
            updated_at=request["updated_at"],
        )


def _parse_gitea(event: str, payload: Any) -> Iterator[WebhookEvent]:
    if event == "delete":
        yield PushEvent(ref=_qualify_ref(payload["ref_type"], payload["ref"]), is_deleted=True)
    yield from _parse_github(event, payload)


def _parse_gitlab(event: str, payload: Any) -> Iterator[WebhookEvent]:
    kind = payload.get("object_kind")
    if kind in ("push", "tag_push"):
        yield _parse_push(payload)
    elif kind == "merge_request" and (action := _GITLAB_ACTIONS.get(payload["object_attributes"].get("action"))):
        request = payload["object_attributes"]
        yield PullRequestEvent(
            action=action if request["state"] == "opened" else "closed",
            number=request["iid"],
            branch=request["source_branch"],
            base_branch=request["target_branch"],
            is_fork=request["source_project_id"] != request["target_project_id"],
            # Older versions write `2026-12-24 18:00:00 UTC`.
            updated_at=datetime.fromisoformat(request["updated_at"].replace(" UTC", "Z")),
        )


def _parse_bitbucket(event: str, payload: Any) -> Iterator[WebhookEvent]:
    if event == "repo:push":
        for change in payload["push"]["changes"]:
            ref = change["new"] or change["old"]
            yield PushEvent(ref=_qualify_ref(ref["type"], ref["name"]), is_deleted=not change["new"])
    elif event == "repo:refs_changed":
        for change in payload["changes"]:
            yield PushEvent(ref=change["ref"]["id"], is_deleted=change["type"] == "DELETE")
    elif action := _BITBUCKET_CLOUD_ACTIONS.get(event):
        request = payload["pullrequest"]
        source, target = request["source"], request["destination"]
        yield PullRequestEvent(
            action=action if request["state"] == "OPEN" else "closed",
            number=request["id"],
            branch=source["branch"]["name"],
            base_branch=target["branch"]["name"],
            is_fork=_is_fork(source.get("repository"), target["repository"], "uuid"),
            updated_at=request["updated_on"],
        )
    elif action := _BITBUCKET_DATA_CENTER_ACTIONS.get(event):
        request = payload["pullRequest"]
        source, target = request["fromRef"], request["toRef"]
        yield PullRequestEvent(
            action=action if request["state"] == "OPEN" else "closed",
            number=request["id"],
            branch=source["displayId"],
            base_branch=target["displayId"],
            is_fork=_is_fork(source.get("repository"), target["repository"], "id"),
            updated_at=datetime.fromisoformat(payload["date"]),
        )


def _parse_push(payload: Any) -> PushEvent:
    """Parse the fields that GitHub, GitLab and Gitea share. A deleted ref points to a commit of only zeros."""
    return PushEvent(ref=payload["ref"], is_deleted=not payload["after"].strip("0"))


def _qualify_ref(kind: str, name: str) -> str:
    return name if name.startswith("refs/") else f"refs/{'heads' if kind == 'branch' else 'tags'}/{name}"


def _is_fork(source: Any, target: Any, key: str) -> bool:
    return not source or source[key] != target[key]


_PARSERS: Mapping[GitHost, Callable[[str, Any], Iterator[WebhookEvent]]] = {
    "github": _parse_github,
    "gitlab": _parse_gitlab,
    "gitea": _parse_gitea,
    "bitbucket": _parse_bitbucket,
}
