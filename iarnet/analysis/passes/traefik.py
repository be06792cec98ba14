"""Conversion of Traefik's Docker labels to a file provider configuration.

Traefik normally reads container labels through the Docker socket, which a repository is never given. See
https://doc.traefik.io/traefik/reference/routing-configuration/other-providers/docker.
"""

import re
from collections.abc import Iterator
from typing import Any

import yaml

from iarnet.analysis import backing_services
from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.yaml_tree import YamlNode, load_yaml
from iarnet.models.component import EnvVar, Port
from iarnet.models.container import MAX_FILE_BYTES, ContainerFile, ContainerOptions

_ConfigTree = dict[str, Any]

_ROUTES_FILE = ContainerFile(name="labels.yaml", path="/etc/traefik/labels.yaml", value="")
_DOCKER_PROVIDER_OPTION = re.compile(r"--providers\.docker\b", re.IGNORECASE)
_FILE_PROVIDER_OPTION = re.compile(r"--providers\.file\b", re.IGNORECASE)
_PROVIDER_ENV_PREFIX = "TRAEFIK_PROVIDERS_"
_CONFIG_PATH = re.compile(r"/(etc/traefik/)?traefik\.ya?ml")
_INDEXED_KEY = re.compile(r"(.+)\[(\d{1,3})\]")


def use_traefik_file_provider(files: RepoFiles, app: AppDraft) -> None:
    """Declare the ports that Traefik labels name, and switch Traefik from the Docker provider to a file.

    This must run before the source code is inspected. `write_traefik_routes` fills in the file later.
    """
    for draft in app.drafts:
        ports = draft.facts.get("ports", ())
        port_labels = [value for path, value in _routing_labels(draft) if path[-2:] == ["server", "port"]]
        labeled = {int(value) for value in port_labels if re.fullmatch(r"[1-9][0-9]{0,4}", value)}
        new = sorted(labeled - {port.port for port in ports})
        if new:
            draft.facts["ports"] = (*ports, *(Port(port=port) for port in new if port < 65536))
        if _is_traefik(draft) and (
            _switch_in_command(draft) or _switch_in_env(draft) or _switch_in_config_file(files, draft)
        ):
            draft.add_file(_ROUTES_FILE)
            message = f"{draft.name} reads the other components' labels from a file instead of the Docker socket."
            draft.note("labels-as-file", message)


def write_traefik_routes(_files: RepoFiles, app: AppDraft) -> None:
    """Write the routes from all components' labels to Traefik's file. Every component's port must be known."""
    for draft in app.drafts:
        files = draft.facts.get("files", ())
        if _ROUTES_FILE not in files:
            continue
        found: _ConfigTree = {}
        for other in app.drafts:
            _add_routes(found, other)
        text = yaml.safe_dump(_indexed_keys_to_lists(found), sort_keys=False)
        others = tuple(file for file in files if file != _ROUTES_FILE)
        if len(text.encode()) > MAX_FILE_BYTES:
            draft.warn(
                "labels-too-long",
                f"{draft.name} gets no routes: the other components' labels exceed the file size limit.",
            )
            draft.facts["files"] = others
        else:
            draft.facts["files"] = (*others, _ROUTES_FILE.model_copy(update={"value": text}))


def _is_traefik(draft: ComponentDraft) -> bool:
    return backing_services.split_image_reference(draft.facts.get("image") or "")[0].split("/")[-1] == "traefik"


def _switch_in_command(draft: ComponentDraft) -> bool:
    """Switch providers on the command line. Return whether anything changed."""
    for name in ("command", "entrypoint"):
        arguments = draft.facts.get(name) or ()
        remaining = tuple(word for word in arguments if not _DOCKER_PROVIDER_OPTION.match(word))
        if remaining != arguments and not any(_FILE_PROVIDER_OPTION.match(word) for word in arguments):
            draft.facts[name] = (*remaining, f"--providers.file.filename={_ROUTES_FILE.path}")
            return True
    return False


def _switch_in_env(draft: ComponentDraft) -> bool:
    """Switch providers in the environment. Return whether anything changed."""
    docker_env = [name for name in draft.env if name.upper().startswith(f"{_PROVIDER_ENV_PREFIX}DOCKER")]
    if not docker_env or any(name.upper().startswith(f"{_PROVIDER_ENV_PREFIX}FILE") for name in draft.env):
        return False
    for name in docker_env:
        del draft.env[name]
    file_env = f"{_PROVIDER_ENV_PREFIX}FILE_FILENAME"
    draft.env[file_env] = EnvVar(name=file_env, value=_ROUTES_FILE.path)
    return True


def _switch_in_config_file(files: RepoFiles, draft: ComponentDraft) -> bool:
    """Switch providers in a copy of the mounted configuration file. Return whether anything changed."""
    for source, target in draft.facts.get("bind_mounts", ()):
        if _CONFIG_PATH.fullmatch(target):
            config = _to_plain_value(load_yaml(files, source))
            providers = config.get("providers") if isinstance(config, dict) else None
            if isinstance(providers, dict) and "docker" in providers and "file" not in providers:
                del providers["docker"]
                providers["file"] = {"filename": _ROUTES_FILE.path}
                text = yaml.safe_dump(config, sort_keys=False)
                if len(text) < MAX_FILE_BYTES:
                    changed = ContainerFile(name="traefik.yaml", path=target, value=text)
                    draft.add_file(changed)
                    return True
    return False


def _to_plain_value(node: YamlNode) -> Any:
    if isinstance(node.value, dict):
        return {name: _to_plain_value(value) for name, value in node.value.items()}
    return [_to_plain_value(item) for item in node.value] if isinstance(node.value, list) else node.value


def _routing_labels(draft: ComponentDraft) -> Iterator[tuple[list[str], str]]:
    """Yield the component's routing labels as (key segments after `traefik`, value)."""
    container: ContainerOptions = draft.facts.get("container", ContainerOptions())
    labels = {name.lower(): (name, value) for name, value in container.labels.items()}
    if labels.get("traefik.enable", ("", ""))[1].lower() == "false":
        return
    for lower, (name, value) in labels.items():
        if re.match(r"traefik\.(http|tcp|udp)\.(routers|services|middlewares)\.[^.]+\.", lower):
            path = name.split(".")
            words = [word.lower() for word in path]
            keep_case = words[2] == "middlewares"  # header names keep their case
            yield (
                [words[1], words[2], path[3], *(path[4:] if keep_case else words[4:])],
                value.replace("@docker", "@file"),
            )


def _add_routes(found: _ConfigTree, draft: ComponentDraft) -> None:
    """Add a component's routes.

    Without a service it gets one on its first port; routers default to the first service.
    """
    component_config: _ConfigTree = {}
    for path, value in _routing_labels(draft):
        _set_nested(component_config, path, value)
    for protocol, sections in component_config.items():
        services = sections.setdefault("services", {draft.name: {}})
        for name in list(services):
            balancer = _subtree(services[name], "loadbalancer")
            server = _subtree(balancer, "server")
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


def _subtree(tree: _ConfigTree, name: str) -> _ConfigTree:
    """Return the subtree `name`, replacing any scalar there, which would be invalid for Traefik."""
    if not isinstance(tree.get(name), dict):
        tree[name] = {}
    subtree: _ConfigTree = tree[name]
    return subtree


def _set_nested(tree: _ConfigTree, path: list[str], value: str) -> None:
    """Set a nested value. `tls=true` is redundant next to `tls.certresolver=…` and is dropped."""
    *parents, last = path
    for word in parents:
        tree = _subtree(tree, word)
    tree.setdefault(last, value)


def _indexed_keys_to_lists(tree: Any) -> Any:
    """Convert indexed keys such as `domains[0]` and `domains[1]` to lists."""
    if not isinstance(tree, dict):
        return tree
    found: _ConfigTree = {}
    for name, value in tree.items():
        numbered = _INDEXED_KEY.fullmatch(name)
        if numbered:
            found.setdefault(numbered[1], []).append(_indexed_keys_to_lists(value))
        else:
            found[name] = _indexed_keys_to_lists(value)
    return found
