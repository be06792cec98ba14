"""Detection of start commands in the configuration files of Railpack, Railway, Nixpacks, Fly.io and Heroku."""

import posixpath
import re
import tomllib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from iarnet.analysis import jsonc
from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.declarations.yaml_tree import load_yaml
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import AnalysisWarning
from iarnet.models.component import ComponentKind, EnvVar, Port, Volume

_MAX_DEPTH = 3
_MAX_CHARS = 200_000
_ENV_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]{0,255}")


@dataclass(frozen=True)
class _Process:
    """A process type. `name` is empty if it is the only one; `needle` is the text that locates it in the file."""

    command: str
    needle: str
    name: str = ""


@dataclass(frozen=True)
class _PaasConfig:
    """The values read from one configuration file."""

    processes: tuple[_Process, ...] = ()
    port: int | None = None
    env: tuple[tuple[str, str], ...] = ()
    volumes: tuple[Volume, ...] = ()
    release_command: str = ""


class PaasConfigReader:
    """Reads start commands, ports, variables and volumes from PaaS configuration files."""

    name = "platforms"
    describes_whole_app = False

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return one component per declared process, or None if no file declares anything."""
        declaration = DeclarationResult()
        for path in files.find_by_name(_READERS, depth=_MAX_DEPTH):
            reader, text = _READERS[posixpath.basename(path)], files.text(path)
            if text is None or len(text) > _MAX_CHARS:
                continue
            try:
                document = _parse(files, path, text)
            except (ValueError, RecursionError, InvalidComponent) as error:
                message = f"Cannot read {path}: {str(error)[:200].rstrip('.')}."
                declaration.warnings.append(AnalysisWarning(code="broken-manifest", message=message, file=path))
                continue
            declaration.components += _components(path, text, reader(document))
        return declaration if declaration.components or declaration.warnings else None


def _parse(files: RepoFiles, path: str, text: str) -> dict[str, Any]:
    if path.endswith(".toml"):
        return tomllib.loads(text)
    if path.endswith(".yml"):
        return _to_plain_values(load_yaml(files, path).value)
    return jsonc.parse_jsonc(text)


def _to_plain_values(value: Any) -> dict[str, Any]:
    """Convert the top two levels of a YAML mapping to plain values. Deeper levels are never read."""
    if not isinstance(value, dict):
        return {}
    return {
        key: {k: n.raw for k, n in node.value.items()} for key, node in value.items() if isinstance(node.value, dict)
    }


def _components(path: str, text: str, config: _PaasConfig) -> Iterator[DeclaredComponent]:
    """Yield one component per process. A file without processes yields a hint for its directory."""
    directory = posixpath.dirname(path) or "."
    if not config.processes:
        facts, evidence = _shared_facts(path, text, config, serves=True)
        if facts:
            yield DeclaredComponent("", directory, facts, evidence, hint=True)
    for process in config.processes:
        process_name = to_component_name(process.name) if process.name else ""
        prefixed = (
            process_name
            if directory == "." or not process_name
            else to_component_name(f"{posixpath.basename(directory)}-{process_name}")
        )
        kind = _kind(process.name)
        facts, evidence = _shared_facts(path, text, config, serves=kind != "worker")
        facts |= {"start_command": process.command, **({"kind": kind} if kind else {})}
        evidence = [FieldEvidence("start_command", process.command, path, _line(text, process.needle)), *evidence]
        yield DeclaredComponent(prefixed, directory, facts, evidence)


def _shared_facts(
    path: str, text: str, config: _PaasConfig, *, serves: bool
) -> tuple[dict[str, Any], list[FieldEvidence]]:
    facts: dict[str, Any] = {}
    evidence: list[FieldEvidence] = []
    if config.port and serves:
        facts["ports"] = (Port(port=config.port),)
        evidence.append(FieldEvidence("ports", str(config.port), path, _line(text, str(config.port))))
    if config.env:
        facts["env"] = tuple(
            EnvVar(name=name, value=value) for name, value in config.env if _ENV_NAME.fullmatch(name)
        )
        evidence += [FieldEvidence(f"env.{name}", value, path, _line(text, name)) for name, value in config.env]
    if command := config.release_command:
        facts["pre_deploy_command"] = command
        evidence.append(FieldEvidence("pre_deploy_command", command, path, _line(text, command)))
    if config.volumes:
        facts["volumes"] = config.volumes
        evidence += [
            FieldEvidence("volumes", volume.path, path, _line(text, volume.path)) for volume in config.volumes
        ]
    return facts, evidence


def _kind(process: str) -> ComponentKind | None:
    if not process:
        return None
    return "web" if process in ("web", "app") else "job" if process in ("release", "migrate") else "worker"


def _line(text: str, needle: str) -> int | None:
    offset = text.find(needle)
    return None if offset < 0 else text.count("\n", 0, offset) + 1


def _text(document: Any, *keys: str) -> str:
    for key in keys:
        document = document.get(key) if isinstance(document, dict) else None
    return document.strip() if isinstance(document, str) else ""


def _mapping(document: Any, key: str) -> dict[str, Any]:
    value = document.get(key) if isinstance(document, dict) else None
    return value if isinstance(value, dict) else {}


def _start_command_reader(*keys: str) -> Callable[[dict[str, Any]], _PaasConfig]:
    """Return a reader for a format with a start command at `keys`, and possibly Railway's pre-deploy command."""

    def read(document: dict[str, Any]) -> _PaasConfig:
        command = _text(document, *keys)
        before = _mapping(document, "deploy").get("preDeployCommand")
        steps = before if isinstance(before, list) else [before]
        release = " && ".join(each for each in steps if isinstance(each, str))
        return _PaasConfig((_Process(command, keys[-1]),) if command else (), release_command=release)

    return read


def _fly(document: dict[str, Any]) -> _PaasConfig:
    """Read `fly.toml` (https://fly.io/docs/reference/configuration/)."""
    processes = tuple(
        _Process(command, name, name)
        for name, command in _mapping(document, "processes").items()
        if isinstance(command, str)
    )
    services = document.get("http_service") or document.get("services") or {}
    service = services[0] if isinstance(services, list) and services else services
    port = service.get("internal_port") if isinstance(service, dict) else None
    valid_port = port if isinstance(port, int) and not isinstance(port, bool) and 0 < port < 65536 else None
    env = tuple((name, str(value)) for name, value in _mapping(document, "env").items())
    mounts = document.get("mounts") or []
    volumes = tuple(_volumes(mounts if isinstance(mounts, list) else [mounts]))
    return _PaasConfig(processes, valid_port, env, volumes, _text(document, "deploy", "release_command"))


def _volumes(mounts: list[Any]) -> Iterator[Volume]:
    for mount in mounts:
        name, path = _text(mount, "source"), _text(mount, "destination")
        if name and path.startswith("/"):
            yield Volume(name=to_component_name(name), path=path)


def _heroku(document: dict[str, Any]) -> _PaasConfig:
    """Read `heroku.yml` (https://devcenter.heroku.com/articles/build-docker-images-heroku-yml)."""
    run = _mapping(document, "run")
    return _PaasConfig(
        tuple(_Process(text.strip(), name, name) for name, text in run.items() if isinstance(text, str) and text)
    )


_READERS: dict[str, Callable[[dict[str, Any]], _PaasConfig]] = {
    "railpack.json": _start_command_reader("deploy", "startCommand"),
    "railway.json": _start_command_reader("deploy", "startCommand"),
    "railway.toml": _start_command_reader("deploy", "startCommand"),
    "nixpacks.toml": _start_command_reader("start", "cmd"),
    "nixpacks.json": _start_command_reader("start", "cmd"),
    "fly.toml": _fly,
    "heroku.yml": _heroku,
}
