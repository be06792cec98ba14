"""Selection of the port that a component listens on, and of the environment variables that must agree with it.

The first of these sources decides: the ports in a declaration such as a Compose file, the start command, a declared
value of the port variable, `EXPOSE`, the server's default, and the source code.
"""

from dataclasses import replace

from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.base import FieldEvidence, ProjectProfile
from iarnet.analysis.ecosystems.profile_builder import DEFAULT_PORT
from iarnet.analysis.ecosystems.server_commands import (
    FRAMEWORK_PORT_VARIABLES,
    ServerCommand,
    format_port_value,
    parse_port_value,
    replace_listen_port,
)
from iarnet.analysis.service_catalog import BACKING_SERVICES
from iarnet.models.component import Port

PORT_VARIABLE_FACT, COMMAND_PORT_FACT, SCRIPT_FACT = "port_variable", "command_port", "script"
"""Evidence that tells overrides how a component's port is set."""
_CLIENT_PORTS = {"22", "25", "465", "587", *(str(service.port) for service in BACKING_SERVICES)}


def promote_to_server(profile: ProjectProfile, command: ServerCommand, *, is_main: bool) -> ProjectProfile:
    """Return a worker's or job's profile as a server's if its command takes a port or its code reads `PORT`.

    The code counts only for the project's main process, because other processes may share its configuration.
    """
    if profile.kind not in ("worker", "job") or not profile.runnable or command.is_background:
        return profile
    read = next((source for source in profile.evidence if source.field == "env.PORT"), None)
    is_client = any(variable.name in ("PASSWORD", "DATABASE", "DBNAME") for variable in profile.env)
    if not (command.listens or (is_main and read and not is_client and read.value not in _CLIENT_PORTS)):
        return profile
    port = command.port or command.default or parse_port_value(read.value if read else "") or DEFAULT_PORT
    origin = read or next(source for source in profile.evidence if source.field == "start_command")
    evidence = (*profile.evidence, FieldEvidence("ports", str(port), origin.file, origin.line, 0.6))
    return replace(profile, kind="web", ports=(Port(port=port),), evidence=evidence)


def resolve_port(
    draft: ComponentDraft, profile: ProjectProfile | None, command: ServerCommand, exposed: tuple[Port, ...]
) -> ProjectProfile | None:
    """Set the port that the command or a declared variable selects, and warn if a declaration contradicts it.

    Args:
        draft: The component, with the facts of its declarations and its Dockerfile.
        profile: The detected project. It is returned without its port if a better source has one.
        command: The command that the component runs.
        exposed: The ports of the Dockerfile.
    """
    if command.host_variable and not draft.declared_value(command.host_variable):
        draft.set_default_env(command.host_variable, "0.0.0.0")
    names = _list_port_variables(profile, command)
    variable = next((name for name in names if draft.declared_value(name)), next(iter(names), ""))
    ports: tuple[Port, ...] = draft.facts.get("ports", ())
    detectors = {e.detector for e in draft.evidence if e.fact == f"{draft.name}.ports"}
    if "iarnet.yaml" in detectors:  # Like an override, its port replaces the image's.
        draft.image_env = {name: value for name, value in draft.image_env.items() if name not in names}
    port = command.port or parse_port_value(draft.declared_value(variable))
    if command.port:
        _record(draft, COMMAND_PORT_FACT, port)
    elif variable:
        _record(draft, PORT_VARIABLE_FACT, variable)
    draft.facts["port_variables"] = () if command.port else (variable,)
    detected = profile.ports if profile else ()
    if port and ports and port not in [each.port for each in ports]:
        if command.starts_several:
            return profile
        source = "its start command" if command.port else variable
        message = f"{draft.name}: port {ports[0].port} is declared, but {source} sets port {port}. "
        if ports != exposed or detectors - {"dockerfile"}:
            draft.warn("contradiction", f"{message}If it listens there, pass --set {draft.name}.port={port}.")
            return profile and replace(profile, ports=())
        draft.note("contradiction", f"{message}Using {port}.")
        ports = ports[1:] if len(ports) == 1 else ports
        draft.evidence = [e for e in draft.evidence if e.fact != f"{draft.name}.ports"]
    is_decided = bool(port or (command.default and not ports))
    port = port or (not ports and command.default) or next((each.port for each in detected), None)
    if port and is_decided and port not in [each.port for each in ports]:
        ports = (Port(port=port, protocol=detected[0].protocol if detected else "http"), *ports)
        _record(draft, "ports", port)
    if port in [each.port for each in ports]:
        draft.facts["listen_port"] = port
        keeps_order = "iarnet.yaml" in detectors or command.starts_several
        draft.facts["ports"] = ports if keeps_order else tuple(sorted(ports, key=lambda each: each.port != port))
    if not is_decided and not ports and not detected and command.listens:
        draft.facts["ports"] = (Port(port=DEFAULT_PORT),)
    if not command.port and command.variable not in (None, "PORT") and command.default == draft.port:
        draft.facts["port_variables"] = ()
    return profile and (replace(profile, ports=()) if is_decided else profile)


def align_with_port(draft: ComponentDraft, detected: tuple[Port, ...]) -> None:
    """Make the generated image and the injected variables use the selected port instead of the `detected` one."""
    port, old = draft.facts.get("listen_port") or draft.port, detected[0].port if detected else None
    if port is None:
        return
    if old and old != port and draft.generated_dockerfile and not draft.evidence_of(COMMAND_PORT_FACT):
        draft.set_dockerfile(replace_listen_port(draft.generated_dockerfile, old, port))
        if start := draft.facts.get("start_command"):
            draft.facts["start_command"] = replace_listen_port(start, old, port)
    selected = [name for name in draft.facts.pop("port_variables", ()) if name]
    synonyms = FRAMEWORK_PORT_VARIABLES.get(draft.facts.get("framework", ""), ())
    is_configured = not draft.generated_dockerfile and any(map(draft.declared_value, synonyms))
    injected = [name for name, read in draft.env_reads.items() if old and parse_port_value(read.value or "") == old]
    for name in (*injected, *(name for name in selected if old != port or name not in synonyms)):
        if name in injected:
            draft.env_reads[name] = draft.env_reads[name].model_copy(update={"value": None})
        if not draft.declared_value(name) and not (is_configured and name in synonyms):
            draft.set_default_env(name, format_port_value(name, port))


def _list_port_variables(profile: ProjectProfile | None, command: ServerCommand) -> list[str]:
    """Return the environment variables that set the port, in the order in which the server consults them."""
    if command.variable or not profile:
        return [command.variable] if command.variable else []
    ports = [port.port for port in profile.ports]
    names = [profile.port_env, *FRAMEWORK_PORT_VARIABLES.get(profile.framework or "", ())]
    names += [variable.name for variable in profile.env if parse_port_value(variable.value or "") in ports]
    names += [variable.name for variable in profile.env if variable.name == "PORT" and profile.kind != "static"]
    return [name for name in names if name] if ports else []


def _record(draft: ComponentDraft, fact: str, value: object) -> None:
    origin = draft.evidence_of("start_command") or next(iter(draft.evidence), None)
    file, line = (origin.file, origin.line) if origin else (draft.root or ".", None)
    draft.add_evidence(FieldEvidence(fact, str(value), file, line), "ports")
