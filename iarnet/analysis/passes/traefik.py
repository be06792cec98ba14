"""Traefik finds its routes in the labels of containers, for which it asks the engine. No repository may do that: here
it is given the same as a file (https://doc.traefik.io/traefik/reference/routing-configuration/other-providers/docker).
"""

import re
from collections.abc import Iterator
from typing import Any

import yaml

from iarnet.analysis import services
from iarnet.analysis.base import Files
from iarnet.analysis.declarations.yaml_tree import Node, load
from iarnet.analysis.draft import Draft, Findings
from iarnet.models.analysis import Warning
from iarnet.models.component import EnvVar, Port
from iarnet.models.container import MAX_FILE_BYTES, Container, File

Tree = dict[str, Any]

_ROUTES = File(name="labels.yaml", path="/etc/traefik/labels.yaml", value="")
_ASKS = re.compile(r"--providers\.docker\b", re.IGNORECASE)
_READS = re.compile(r"--providers\.file\b", re.IGNORECASE)
_SETTING = "TRAEFIK_PROVIDERS_"
_CONFIGURATION = re.compile(r"/(etc/traefik/)?traefik\.ya?ml")
_NUMBERED = re.compile(r"(.+)\[(\d{1,3})\]")


def prepare(files: Files, findings: Findings) -> None:
    """Before the code is looked at: where labels say that a component listens, it is declared to. Traefik is told to
    read a file, which `route` fills."""
    for draft in findings.drafts:
        ports = draft.facts.get("ports", ())
        said = [value for path, value in _labels(draft) if path[-2:] == ["server", "port"]]
        labelled = {int(value) for value in said if re.fullmatch(r"[1-9][0-9]{0,4}", value)}
        new = sorted(labelled - {port.port for port in ports})
        if new:
            draft.facts["ports"] = (*ports, *(Port(port=port) for port in new if port < 65536))
        if _is_traefik(draft) and (_by_options(draft) or _by_settings(draft) or _by_file(files, draft)):
            draft.add_file(_ROUTES)
            message = f"{draft.name} finds the labels of the other components in a file, not by asking the engine"
            draft.warnings.append(Warning(code="labels-as-file", message=message, severity="info"))


def route(findings: Findings) -> None:
    """Once every component's port is known."""
    for draft in findings.drafts:
        files = draft.facts.get("files", ())
        if _ROUTES not in files:
            continue
        found: Tree = {}
        for other in findings.drafts:
            _add(found, other)
        text = yaml.safe_dump(_listed(found), sort_keys=False)
        others = tuple(file for file in files if file != _ROUTES)
        if len(text.encode()) > MAX_FILE_BYTES:
            draft.warn("labels-too-long", f"{draft.name} does not find the labels of the others: they are too long")
            draft.facts["files"] = others
        else:
            draft.facts["files"] = (*others, _ROUTES.model_copy(update={"value": text}))


def _is_traefik(draft: Draft) -> bool:
    return services.split_image(draft.facts.get("image") or "")[0].split("/")[-1] == "traefik"


def _by_options(draft: Draft) -> bool:
    """On its command line."""
    for name in ("command", "entrypoint"):
        given = draft.facts.get(name) or ()
        kept = tuple(word for word in given if not _ASKS.match(word))
        if kept != given and not any(_READS.match(word) for word in given):
            draft.facts[name] = (*kept, f"--providers.file.filename={_ROUTES.path}")
            return True
    return False


def _by_settings(draft: Draft) -> bool:
    asks = [name for name in draft.env if name.upper().startswith(f"{_SETTING}DOCKER")]
    if not asks or any(name.upper().startswith(f"{_SETTING}FILE") for name in draft.env):
        return False
    for name in asks:
        del draft.env[name]
    reads = f"{_SETTING}FILE_FILENAME"
    draft.env[reads] = EnvVar(name=reads, value=_ROUTES.path)
    return True


def _by_file(files: Files, draft: Draft) -> bool:
    """In a file of the repository, which is replaced by one that says the same but for this."""
    for source, target in draft.facts.get("baked", ()):
        if _CONFIGURATION.fullmatch(target):
            said = _plain(load(files, source))
            providers = said.get("providers") if isinstance(said, dict) else None
            if isinstance(providers, dict) and "docker" in providers and "file" not in providers:
                del providers["docker"]
                providers["file"] = {"filename": _ROUTES.path}
                text = yaml.safe_dump(said, sort_keys=False)
                if len(text) < MAX_FILE_BYTES:
                    changed = File(name="traefik.yaml", path=target, value=text)
                    draft.add_file(changed)
                    return True
    return False


def _plain(node: Node) -> Any:
    if isinstance(node.value, dict):
        return {name: _plain(value) for name, value in node.value.items()}
    return [_plain(item) for item in node.value] if isinstance(node.value, list) else node.value


def _labels(draft: Draft) -> Iterator[tuple[list[str], str]]:
    """Those that lead to the component: the words of each name after `traefik`, and its value."""
    container: Container = draft.facts.get("container", Container())
    labels = {name.lower(): (name, value) for name, value in container.labels.items()}
    if labels.get("traefik.enable", ("", ""))[1].lower() == "false":
        return
    for lower, (name, value) in labels.items():
        if re.match(r"traefik\.(http|tcp|udp)\.(routers|services|middlewares)\.[^.]+\.", lower):
            path = name.split(".")
            words = [word.lower() for word in path]
            keeps = words[2] == "middlewares"  # names of headers
            yield (
                [words[1], words[2], path[3], *(path[4:] if keeps else words[4:])],
                value.replace("@docker", "@file"),
            )


def _add(found: Tree, draft: Draft) -> None:
    """A container without a service of its own has one by its first port; its routers lead to the first."""
    mine: Tree = {}
    for path, value in _labels(draft):
        _put(mine, path, value)
    for protocol, sections in mine.items():
        services = sections.setdefault("services", {draft.name: {}})
        for name in list(services):
            balancer = _below(services[name], "loadbalancer")
            server = _below(balancer, "server")
            del balancer["server"]
            port = server.get("port", draft.port)
            url = server.get("url") or f"{server.get('scheme', 'http')}://{draft.name}:{port}"
            balancer["servers"] = [{"url": url} if protocol == "http" else {"address": f"{draft.name}:{port}"}]
            if port is None:
                del services[name]
        for router in sections.get("routers", {}).values():
            router.setdefault("service", next(iter(services), draft.name))
        for section, named in sections.items():
            found.setdefault(protocol, {}).setdefault(section, {}).update(named)


def _below(tree: Tree, name: str) -> Tree:
    """What is there and no tree is none of Traefik's words."""
    if not isinstance(tree.get(name), dict):
        tree[name] = {}
    below: Tree = tree[name]
    return below


def _put(tree: Tree, path: list[str], value: str) -> None:
    """`tls=true` says nothing more where `tls.certresolver=…` does, too."""
    *above, last = path
    for word in above:
        tree = _below(tree, word)
    tree.setdefault(last, value)


def _listed(tree: Any) -> Any:
    """`domains[0]` and `domains[1]` are a list."""
    if not isinstance(tree, dict):
        return tree
    found: Tree = {}
    for name, value in tree.items():
        numbered = _NUMBERED.fullmatch(name)
        if numbered:
            found.setdefault(numbered[1], []).append(_listed(value))
        else:
            found[name] = _listed(value)
    return found
