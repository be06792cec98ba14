"""What the image of a Dockerfile is, instruction by instruction, read with BuildKit's own parser."""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.declarations.quantities import patient, seconds
from iarnet.analysis.names import component_name, unique
from iarnet.errors import InvalidComponent
from iarnet.models.component import HARMLESS_CAPABILITIES, Build, HealthCheck, Port, Volume
from iarnet.runtime.dockerfile_parser import instructions

VARIABLE = re.compile(r"\$(?:\{([A-Za-z_]\w*)(?::?[-+]([^}]*))?\}|([A-Za-z_]\w*))")
_MADE = re.compile(r"\b(?:mkdir|chown|install -d)\s([^;&|\n]{1,1000})")


@dataclass
class Stage:
    name: str
    base: str
    settings: dict[str, str] = field(default_factory=dict)
    line: int = 1
    lines: dict[str, int] = field(default_factory=dict)
    facts: dict[str, Any] = field(default_factory=dict)
    clues: list[Clue] = field(default_factory=list)
    parents: frozenset[str] = frozenset()
    """The stages that it comes from or copies from."""
    folder: str = "/"
    filled: frozenset[str] = frozenset()
    """Where it puts files."""
    made: frozenset[str] = frozenset()
    """Folders that its steps make, or give to somebody."""


def read_facts(files: Files, path: str, target: str | None = None) -> tuple[dict[str, Any], list[Clue]]:
    """What the last stage (or `target`) says, as fields of Component, with what it inherits from earlier stages.

    Raises `InvalidComponent` with file and line.
    """
    stages = stages_of(files, path)
    if not stages:
        raise InvalidComponent("a Dockerfile without FROM", where=f"{path}:1")
    stage = stages[-1] if target is None else next((s for s in stages if s.name == target.lower()), None)
    if stage is None:
        names = ", ".join(s.name for s in stages if s.name)
        raise InvalidComponent(f"{path} has no stage {target!r}", where=path, hint=f"stages: {names}")
    if "ports" not in stage.facts:
        _settings_as_ports(stage, path)
    _drop_filled(stage)
    if str(stage.facts.get("user") or "root").split(":")[0] in ("root", "0"):
        stage.facts.pop("capabilities", None)  # It has them all.
    inherited = _inherited(stage.base)
    if inherited and "ports" not in stage.facts:
        _note(stage, "ports", (inherited,), path, stage.line, shown=stage.base)
    elif inherited:
        ports = stage.facts["ports"]
        stage.facts["ports"] = tuple(inherited if port.port == inherited.port else port for port in ports)
    return dict(stage.facts), list(stage.clues)


def base_image(files: Files, path: str, target: str | None = None) -> tuple[str, dict[str, str]]:
    """The image that the last stage (or `target`) comes from in the end, and the settings that the file gives it."""
    stage = stage_of(files, path, target)
    return (stage.base, {name: stage.settings[name] for name in stage.lines}) if stage else ("", {})


def starts_of(files: Files, path: str, target: str | None = None) -> tuple[str, str]:
    """Entry point and command of the last stage (or `target`)."""
    stage = stage_of(files, path, target)
    return (stage.settings.get(" ENTRYPOINT", ""), stage.settings.get(" CMD", "")) if stage else ("", "")


def folder_of(files: Files, build: Build) -> str:
    """Where the program starts in the image; empty for `/`."""
    if build.dockerfile is None:
        return "/app"  # as all recipes have it
    stage = stage_of(files, build.dockerfile, build.target)
    return stage.folder if stage and stage.folder != "/" else ""


def port_settings(files: Files, path: str, target: str | None = None) -> dict[str, tuple[int, int]]:
    """The numbers that `ENV` gives to settings, which a program may take for its port; with their lines."""
    if stage := stage_of(files, path, target):
        return {name: (int(stage.settings[name]), n) for name, n in stage.lines.items() if _is_port(stage, name)}
    return {}


def stage_of(files: Files, path: str, target: str | None = None) -> Stage | None:
    """None where there is none, or what is there can't be read."""
    try:
        found = stages_of(files, path)
    except InvalidComponent:
        return None
    return next((stage for stage in reversed(found) if target is None or stage.name == target.lower()), None)


def stages_of(files: Files, path: str) -> list[Stage]:
    """In their order. Raises `InvalidComponent` with file and line."""
    return list(_stages(commands_of(files, path), path))


def commands_of(files: Files, path: str) -> tuple[Any, ...]:
    text = files.text(path)
    if text is None:
        raise InvalidComponent(f"{path} can't be read as text", where=path)
    try:
        return files.once(f"dockerfile {path}", lambda: _parsed(text))
    except ValueError as error:
        raise InvalidComponent(f"{path} does not parse: {error}", where=f"{path}:1") from error


def _parsed(text: str) -> tuple[Any, ...]:
    return tuple(command for command in instructions(text) if command.cmd)


def _stages(commands: tuple[Any, ...], path: str) -> Iterator[Stage]:
    arguments: dict[str, str] = {}
    stages: dict[str, Stage] = {}
    stage: Stage | None = None
    for command in commands:
        verb = command.cmd.upper()
        if verb == "FROM":
            if stage:
                yield stage
            stage = _from(command, stages, arguments)
            stages[stage.name] = stage
        elif stage is None:
            arguments.update(arguments_of(command) if verb == "ARG" else {})
        else:
            _instruction(stage, verb, command, path, arguments)
    if stage:
        yield stage


def _from(command: Any, stages: dict[str, Stage], arguments: dict[str, str]) -> Stage:
    base = expand(command.value[0], arguments) if command.value else "scratch"
    named = len(command.value) == 3 and command.value[1].upper() == "AS"
    stage = Stage(command.value[2].lower() if named else "", base, line=command.start_line)
    earlier = stages.get(base.lower())
    if earlier:
        stage.settings, stage.facts, stage.clues = dict(earlier.settings), dict(earlier.facts), list(earlier.clues)
        stage.lines, stage.base = dict(earlier.lines), earlier.base
        stage.parents, stage.folder = earlier.parents | {earlier.name}, earlier.folder
        stage.filled, stage.made = earlier.filled, earlier.made
    return stage


def _instruction(stage: Stage, verb: str, command: Any, path: str, arguments: dict[str, str]) -> None:
    line, value = command.start_line, command.value
    if verb == "RUN" and (granted := _granted(" ".join(value))):
        stage.facts["capabilities"] = granted
    if verb == "ARG":
        given = arguments_of(command)
        stage.settings |= {name: given[name] or arguments.get(name, "") for name in given}
    elif verb == "ENV":
        pairs = zip(value[::2], value[1::2], strict=False)
        given = {name: expand(text.strip("\"'"), stage.settings) for name, text in pairs}
        stage.settings |= given
        stage.lines |= dict.fromkeys(given, line)
    elif verb == "EXPOSE":
        _expose(stage, [expand(text, stage.settings) for text in value], path, line)
    elif verb in ("COPY", "ADD"):
        stage.parents |= {flag.partition("=")[2].lower() for flag in command.flags if flag.startswith("--from=")}
        stage.filled |= {_within(stage, text) for text in value[-1:]}
    elif verb == "RUN" and value:
        made = (text for found in _MADE.findall(value[0][:4_000]) for text in found.split())
        stage.made |= {_within(stage, text) for text in made if not text.startswith("-")}
    elif verb == "WORKDIR" and value:
        stage.folder = _within(stage, value[0])
    elif verb == "VOLUME":
        _keep(stage, [_within(stage, text) for text in value], path, line)
    elif verb == "USER" and value:
        _note(stage, "user", expand(value[0], stage.settings), path, line)
    elif verb == "HEALTHCHECK":
        _health(stage, command, path, line)
    elif verb in ("CMD", "ENTRYPOINT") and value:
        _start(stage, verb, command, path, line)


def _granted(text: str) -> tuple[str, ...]:
    """The capabilities that a step gives to a program: nobody can start it who may not have them."""
    named = {name.upper() for step in _SETCAP.findall(text) for name in _CAPABILITY.findall(step.lower())}
    return tuple(sorted(named & HARMLESS_CAPABILITIES))


_SETCAP = re.compile(r"\bsetcap\s([^;&|\n]{1,300})")
_CAPABILITY = re.compile(r"cap_(\w{1,40})")


def _start(stage: Stage, verb: str, command: Any, path: str, line: int) -> None:
    """The image carries both; `start_command` only shows what will run."""
    stage.settings[f" {verb}"] = " ".join(command.value)
    if verb == "ENTRYPOINT":
        stage.settings.pop(" CMD", None)
    shown = " ".join(filter(None, (stage.settings.get(" ENTRYPOINT"), stage.settings.get(" CMD"))))
    _note(stage, "start_command", shown, path, line)


def _expose(stage: Stage, texts: list[str], path: str, line: int) -> None:
    ports = list(stage.facts.get("ports", ()))
    for text in texts:
        found = re.fullmatch(r"([0-9]{1,5})(?:/(tcp|udp))?", text.strip("\"'").lower())
        if found and 0 < int(found[1]) < 65536:
            ports.append(Port(port=int(found[1]), protocol="udp" if found[2] == "udp" else "http"))
    if ports:
        _note(stage, "ports", tuple(dict.fromkeys(ports)), path, line, shown=" ".join(texts))


def _within(stage: Stage, text: str) -> str:
    return posixpath.normpath(posixpath.join(stage.folder, expand(text.strip("\"'"), stage.settings)))


def _keep(stage: Stage, folders: list[str], path: str, line: int) -> None:
    """What a program writes there is its data, also where nobody mounts anything."""
    volumes: tuple[Volume, ...] = stage.facts.get("volumes", ())
    for folder in folders:
        if (
            not folder.startswith(PASSING)
            and not folder.endswith("/node_modules")
            and folder not in [volume.path for volume in volumes]
        ):
            name = unique(component_name(posixpath.basename(folder)), [volume.name for volume in volumes])
            volumes += (Volume(name=name, path=folder),)
    if volumes:
        _note(stage, "volumes", volumes, path, line, shown=" ".join(folders))


PASSING = ("/tmp", "/run", "/var/run", "/var/log", "/var/cache", "/var/tmp")


def _drop_filled(stage: Stage) -> None:
    """A folder that comes with the image has to change with it."""
    volumes: tuple[Volume, ...] = stage.facts.pop("volumes", ())
    if kept := [volume for volume in volumes if not is_filled(stage, volume.path)]:
        stage.facts["volumes"] = tuple(kept)


def is_filled(stage: Stage, folder: str) -> bool:
    """With more than the settings or the data that it begins with."""
    return any(f"{to}/".startswith(f"{folder}/") and not _SETTINGS.fullmatch(to) for to in stage.filled)


_SETTINGS = re.compile(r".*\.(?:conf|cfg|ini|toml|ya?ml|db|sqlite3?)")


def _health(stage: Stage, command: Any, path: str, line: int) -> None:
    if not command.value or command.value[0].upper() == "NONE":
        stage.facts.pop("health", None)
        return
    test = tuple(command.value[1:])
    if not test:
        return
    options = dict(flag[2:].split("=", 1) for flag in command.flags if "=" in flag)
    where = f"{path}:{line}"
    timing = {
        field_name: seconds(options[option], where) or default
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
    _note(stage, "health", patient(health), path, line, shown=" ".join(test))


_TIMINGS = (
    ("interval", "interval_s", 30.0),
    ("timeout", "timeout_s", 30.0),
    ("start-period", "start_period_s", 120.0),
)


def _inherited(image: str) -> Port | None:
    """The port that a server's own image exposes, and with it every image that is made from it."""
    name, _, tag = image.partition(":")
    short = name.rsplit("/", 1)[-1]
    if short == "php" and "fpm" in tag:
        return Port(port=9000, protocol="tcp")  # It speaks FastCGI, with the web server before it.
    port = 80 if short == "php" and "apache" in tag else _SERVERS.get(short)
    return Port(port=port) if port else None


_SERVERS = {"nginx": 80, "httpd": 80, "caddy": 80, "traefik": 80, "wordpress": 80, "tomcat": 8080, "jetty": 8080,
            "nginx-unprivileged": 8080, "frankenphp": 80, "ghost": 2368, "openresty": 80}  # fmt: skip


def _settings_as_ports(stage: Stage, path: str) -> None:
    """Where nothing is exposed, settings that are named like the port of a server."""
    found = [name for name in stage.lines if _PORT_NAME.fullmatch(name) and _is_port(stage, name)]
    if found:
        ports = tuple(dict.fromkeys(Port(port=int(stage.settings[name])) for name in found))
        _note(stage, "ports", ports, path, stage.lines[found[0]], shown=" ".join(found))


_PORT_NAME = re.compile(r"(?!DB|DATABASE|POSTGRES|MYSQL|REDIS|RABBIT|MONGO|KAFKA|SMTP|MAIL)"
                        r"(?:(?:\w+_)?(?:SERVER|HTTPS?|APP|LISTEN|NODE|WEB)_(?:\w+_)?)?PORT")  # fmt: skip


def _is_port(stage: Stage, name: str) -> bool:
    value = stage.settings.get(name, "")
    return re.fullmatch(r"[1-9]\d{1,4}", value) is not None and int(value) < 65536


def _note(stage: Stage, name: str, value: Any, path: str, line: int, shown: str = "") -> None:
    stage.facts[name] = value
    stage.clues = [clue for clue in stage.clues if clue.field != name]
    stage.clues.append(Clue(name, shown or str(value), path, line))


def arguments_of(command: Any) -> dict[str, str]:
    pairs = (text.partition("=") for text in command.value)
    return {name: value.strip("\"'") for name, _, value in pairs}


def expand(text: str, settings: dict[str, str]) -> str:
    def value(found: re.Match[str]) -> str:
        return settings.get(found[1] or found[3]) or found[2] or ""

    return VARIABLE.sub(value, text)
