"""Reverse proxies that exist in the repository only as an nginx configuration file."""

import re
from posixpath import basename, dirname

from iarnet.analysis.address_references import find_component_by_host
from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.component_names import make_unique_name, to_component_name
from iarnet.analysis.dockerfiles import instructions
from iarnet.models.component import BuildSpec, Port

_MAX_DEPTH = 3
_UPSTREAM = re.compile(r"\b(?:proxy_pass|grpc_pass|server)\s{1,20}(?:\w{1,80}://)?([A-Za-z][A-Za-z0-9_-]{0,60})[:/;]")
_LISTEN = re.compile(r"^\s{0,40}listen\s{1,20}(?:[\w.:\[\]*]{0,40}:)?(\d{2,5})\b", re.MULTILINE)


def add_nginx_proxies(files: RepoFiles, app: AppDraft) -> None:
    """Add an nginx component for each directory with a configuration that proxies to another component.

    This is skipped if a file declares the whole application, and in directories that already belong to a component.
    """
    if app.declared_by:
        return
    roots = {draft.root for draft in app.drafts}
    for path in files.find_by_suffix((".conf",), depth=_MAX_DEPTH):
        directory = dirname(path) or "."
        text = files.text(path) or ""
        if directory in roots or "proxy_pass" not in text or len(text) > 100_000 or _is_used_by_component(app, path):
            continue
        upstreams = [
            find_component_by_host(app, ComponentDraft(""), host.lower()) for host in _UPSTREAM.findall(text)[:50]
        ]
        if any(upstream and not upstream.service for upstream in upstreams):
            roots.add(directory)
            app.drafts.append(_new_proxy_draft(app, directory, path, text))


def _is_used_by_component(app: AppDraft, path: str) -> bool:
    """Return whether another component's image already includes the file."""
    builds = (draft.build for draft in app.drafts)
    return any(path in (build.dockerfile_inline or "") for build in builds if build)


def _new_proxy_draft(app: AppDraft, directory: str, path: str, text: str) -> ComponentDraft:
    name = to_component_name(basename(directory)) if directory != "." else "proxy"
    draft = ComponentDraft(make_unique_name(name, app.names()), directory)
    listen = _LISTEN.search(text)
    port = int(listen[1]) if listen and int(listen[1]) < 65536 else 80
    line = text.count("\n", 0, listen.start(1)) + 1 if listen else 1
    draft.merge_fact("kind", "web", FieldEvidence("kind", "web", path, 1, 0.7), "nginx_proxy")
    draft.merge_fact("ports", (Port(port=port),), FieldEvidence("ports", str(port), path, line), "nginx_proxy")
    draft.merge_fact(
        "start_command", _START_COMMAND, FieldEvidence("start_command", _START_COMMAND, path, 1, 0.9), "nginx_proxy"
    )
    draft.facts["build"] = BuildSpec(
        context=directory, dockerfile_inline=_nginx_dockerfile(basename(path), port, is_main_config="http {" in text)
    )
    return draft


_START_COMMAND = "nginx -g 'daemon off;'"


def _nginx_dockerfile(name: str, port: int, *, is_main_config: bool) -> str:
    """Return the Dockerfile. A file with an `http` block is the main configuration; any other is an include."""
    target = "/etc/nginx/nginx.conf" if is_main_config else "/etc/nginx/conf.d/default.conf"
    return instructions.join_lines(
        "FROM nginx:stable",
        f"COPY {name} {target}",
        "RUN chown -R 101:101 /var/cache/nginx /var/log/nginx /etc/nginx/conf.d && touch /run/nginx.pid "
        "&& chown 101:101 /run/nginx.pid",
        "USER 101",
        instructions.expose_instruction(port),
        instructions.cmd_instruction(_START_COMMAND),
    )
