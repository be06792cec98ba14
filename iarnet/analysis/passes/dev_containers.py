"""Containers that are not part of the application: development containers and host management tools."""

import re
from posixpath import basename

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.backing_services import split_image_reference
from iarnet.analysis.component_names import split_into_word_set
from iarnet.models.container import ContainerOptions

_IDLE_COMMAND = re.compile(r"(?:\S*sh -l?c )?(?:exec )?(?:tail -[fF] /dev/null|sleep (?:infinity|inf|\d{5,})|cat)")
_HOST_TOOLS = split_into_word_set(
    "autoheal cadvisor diun docker-gc docker-socket-proxy dozzle ofelia ouroboros portainer portainer-ce "
    "portainer-ee watchtower"
)
"""Tools that exit or see nothing without the Docker socket, which a repository is never given."""
_DISCOVERY_PROXIES = split_into_word_set(
    "acme-companion caddy-docker-proxy docker-gen letsencrypt-nginx-proxy-companion nginx-proxy "
    "nginx-proxy-letsencrypt"
)
"""Proxies that discover containers through the Docker socket. The gateway replaces them."""
_OLD_TRAEFIK = re.compile(r"(?:\S+/)?traefik:v?1[.-].*")
"""Traefik 1. Later versions can read their routes from a file instead."""


def drop_dev_containers(app: AppDraft) -> None:
    """Drop host management tools, asset watchers and idle development containers.

    An idle container runs its project's start command instead, unless another component already runs the same build.
    """
    for draft in [draft for draft in app.drafts if _is_behind_discovery_proxy(draft)]:
        draft.facts.setdefault("publish", "auto")
    for draft in [draft for draft in app.drafts if _is_host_tool(draft)]:
        if not all(_is_host_tool(other) for other in app.drafts):
            _remove(app, draft, "it manages all containers on a host")
    for draft in [draft for draft in app.drafts if _is_asset_watcher(app, draft)]:
        _remove(app, draft, "it rebuilds assets during development")
    for draft in [draft for draft in app.drafts if _is_idle(draft)]:
        if any(_runs_same_build(draft, other) for other in app.drafts):
            _remove(app, draft, "it is an idle development container")
        else:
            del draft.facts["command"]
            draft.note(
                "idle-command-replaced",
                f"{draft.name} is an idle development container. Its project's start command is used instead.",
            )


def _is_host_tool(draft: ComponentDraft) -> bool:
    image = draft.facts.get("image") or ""
    known = basename(split_image_reference(image)[0]) in _HOST_TOOLS | _DISCOVERY_PROXIES
    return known or _OLD_TRAEFIK.fullmatch(image) is not None


def _is_behind_discovery_proxy(draft: ComponentDraft) -> bool:
    """Return whether the component is reachable only through a proxy that discovers containers."""
    if any(port.publish != "no" for port in draft.facts.get("ports", ())):
        return False
    container: ContainerOptions = draft.facts.get("container", ContainerOptions())
    return "VIRTUAL_HOST" in draft.env or any(name.startswith("traefik.frontend.") for name in container.labels)


def _is_asset_watcher(app: AppDraft, draft: ComponentDraft) -> bool:
    """Return whether the component only builds assets into a developer's working directory.

    In a deployment nothing reads them there; an image includes its own assets.
    """
    command = " ".join(draft.facts.get("command", ()))[:1000]
    isolated = "build" in draft.facts and draft.facts.keys().isdisjoint(("ports", "volumes", "entrypoint"))
    used = any(edge.to == draft.name for edge in app.edges)
    return bool(isolated and not used and _BUILD_WORD.search(command) and _ASSET_WORD.search(command))


_BUILD_WORD = re.compile(r"(?<![\w./])(?:build|compile|watch)(?![\w./=])")
_ASSET_WORD = re.compile(r"(?<![\w./])(?:assets?|css|js|sass|scss|styles?|tailwind(?:css)?|webpack)(?![\w./=])")


def _is_idle(draft: ComponentDraft) -> bool:
    command = " ".join(draft.facts.get("command", ()))
    return bool(_IDLE_COMMAND.fullmatch(command)) and "build" in draft.facts and not draft.facts.get("entrypoint")


def _runs_same_build(draft: ComponentDraft, other: ComponentDraft) -> bool:
    return other is not draft and other.build == draft.facts["build"] and not _is_idle(other)


def _remove(app: AppDraft, draft: ComponentDraft, reason: str) -> None:
    app.drafts.remove(draft)
    app.edges = [edge for edge in app.edges if draft.name not in (edge.from_, edge.to)]
    app.skip_reasons[draft.name] = reason
