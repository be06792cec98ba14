"""Evaluation of a Dockerfile's stages, instruction by instruction.

Where a function takes `target`, it names the stage to inspect; the default is the last stage.
"""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.component_names import make_unique_name, to_component_name
from iarnet.analysis.declarations.quantities import parse_duration_s, with_min_start_period
from iarnet.errors import InvalidComponent
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES, BuildSpec, HealthCheck, Port, Volume
from iarnet.runtime.dockerfile_parser import parse_dockerfile

VARIABLE_REFERENCE = re.compile(r"\$(?:\{([A-Za-z_]\w*)(?::?[-+]([^}]*))?\}|([A-Za-z_]\w*))")
_CREATES_DIRECTORY = re.compile(r"\b(?:mkdir|chown|install -d)\s([^;&|\n]{1,1000})")


@dataclass
class DockerfileStage:
    """The state of a build stage after its instructions, including what it inherits from its base stage.

    Attributes:
        base: The external image that the stage is ultimately based on.
        variables: `ARG` and `ENV` values, plus the start command under the keys `" ENTRYPOINT"` and `" CMD"`.
        line: The line of the `FROM` instruction.
        env_lines: The line of each `ENV` variable.
        facts: Values by field name of `Component`.
    """

    name: str
    base: str
    variables: dict[str, str] = field(default_factory=dict)
    line: int = 1
    env_lines: dict[str, int] = field(default_factory=dict)
    facts: dict[str, Any] = field(default_factory=dict)
    clues: list[FieldEvidence] = field(default_factory=list)
    parents: frozenset[str] = frozenset()
    """The names of the stages that it is based on or copies from."""
    workdir: str = "/"
    copy_destinations: frozenset[str] = frozenset()
    """The destinations of its `COPY` and `ADD` instructions."""
    created_dirs: frozenset[str] = frozenset()
    """The directories that its `RUN` instructions create or change the owner of."""
    volume_paths: frozenset[str] = frozenset()
    """The paths of its `VOLUME` instructions."""


def read_dockerfile_component_fields(
    files: RepoFiles, path: str, target: str | None = None
) -> tuple[dict[str, Any], list[FieldEvidence]]:
    """Return the `Component` fields that a Dockerfile declares, and the evidence for them.

    Raises `InvalidComponent` with file and line.
    """
    stages = read_dockerfile_stages(files, path)
    if not stages:
        raise InvalidComponent("The Dockerfile has no FROM instruction.", where=f"{path}:1")
    stage = stages[-1] if target is None else next((s for s in stages if s.name == target.lower()), None)
    if stage is None:
        names = ", ".join(s.name for s in stages if s.name)
        raise InvalidComponent(f"{path} has no stage {target!r}.", where=path, hint=f"Available stages: {names}.")
    if "ports" not in stage.facts:
        _set_ports_from_env(stage, path)
    _drop_populated_volumes(stage)
    if str(stage.facts.get("user") or "root").split(":")[0] in ("root", "0"):
        stage.facts.pop("capabilities", None)  # Root already has these capabilities.
    inherited = _base_image_port(stage.base)
    if inherited and "ports" not in stage.facts:
        _set_fact(stage, "ports", (inherited,), path, stage.line, display=stage.base)
    elif inherited:
        ports = stage.facts["ports"]
        stage.facts["ports"] = tuple(inherited if port.port == inherited.port else port for port in ports)
    return dict(stage.facts), list(stage.clues)


def read_base_image_and_env(files: RepoFiles, path: str, target: str | None = None) -> tuple[str, dict[str, str]]:
    """Return the external base image of a stage and its `ENV` variables."""
    stage = find_dockerfile_stage(files, path, target)
    return (stage.base, {name: stage.variables[name] for name in stage.env_lines}) if stage else ("", {})


def read_entrypoint_and_cmd(files: RepoFiles, path: str, target: str | None = None) -> tuple[str, str]:
    """Return the `ENTRYPOINT` and `CMD` of a stage as strings."""
    stage = find_dockerfile_stage(files, path, target)
    return (stage.variables.get(" ENTRYPOINT", ""), stage.variables.get(" CMD", "")) if stage else ("", "")


def read_image_workdir(files: RepoFiles, build: BuildSpec) -> str:
    """Return the working directory of a build's image, or an empty string for `/`."""
    if build.dockerfile is None:
        return "/app"  # All generated Dockerfiles use it.
    stage = find_dockerfile_stage(files, build.dockerfile, build.target)
    return stage.workdir if stage and stage.workdir != "/" else ""


def read_code_volumes(files: RepoFiles, path: str, target: str | None = None) -> tuple[str, ...]:
    """Return the `VOLUME` paths that a stage fills with code or installed packages."""
    stage = find_dockerfile_stage(files, path, target)
    if stage is None:
        return ()
    return tuple(
        directory
        for directory in sorted(stage.volume_paths)
        if directory.endswith("/node_modules") or is_directory_populated_by_image(stage, directory)
    )


def find_dockerfile_stage(files: RepoFiles, path: str, target: str | None = None) -> DockerfileStage | None:
    """Return a stage, or None if it does not exist or the Dockerfile cannot be parsed."""
    try:
        found = read_dockerfile_stages(files, path)
    except InvalidComponent:
        return None
    return next((stage for stage in reversed(found) if target is None or stage.name == target.lower()), None)


def read_dockerfile_stages(files: RepoFiles, path: str) -> list[DockerfileStage]:
    """Return all stages in file order. Raises `InvalidComponent` with file and line."""
    return list(_evaluate_stages(read_dockerfile_instructions(files, path), path))


def read_dockerfile_instructions(files: RepoFiles, path: str) -> tuple[Any, ...]:
    """Return the parsed instructions of a Dockerfile, cached per analysis. Raises `InvalidComponent`."""
    text = files.text(path)
    if text is None:
        raise InvalidComponent(f"{path} is not a text file.", where=path)
    try:
        return files.memoize(f"dockerfile {path}", lambda: _parse(text))
    except ValueError as error:
        raise InvalidComponent(f"Cannot parse {path}: {str(error).rstrip('.')}.", where=f"{path}:1") from error


def _parse(text: str) -> tuple[Any, ...]:
    return tuple(command for command in parse_dockerfile(text) if command.cmd)


def _evaluate_stages(commands: tuple[Any, ...], path: str) -> Iterator[DockerfileStage]:
    arguments: dict[str, str] = {}
    stages: dict[str, DockerfileStage] = {}
    stage: DockerfileStage | None = None
    for command in commands:
        verb = command.cmd.upper()
        if verb == "FROM":
            if stage:
                yield stage
            stage = _start_stage(command, stages, arguments)
            stages[stage.name] = stage
        elif stage is None:
            arguments.update(parse_arg_instruction(command) if verb == "ARG" else {})
        else:
            _apply_instruction(stage, verb, command, path, arguments)
    if stage:
        yield stage


def _start_stage(command: Any, stages: dict[str, DockerfileStage], arguments: dict[str, str]) -> DockerfileStage:
    base = expand_variables(command.value[0], arguments) if command.value else "scratch"
    named = len(command.value) == 3 and command.value[1].upper() == "AS"
    stage = DockerfileStage(command.value[2].lower() if named else "", base, line=command.start_line)
    parent = stages.get(base.lower())
    if parent:
        stage.variables, stage.facts, stage.clues = dict(parent.variables), dict(parent.facts), list(parent.clues)
        stage.env_lines, stage.base = dict(parent.env_lines), parent.base
        stage.parents, stage.workdir = parent.parents | {parent.name}, parent.workdir
        stage.copy_destinations, stage.created_dirs = parent.copy_destinations, parent.created_dirs
        stage.volume_paths = parent.volume_paths
    return stage


def _apply_instruction(stage: DockerfileStage, verb: str, command: Any, path: str, arguments: dict[str, str]) -> None:
    line, value = command.start_line, command.value
    if verb == "RUN" and (granted := _setcap_capabilities(" ".join(value))):
        stage.facts["capabilities"] = granted
    if verb == "ARG":
        declared = parse_arg_instruction(command)
        stage.variables |= {name: declared[name] or arguments.get(name, "") for name in declared}
    elif verb == "ENV":
        pairs = zip(value[::2], value[1::2], strict=False)
        declared = {name: expand_variables(text.strip("\"'"), stage.variables) for name, text in pairs}
        stage.variables |= declared
        stage.env_lines |= dict.fromkeys(declared, line)
    elif verb == "EXPOSE":
        _add_ports(stage, [expand_variables(text, stage.variables) for text in value], path, line)
    elif verb in ("COPY", "ADD"):
        stage.parents |= {flag.partition("=")[2].lower() for flag in command.flags if flag.startswith("--from=")}
        stage.copy_destinations |= {_resolve_path(stage, text) for text in value[-1:]}
    elif verb == "RUN" and value:
        created = (text for found in _CREATES_DIRECTORY.findall(value[0][:4_000]) for text in found.split())
        stage.created_dirs |= {_resolve_path(stage, text) for text in created if not text.startswith("-")}
    elif verb == "WORKDIR" and value:
        stage.workdir = _resolve_path(stage, value[0])
    elif verb == "VOLUME":
        _add_volumes(stage, [_resolve_path(stage, text) for text in value], path, line)
    elif verb == "USER" and value:
        _set_fact(stage, "user", expand_variables(value[0], stage.variables), path, line)
    elif verb == "HEALTHCHECK":
        _set_health_check(stage, command, path, line)
    elif verb in ("CMD", "ENTRYPOINT") and value:
        _set_start_command(stage, verb, command, path, line)


def _setcap_capabilities(text: str) -> tuple[str, ...]:
    """Return the capabilities that a `setcap` step gives to a binary. Without them it cannot be executed."""
    named = {name.upper() for step in _SETCAP.findall(text) for name in _CAPABILITY.findall(step.lower())}
    return tuple(sorted(named & UNPRIVILEGED_CAPABILITIES))


_SETCAP = re.compile(r"\bsetcap\s([^;&|\n]{1,300})")
_CAPABILITY = re.compile(r"cap_(\w{1,40})")


def _set_start_command(stage: DockerfileStage, verb: str, command: Any, path: str, line: int) -> None:
    """Record `CMD` or `ENTRYPOINT`. The image carries both, so `start_command` is only informational."""
    stage.variables[f" {verb}"] = " ".join(command.value)
    if verb == "ENTRYPOINT":
        stage.variables.pop(" CMD", None)
    display = " ".join(filter(None, (stage.variables.get(" ENTRYPOINT"), stage.variables.get(" CMD"))))
    _set_fact(stage, "start_command", display, path, line)


def _add_ports(stage: DockerfileStage, texts: list[str], path: str, line: int) -> None:
    ports = list(stage.facts.get("ports", ()))
    for text in texts:
        found = re.fullmatch(r"([0-9]{1,5})(?:/(tcp|udp))?", text.strip("\"'").lower())
        if found and 0 < int(found[1]) < 65536:
            ports.append(Port(port=int(found[1]), protocol="udp" if found[2] == "udp" else "http"))
    if ports:
        _set_fact(stage, "ports", tuple(dict.fromkeys(ports)), path, line, display=" ".join(texts))


def _resolve_path(stage: DockerfileStage, text: str) -> str:
    return posixpath.normpath(posixpath.join(stage.workdir, expand_variables(text.strip("\"'"), stage.variables)))


def _add_volumes(stage: DockerfileStage, directories: list[str], path: str, line: int) -> None:
    """Record `VOLUME` paths as volumes, because they hold data even if nothing else mounts them."""
    stage.volume_paths |= set(directories)
    volumes: tuple[Volume, ...] = stage.facts.get("volumes", ())
    for directory in directories:
        if (
            not directory.startswith(EPHEMERAL_DIRECTORIES)
            and not directory.endswith("/node_modules")
            and directory not in [volume.path for volume in volumes]
        ):
            name = make_unique_name(
                to_component_name(posixpath.basename(directory)), [volume.name for volume in volumes]
            )
            volumes += (Volume(name=name, path=directory),)
    if volumes:
        _set_fact(stage, "volumes", volumes, path, line, display=" ".join(directories))


EPHEMERAL_DIRECTORIES = ("/tmp", "/run", "/var/run", "/var/log", "/var/cache", "/var/tmp")


def _drop_populated_volumes(stage: DockerfileStage) -> None:
    """Drop volumes that the image populates, because those files must change with each new image."""
    volumes: tuple[Volume, ...] = stage.facts.pop("volumes", ())
    if volumes_to_keep := [volume for volume in volumes if not is_directory_populated_by_image(stage, volume.path)]:
        stage.facts["volumes"] = tuple(volumes_to_keep)


def is_directory_populated_by_image(stage: DockerfileStage, directory: str) -> bool:
    """Return whether the stage copies anything but configuration or seed databases into `directory`."""
    return any(
        f"{destination}/".startswith(f"{directory}/") and not _CONFIG_OR_SEED_FILE.fullmatch(destination)
        for destination in stage.copy_destinations
    )


_CONFIG_OR_SEED_FILE = re.compile(r".*\.(?:conf|cfg|ini|toml|ya?ml|db|sqlite3?)")


def _set_health_check(stage: DockerfileStage, command: Any, path: str, line: int) -> None:
    if not command.value or command.value[0].upper() == "NONE":
        stage.facts.pop("health", None)
        return
    test = tuple(command.value[1:])
    if not test:
        return
    options = dict(flag[2:].split("=", 1) for flag in command.flags if "=" in flag)
    where = f"{path}:{line}"
    timing = {
        field_name: parse_duration_s(options[option], where) or default
        for option, field_name, default in _TIMINGS
        if option in options
    }
    retries = int(options["retries"]) if options.get("retries", "").isdigit() else 3
    health = HealthCheck(
        type="command",
        command=test if command.json else ("/bin/sh", "-c", test[0]),
        retries=max(1, min(retries, 1000)),
        **timing,
    )
    _set_fact(stage, "health", with_min_start_period(health), path, line, display=" ".join(test))


_TIMINGS = (
    ("interval", "interval_s", 30.0),
    ("timeout", "timeout_s", 30.0),
    ("start-period", "start_period_s", 120.0),
)


def _base_image_port(image: str) -> Port | None:
    """Return the port that a well-known server image exposes, which derived images inherit."""
    name, _, tag = image.partition(":")
    short = name.rsplit("/", 1)[-1]
    if short == "php" and "fpm" in tag:
        return Port(port=9000, protocol="tcp")  # FastCGI, behind a web server.
    port = 80 if short == "php" and "apache" in tag else _BASE_IMAGE_PORTS.get(short)
    return Port(port=port) if port else None


_BASE_IMAGE_PORTS = {
    "nginx": 80, "httpd": 80, "caddy": 80, "traefik": 80, "wordpress": 80, "tomcat": 8080, "jetty": 8080,
    "nginx-unprivileged": 8080, "frankenphp": 80, "ghost": 2368, "openresty": 80,
}  # fmt: skip


def _set_ports_from_env(stage: DockerfileStage, path: str) -> None:
    """Derive ports from variables such as `PORT`, for a stage without `EXPOSE`."""
    found = [name for name in stage.env_lines if _PORT_NAME.fullmatch(name) and _is_port(stage, name)]
    if found:
        ports = tuple(dict.fromkeys(Port(port=int(stage.variables[name])) for name in found))
        _set_fact(stage, "ports", ports, path, stage.env_lines[found[0]], display=" ".join(found))


_PORT_NAME = re.compile(r"(?!DB|DATABASE|POSTGRES|MYSQL|REDIS|RABBIT|MONGO|KAFKA|SMTP|MAIL)"
                        r"(?:(?:\w+_)?(?:SERVER|HTTPS?|APP|LISTEN|NODE|WEB)_(?:\w+_)?)?PORT")  # fmt: skip


def _is_port(stage: DockerfileStage, name: str) -> bool:
    value = stage.variables.get(name, "")
    return re.fullmatch(r"[1-9]\d{1,4}", value) is not None and int(value) < 65536


def _set_fact(stage: DockerfileStage, name: str, value: Any, path: str, line: int, display: str = "") -> None:
    stage.facts[name] = value
    stage.clues = [field_evidence for field_evidence in stage.clues if field_evidence.field != name]
    stage.clues.append(FieldEvidence(name, display or str(value), path, line))


def parse_arg_instruction(command: Any) -> dict[str, str]:
    """Return the names and default values that an `ARG` instruction declares."""
    pairs = (text.partition("=") for text in command.value)
    return {name: value.strip("\"'") for name, _, value in pairs}


def expand_variables(text: str, variables: dict[str, str]) -> str:
    """Substitute `$NAME` and `${NAME:-default}` in a Dockerfile argument. Unset variables become empty."""

    def value(found: re.Match[str]) -> str:
        return variables.get(found[1] or found[3]) or found[2] or ""

    return VARIABLE_REFERENCE.sub(value, text)
