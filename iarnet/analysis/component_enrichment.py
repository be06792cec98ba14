"""Enrichment of component drafts from lower-priority sources: the Dockerfile, the source code and the image."""

import re
import shlex
from collections.abc import Iterable
from typing import Any

from iarnet.analysis import backing_services
from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, ProjectProfile, RepoFiles
from iarnet.analysis.component_names import FRONTEND_NAMES, make_unique_name
from iarnet.analysis.declarations.dockerfile.reader import (
    check_dockerfile_buildable,
    find_prebuilt_go_binary,
    find_runnable_dockerfiles,
    has_no_start_command,
    infer_build_context,
    infer_build_target,
    infer_project_directory,
    is_default_dockerfile,
    is_third_party_dockerfile,
)
from iarnet.analysis.declarations.dockerfile.stages import (
    VARIABLE_REFERENCE,
    read_base_image_and_env,
    read_code_volumes,
    read_dockerfile_component_fields,
    read_entrypoint_and_cmd,
)
from iarnet.analysis.declarations.quantities import command_to_argv
from iarnet.analysis.directory_roles import has_manifest
from iarnet.analysis.docker_run_options import apply_docker_run_options
from iarnet.analysis.dockerfiles.compile_stages import prepend_compile_stages
from iarnet.analysis.ecosystems.server_commands import ServerCommand, expand_scripts, parse_server_command
from iarnet.analysis.image_project_detection import (
    detect_bind_mounted_project,
    detect_project_built_into_image,
    find_source_root,
    infer_language_from_image,
)
from iarnet.analysis.port_resolution import align_with_port, promote_to_server, resolve_port
from iarnet.analysis.project_discovery import ProjectDetector
from iarnet.analysis.service_catalog import BackingService
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import AnalysisWarning
from iarnet.models.component import BuildSpec, EnvVar, HealthCheck, Port
from iarnet.models.container import ContainerOptions
from iarnet.models.edge import Edge

_SERVER_FACTS = ("ports", "health")
"""Facts that apply only to servers, and not to a worker or job that shares the server's Dockerfile."""


def enrich_components(
    files: RepoFiles, detect_project: ProjectDetector, app: AppDraft, drafts: list[ComponentDraft]
) -> None:
    """Fill in the missing facts of each of `drafts` from its image, or from its Dockerfile and source code.

    A draft that already has a profile is built with that profile's generated Dockerfile. This can add components, and
    drop those that cannot be built.

    Raises:
        InvalidComponent: A required component has no image and cannot be built.
    """
    _mark_jobs(app)
    dockerfile_by_dir = {
        infer_project_directory(files, path): path
        for path in reversed(find_runnable_dockerfiles(files))
        if is_default_dockerfile(path)
    }
    for draft in drafts:
        if draft.facts.get("image"):
            _enrich_from_image(draft)
        elif draft.profile:
            _enrich_from_profile(draft, draft.profile)
            _apply_start_command(draft)
        else:
            _enrich_from_source(files, detect_project, app, draft, dockerfile_by_dir)
    _share_volumes(app)


def _share_volumes(app: AppDraft) -> None:
    """Share an image's volumes among all processes that run it, which places them with the first one."""
    owners: dict[str, ComponentDraft] = {}
    for draft in app.drafts:
        build = draft.build
        volumes = draft.volumes
        if build is None or build.dockerfile is None or not volumes or app.declared_by:
            continue
        owner = owners.setdefault(build.model_dump_json(), draft)
        if owner is not draft and volumes == owner.facts["volumes"]:
            draft.facts["volumes"] = tuple(
                volume.model_copy(update={"owner_component": owner.name}) for volume in volumes
            )
            app.edges.append(Edge(from_=draft.name, to=owner.name, type="volume", condition="started"))


def _mark_jobs(app: AppDraft) -> None:
    """Mark as a job every component that another one waits on to complete."""
    awaited = {edge.to for edge in app.edges if edge.condition == "completed"}
    for draft in app.drafts:
        if draft.name in awaited:
            draft.facts.setdefault("kind", "job")


def _enrich_from_image(draft: ComponentDraft) -> None:
    image = draft.facts["image"]
    argv = (*draft.facts.get("entrypoint", ()), *draft.facts.get("command", ()))
    if not backing_services.is_client_command(argv):
        draft.service = backing_services.find_service_by_image(image) or backing_services.find_service_by_name(
            draft.name, image, draft.facts.get("ports", ())
        )
    if draft.service:
        literals = {name: variable.value for name, variable in draft.env.items() if variable.value}
        service_facts = backing_services.build_service_component_fields(draft.service, image, literals)
        _add_data_volume(draft, service_facts)
        for name, value in service_facts.items():
            draft.merge_fact(name, value)
        requested = draft.facts.get("capabilities", ())
        draft.facts["capabilities"] = tuple(dict.fromkeys((*requested, *draft.service.capabilities)))
        _mark_service_port_tcp(draft, draft.service)
    start = draft.facts.get("start_command")
    if start and "command" not in draft.facts:
        draft.facts["command"] = command_to_argv(start, draft.name)
    draft.facts.setdefault("kind", _infer_kind_from_ports(draft))
    if draft.facts.get("bind_mounts"):
        _bake_bind_mounts(draft)


def _add_data_volume(draft: ComponentDraft, service_facts: dict[str, Any]) -> None:
    """Add the service's data volume if the declared mounts do not cover it; they may only hold init scripts."""
    mounted_paths = [*(volume.path.rstrip("/") for volume in draft.volumes), *_tmpfs_paths(draft)]
    for data in service_facts.get("volumes", ()) if draft.volumes else ():
        if not any(
            f"{data.path}/".startswith(f"{path}/") or path.startswith(f"{data.path}/") for path in mounted_paths
        ):
            name = make_unique_name(data.name, [volume.name for volume in draft.volumes])
            draft.facts["volumes"] = (*draft.volumes, data.model_copy(update={"name": name}))


def _tmpfs_paths(draft: ComponentDraft) -> Iterable[str]:
    container: ContainerOptions | None = draft.facts.get("container")
    return container.tmpfs if container else ()


def _mark_service_port_tcp(draft: ComponentDraft, service: BackingService) -> None:
    """Mark the service's own port as TCP; declared ports default to HTTP."""
    draft.facts["ports"] = tuple(
        port.model_copy(update={"protocol": "tcp"}) if port.port == service.port else port
        for port in draft.facts["ports"]
    )


def _bake_bind_mounts(draft: ComponentDraft) -> None:
    """Add the repository files that Compose would bind-mount as a layer on top of the image."""
    draft.facts["baked_mounts"] = draft.facts["bind_mounts"]
    copies = [f"COPY {_copy_arguments(source, target)}" for source, target in draft.facts.pop("bind_mounts")]
    dockerfile_text = "\n".join([f"FROM {draft.facts.pop('image')}", *copies, ""])
    draft.facts["build"] = BuildSpec(context=".", dockerfile_inline=dockerfile_text)


def _copy_arguments(source: str, target: str) -> str:
    escaped = ('"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"' for text in (source, target))
    return f"[{', '.join(escaped)}]"


def _enrich_from_source(
    files: RepoFiles,
    detect_project: ProjectDetector,
    app: AppDraft,
    draft: ComponentDraft,
    dockerfile_of: dict[str, str],
) -> None:
    draft.root = draft.root or draft.facts.get("context") or "."
    requested = draft.build
    _select_dockerfile(files, draft, dockerfile_of)
    build = draft.build
    started = _declared_command(draft)
    facts, sources = _dockerfile_facts(files, build)
    if build and build.dockerfile:
        _detect_extended_service(files, app, draft, build)
    if draft.service:
        _add_project_next_to_database(files, detect_project, app, draft)
    if build and build.dockerfile:
        draft.root = find_source_root(files, draft.root, build.dockerfile)
    start = started or facts.get("start_command")
    only = not (build and build.dockerfile) or is_default_dockerfile(build.dockerfile)
    is_third_party = bool(draft.service) or _is_third_party_tool(files, app, draft, build)
    profile = (
        None
        if is_third_party
        else detect_project_built_into_image(files, detect_project, draft, start, allow_sole=only)
    )
    if profile is None and not is_third_party:
        profile = detect_bind_mounted_project(files, detect_project, draft, start)
    if build and not start and profile and profile.generated_dockerfile and has_no_start_command(files, build):
        message = f"Neither {build.dockerfile} nor its base image has a start command. Using a generated Dockerfile."
        draft.note("no-start-command", message, build.dockerfile)
        del draft.facts["build"]
        build, facts = None, {}
    declared = draft.facts.get("kind")
    if build and build.dockerfile:
        draft.image_env = read_base_image_and_env(files, build.dockerfile, build.target)[1]
    command = _read_server_command(files, draft, profile, start)
    if profile and declared not in ("worker", "job"):
        profile = promote_to_server(profile, command, is_main=start == facts.get("start_command"))
    is_background = declared == "job" or bool(
        started and (declared or (profile and profile.kind)) in ("worker", "job")
    )
    if is_background and _has_duplicate_host_ports(app, draft):
        draft.facts.pop("ports")
    for name in facts:
        if not (name in _SERVER_FACTS and is_background) and not (name == "start_command" and started):
            draft.merge_fact(name, facts[name], sources.get(name), "dockerfile")
    if build and build.dockerfile and (paths := read_code_volumes(files, build.dockerfile, build.target)):
        options = draft.facts.get("container", ContainerOptions())
        draft.facts["container"] = options.model_copy(update={"code_volumes": paths})
    detected = profile.ports if profile else ()
    if not (is_background or draft.service or declared == "worker"):
        profile = resolve_port(draft, profile, command, facts.get("ports", ()))
    if build and build.dockerfile and not draft.service and declared != "job":
        apply_docker_run_options(files, draft, build, facts.get("volumes", ()))
    if profile:
        _enrich_from_profile(draft, profile)
    elif build and build.dockerfile and not draft.service:
        infer_language_from_image(files, draft, build, start)
    if build and build.dockerfile:
        _add_compile_stage(files, draft, build, profile)
    if "build" not in draft.facts and not app.declared_by and len(app.drafts) > 1:
        message = f"Skipped {draft.name}: no way to build it was found in {draft.root!r}."
        app.warnings.append(AnalysisWarning(code="not-buildable", message=message, file=_first_evidence_file(draft)))
        app.drafts.remove(draft)
        return
    if "build" not in draft.facts:
        raise InvalidComponent(
            f"{draft.name}: no way to build it was found in {draft.root!r}.",
            where=next((e.location for e in draft.evidence), draft.root),
            component=draft.name,
            hint="Add a Dockerfile to that directory, or set an image for the component.",
        )
    if requested:  # a generated Dockerfile may have replaced the declared one
        inputs = {"args": requested.args, "secrets": requested.secrets}
        draft.facts["build"] = draft.facts["build"].model_copy(update=inputs)
    if added := draft.facts.pop("bind_mounts", ()):
        draft.facts["build"] = draft.facts["build"].model_copy(update={"overlay": added})
    _apply_start_command(draft)
    _clear_entrypoint_for_procfile(files, draft)
    _relax_env_set_by_image(draft)
    align_with_port(draft, detected)


def _read_server_command(
    files: RepoFiles, draft: ComponentDraft, profile: ProjectProfile | None, start: str | None
) -> ServerCommand:
    """Parse the command that the container runs, with its entrypoint, scripts and declared variables."""
    build, text = draft.build, start or (profile and profile.start_command) or ""
    if build and build.dockerfile and "command" in draft.facts and "entrypoint" not in draft.facts:
        text = f"{read_entrypoint_and_cmd(files, build.dockerfile, build.target)[0]} {text}"
    expanded = expand_scripts(files, profile.root if profile else draft.root or ".", text)
    if not start and (expanded == text or (build and build.dockerfile)):
        return ServerCommand()  # A generated command only repeats the detected port.

    def substitute(found: re.Match[str]) -> str:
        name = found[1] or found[3]
        return (not name.endswith("PORT") and draft.declared_value(name)[:500]) or found[0]

    return parse_server_command(VARIABLE_REFERENCE.sub(substitute, expanded))


def _is_third_party_tool(files: RepoFiles, app: AppDraft, draft: ComponentDraft, build: BuildSpec | None) -> bool:
    """Return whether this is one of several components and its Dockerfile only installs a third-party tool."""
    path = build and build.dockerfile
    return bool(
        path and len(app.drafts) > 1 and "bind_mounts" not in draft.facts and is_third_party_dockerfile(files, path)
    )


def _relax_env_set_by_image(draft: ComponentDraft) -> None:
    """Clear the required flag and the default of each environment variable that the image already sets."""
    for name in draft.image_env.keys() & draft.env_reads.keys():
        draft.env_reads[name] = draft.env_reads[name].model_copy(update={"required": False, "value": None})


def _add_compile_stage(
    files: RepoFiles, draft: ComponentDraft, build: BuildSpec, profile: ProjectProfile | None
) -> None:
    """Prepend a compile stage to a Dockerfile that copies a prebuilt artifact, or generate a Dockerfile."""
    path = build.dockerfile or ""
    source = find_prebuilt_go_binary(files, path)
    if not source:
        return
    message = f"{path} copies {source}, a build artifact that is not in the repository. It is compiled first."
    draft.note("prebuilt-artifact", message, path)
    compiled = profile.compile_step if profile and profile.context == build.context else None
    dockerfile_text = prepend_compile_stages(files.text(path) or "", source, compiled) if compiled else None
    if dockerfile_text:
        draft.set_dockerfile(dockerfile_text)
    elif profile and profile.generated_dockerfile:
        draft.facts["build"] = BuildSpec(context=profile.context, dockerfile_inline=profile.generated_dockerfile)


def _first_evidence_file(draft: ComponentDraft) -> str | None:
    return next((evidence.file for evidence in draft.evidence), None)


def _has_duplicate_host_ports(app: AppDraft, draft: ComponentDraft) -> bool:
    """Return whether another component has the same host ports.

    This happens when both inherit a shared block in their file. Only one of them can bind the ports.
    """
    taken = {port.host_port for port in draft.facts.get("ports", ())}
    others = [other.facts.get("ports", ()) for other in app.drafts if other is not draft]
    return bool(taken - {None}) and any(taken == {port.host_port for port in ports} for ports in others)


def _detect_extended_service(files: RepoFiles, app: AppDraft, draft: ComponentDraft, build: BuildSpec) -> None:
    """Treat a Dockerfile that extends a backing service's image as that service."""
    path, declared = build.dockerfile or "", draft.facts.get("ports", ())
    base, image_env = read_base_image_and_env(files, path, build.target)
    service = (
        backing_services.find_service_by_image(base)
        or backing_services.find_service_by_name(draft.name, base, declared)
        if base
        else None
    )
    started = (
        _declared_command(draft)
        or read_dockerfile_component_fields(files, path, build.target)[0].get("start_command")
        or ""
    )
    has_code = started and has_manifest(files, draft.root or ".") and not is_third_party_dockerfile(files, path)
    if service is None or has_code or _is_service_client(app, draft, service, started):
        return
    draft.service = service
    for name, value in image_env.items():
        draft.set_default_env(name, value)
    service_facts = backing_services.build_service_component_fields(draft.service, base, image_env)
    _add_data_volume(draft, service_facts)
    for name, fact in service_facts.items():
        draft.merge_fact(name, fact)
    _mark_service_port_tcp(draft, draft.service)


def _add_project_next_to_database(
    files: RepoFiles, detect_project: ProjectDetector, app: AppDraft, database: ComponentDraft
) -> None:
    """Add a component for the project in a directory whose only Dockerfile builds its database."""
    root = database.root or "."
    is_only_component = not app.declared_by and [draft for draft in app.drafts if draft.root == root] == [database]
    profile = detect_project(root) if is_only_component and has_manifest(files, root) else None
    if profile and profile.runnable and database.service:
        project = ComponentDraft(database.name, root)
        database.rename(make_unique_name(database.service.key, app.names()))
        app.drafts.append(project)
        _enrich_from_source(files, detect_project, app, project, {})


def _select_dockerfile(files: RepoFiles, draft: ComponentDraft, dockerfile_of: dict[str, str]) -> None:
    """Use the Dockerfile in the component's directory if none is declared, and drop an unusable one."""
    build = draft.build
    if build and build.dockerfile and files.exists(build.dockerfile):
        warning = check_dockerfile_buildable(files, build.dockerfile)
        if warning and warning.code == "prebuilt-artifact":
            draft.facts.pop("build")
            draft.root = find_source_root(files, draft.root or ".", build.dockerfile)
            draft.warnings.append(warning)
        return
    if build and build.dockerfile_inline:
        return
    draft.facts.pop("build", None)
    if build and build.dockerfile:
        draft.note("no-dockerfile", f"{draft.name}: {build.dockerfile} does not exist. Using a generated Dockerfile.")
        return
    path = dockerfile_of.get(draft.root or ".")
    if path:
        target = infer_build_target(files, path)
        draft.facts["build"] = BuildSpec(context=infer_build_context(files, path), dockerfile=path, target=target)


def _dockerfile_facts(files: RepoFiles, build: BuildSpec | None) -> tuple[dict[str, Any], dict[str, FieldEvidence]]:
    if build is None or build.dockerfile is None:
        return {}, {}
    facts, sources = read_dockerfile_component_fields(files, build.dockerfile, build.target)
    return facts, {source.field: source for source in sources}


def _declared_command(draft: ComponentDraft) -> str | None:
    """Return the declared command line, if any."""
    if draft.facts.get("start_command"):
        return str(draft.facts["start_command"])
    vector = (*(draft.facts.get("entrypoint") or ()), *(draft.facts.get("command") or ()))
    if vector[:2] in (("/bin/sh", "-c"), ("sh", "-c"), ("bash", "-c")):
        return vector[2] if len(vector) > 2 else None
    return shlex.join(vector) if vector else None


def _enrich_from_profile(draft: ComponentDraft, profile: ProjectProfile) -> None:
    draft.profile = profile
    draft.env_reads = {variable.name: variable for variable in profile.env} | draft.env_reads
    sources = {source.field: source for source in profile.evidence}
    if "build" not in draft.facts and profile.generated_dockerfile and profile.ports and not profile.port_env:
        _remap_container_port(draft, profile.ports[0].port)
    for name in ("language", "framework", "start_command", "ports", "health", "resources"):
        if name in _SERVER_FACTS and draft.facts.get("kind") in ("worker", "job") and "ports" not in draft.facts:
            continue
        if not (name == "start_command" and _declared_command(draft)):
            value = _health_for_declared_ports(draft, profile.health) if name == "health" else getattr(profile, name)
            draft.merge_fact(name, value, sources.get(name), profile.language)
    draft.merge_fact("kind", _resolve_kind(draft, profile), sources.get("kind"), profile.language)
    for source in profile.evidence:
        if source.field not in draft.facts or source.field == "env":
            draft.add_evidence(source, profile.language)
    if "build" not in draft.facts and profile.generated_dockerfile:
        draft.facts["build"] = BuildSpec(context=profile.context, dockerfile_inline=profile.generated_dockerfile)
    draft.warnings += [w for w in profile.warnings if w not in draft.warnings]


def _remap_container_port(draft: ComponentDraft, port: int) -> None:
    """Map the declared host port to the port that the generated image listens on.

    That may differ from the declared container port; clients of the host port see no difference.
    """
    declared: tuple[Port, ...] = draft.facts.get("ports", ())
    if not declared or not declared[0].host_port or _declared_command(draft) or "PORT" in draft.env_reads:
        return
    same = [one for one in declared if one.port == port] or [declared[0].model_copy(update={"port": port})]
    rest = [one for one in declared if one.host_port != same[0].host_port]
    draft.facts["ports"] = (*same[:1], *rest)


def _health_for_declared_ports(draft: ComponentDraft, health: HealthCheck | None) -> HealthCheck | None:
    """Drop the health check's port if it is the code's default and different ports are declared."""
    declared = [port.port for port in draft.facts.get("ports", ())]
    return health.model_copy(update={"port": None}) if health and declared and health.port not in declared else health


def _resolve_kind(draft: ComponentDraft, profile: ProjectProfile) -> str:
    """Return the component kind. A declared port rules out a worker, and a name like `frontend` implies `web`."""
    if profile.kind in ("worker", "job") and draft.facts.get("ports"):
        return "web" if any(port.publish != "no" for port in draft.facts["ports"]) else "api"
    return "web" if profile.kind == "api" and draft.name in FRONTEND_NAMES else profile.kind


def _dockerfile_path(draft: ComponentDraft) -> str | None:
    build = draft.build
    return build.dockerfile if build else None


def _apply_start_command(draft: ComponentDraft) -> None:
    """Apply a declared start command over the Dockerfile's. A generated Dockerfile already contains it."""
    declared = [
        e for e in draft.evidence if e.fact.endswith(".start_command") and e.detector in _COMMAND_DECLARING_DETECTORS
    ]
    if declared and _dockerfile_path(draft) and "command" not in draft.facts:
        draft.facts["command"] = command_to_argv(draft.facts["start_command"], draft.name)
    draft.facts.setdefault("kind", _infer_kind_from_ports(draft))
    _record_command_env(draft)


def _clear_entrypoint_for_procfile(files: RepoFiles, draft: ComponentDraft) -> None:
    """Make a Procfile line the whole command. An entrypoint, even the base image's, may ignore its arguments."""
    build = draft.build
    if not (build and build.dockerfile and draft.has_procfile_command) or "entrypoint" in draft.facts:
        return
    draft.facts["entrypoint"] = ()
    if entrypoint := read_entrypoint_and_cmd(files, build.dockerfile, build.target)[0]:
        message = (
            f"{draft.name} runs its Procfile line without the image's ENTRYPOINT ({entrypoint[:100]}). "
            f"To use one, pass `--set {draft.name}.entrypoint=COMMAND`."
        )
        draft.note("skipped", message, build.dockerfile)


def _is_service_client(app: AppDraft, draft: ComponentDraft, service: BackingService, start: str) -> bool:
    """Return whether this is a client of the service, such as a backup job, and not the service itself.

    A client has its own command and a host variable that points to another component.
    """
    others = {other.name for other in app.drafts} - {draft.name}
    hosts = (
        v.value
        for name, v in draft.env.items()
        if backing_services.classify_connection_env(name, service.unique_prefixes) in ("host", "address")
    )
    stems = {name[:5] for name in (service.key, *service.images)}
    return bool(start) and not any(stem in start for stem in stems) and not others.isdisjoint(hosts)


_VARIABLE = re.compile(r"\$\{?([A-Z][A-Z0-9_]{1,80})(:?-)?")


def _record_command_env(draft: ComponentDraft) -> None:
    """Record the environment variables that the start command references."""
    origin = next((e for e in draft.evidence if e.fact.endswith(".start_command")), None)
    for name, default in _VARIABLE.findall(str(draft.facts.get("start_command") or "")[:4_000]):
        if name in ("PORT", "HOME", "PATH", "PWD", "JAVA_OPTS", "HOSTNAME") or name in draft.env_reads:
            continue
        draft.env_reads[name] = EnvVar(name=name, required=not default)
        if origin:
            draft.add_evidence(FieldEvidence(f"env.{name}", "", origin.file, origin.line), origin.detector)


_COMMAND_DECLARING_DETECTORS = ("iarnet.yaml", "render", "platforms", "procfile")


def _infer_kind_from_ports(draft: ComponentDraft) -> str:
    """Infer the component kind from its ports when no project was detected."""
    ports: tuple[Port, ...] = draft.facts.get("ports", ())
    if not ports:
        return "worker"
    return "web" if any(port.publish != "no" for port in ports) or "compose" not in _detectors(draft) else "api"


def _detectors(draft: ComponentDraft) -> set[str]:
    return {evidence.detector for evidence in draft.evidence}
