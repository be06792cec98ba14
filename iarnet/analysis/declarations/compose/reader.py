"""Detection of components and dependencies from Compose files (https://compose-spec.io)."""

import re
import shlex
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from posixpath import dirname, join
from typing import Any

from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import did_you_mean, make_unique_name, to_component_name
from iarnet.analysis.declarations.compose import container_options, dependencies, service_fields
from iarnet.analysis.declarations.compose.field_support import (
    SERVICE_FIELD_SUPPORT,
    TOP_LEVEL_FIELD_SUPPORT,
    UnappliedComposeField,
    find_unapplied_compose_fields,
)
from iarnet.analysis.declarations.compose.file_selection import find_selected_compose_files
from iarnet.analysis.declarations.compose.mounts import (
    ServiceMounts,
    parse_build_secrets,
    parse_file_mounts,
    to_repository_path,
    translate_compose_mounts,
)
from iarnet.analysis.declarations.compose.project_loader import (
    COMPOSE_FILE_NAMES,
    ComposeProject,
    ComposeProjectLoader,
    find_deployment_compose_file,
    find_override_files,
    find_sample_compose_file,
    find_subproject_compose_file,
)
from iarnet.analysis.declarations.compose.project_variables import load_compose_variables
from iarnet.analysis.declarations.compose.shared_volumes import SharedVolumes
from iarnet.analysis.declarations.dockerfile.copy_paths import is_copied_by_build
from iarnet.analysis.declarations.dockerfile.reader import (
    DEVELOPMENT_VARIANTS,
    dockerfile_variant,
    find_runnable_dockerfiles,
    infer_project_directory,
    is_default_dockerfile,
)
from iarnet.analysis.declarations.interpolation import LayeredVariables, VariableInterpolator, read_env_file
from iarnet.analysis.declarations.quantities import is_memory_only_reserved
from iarnet.analysis.declarations.yaml_tree import YamlNode, get_yaml_node
from iarnet.analysis.directory_roles import find_manifests
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.analysis.env_examples import ENV_EXAMPLE_SUFFIXES, is_portable_env_value
from iarnet.analysis.generated_secrets import SAMPLE_KEY, fill_secret_file, is_generatable_secret_key
from iarnet.analysis.image_source_dirs import find_image_source_dir
from iarnet.analysis.repo_files import IGNORED_DIRS
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import (
    OVERRIDE_MERGED_WARNING,
    SAMPLE_VARIABLES_WARNING,
    AnalysisWarning,
    ComposeVariables,
    RequiredVariable,
)
from iarnet.models.component import BuildSpec, EnvVar, Volume
from iarnet.models.container import ContainerFile, ContainerOptions, is_ipv4_address
from iarnet.models.edge import Edge
from iarnet.models.variables import ANALYSIS_SETTINGS


class ComposeReader:
    """Reads the repository's Compose project.

    Unless `COMPOSE_FILE` selects the files, looks for a top-level Compose file, then a top-level sample, then a file
    in a deployment directory or a subproject. Services of inactive profiles are skipped, as in `docker compose up`.
    """

    name = "compose"
    describes_whole_app = True

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return the services as components, or None if there is no usable Compose file."""
        if selected := find_selected_compose_files(files):
            return _ProjectTranslator(files, selected[0], selected).read()
        paths = (join_path(files.base, name) for name in COMPOSE_FILE_NAMES)
        if path := next(filter(files.exists, paths), None):
            top_level = _ProjectTranslator(files, path).read()
            return _development_only_result(path) if _is_development_only(files, top_level) else top_level
        if fallback := find_sample_compose_file(files) or find_deployment_compose_file(files):
            return _read_fallback(files, fallback)
        subproject = find_subproject_compose_file(files)
        found = _read_fallback(files, subproject) if subproject else None
        if found is None or subproject is None or any(map(_is_external_network_warning, found.warnings)):
            return None
        return replace(found, scope_dir=dirname(subproject))


def _is_development_only(files: RepoFiles, found: DeclarationResult) -> bool:
    """Return whether every service builds from a development Dockerfile that has a production sibling."""
    builds: list[BuildSpec | None] = [component.facts.get("build") for component in found.components]
    all_development = all(
        build and dockerfile_variant(build.dockerfile or "") in DEVELOPMENT_VARIANTS for build in builds
    )
    paths = find_runnable_dockerfiles(files) if builds and all_development else ()
    plain = {infer_project_directory(files, path) for path in paths if is_default_dockerfile(path)}
    return bool(plain) and all(component.root in plain for component in found.components)


def _development_only_result(path: str) -> DeclarationResult:
    message = f"{path} only defines a development environment; the Dockerfile next to it is used instead."
    return DeclarationResult(
        warnings=[AnalysisWarning(code="for-developers", message=message, file=path, severity="info")]
    )


def _read_fallback(files: RepoFiles, path: str) -> DeclarationResult | None:
    """Read a file in a non-standard location.

    It counts only if its build contexts exist, and it runs code from this repository or there is no project.
    """
    try:
        found = _ProjectTranslator(files, path).translate()
    except InvalidComponent as error:
        message = f"{path} is skipped: {error.message}"
        return DeclarationResult(warnings=[AnalysisWarning(code="broken-manifest", message=message, file=path)])
    roots = [component.root for component in found.components if component.root not in (None, ".")]
    images = {
        component.name: str(component.facts["image"]) for component in found.components if "image" in component.facts
    }
    runs_own_code = len(images) < len(found.components) or any(
        find_image_source_dir(files, i, name) for name, i in images.items()
    )
    has_project = bool(find_manifests(files, None, 6) or find_runnable_dockerfiles(files))
    return found if (runs_own_code or not has_project) and all(files.paths(root) for root in roots if root) else None


def _is_external_network_warning(warning: AnalysisWarning) -> bool:
    """Return whether a warning reports an external network, which means that another project holds the rest."""
    return warning.message.startswith("networks.") and ".external: true" in warning.message


def _profiles(name: str, service: YamlNode) -> set[str]:
    spec = service.mapping(f"Service {name}")
    return {item.raw for item in spec["profiles"].items("profiles")} if "profiles" in spec else set()


_LISTED_NAMES = 20


@dataclass
class _ProjectTranslator:
    files: RepoFiles
    path: str
    selected: tuple[str, ...] = ()
    declaration: DeclarationResult = field(default_factory=DeclarationResult)
    names: dict[str, str] = field(default_factory=dict)
    app_variables: LayeredVariables = field(init=False)
    variables: LayeredVariables = field(init=False)
    sample_path: str = field(init=False)
    aliases: dict[str, str] = field(default_factory=dict)
    jobs: set[str] = field(default_factory=set)
    services: dict[str, YamlNode] = field(default_factory=dict)
    shared_volumes: SharedVolumes = field(default_factory=SharedVolumes)
    project: ComposeProject = field(default_factory=dict)
    loader: ComposeProjectLoader = field(init=False)

    def __post_init__(self) -> None:
        self.app_variables = LayeredVariables(self.files.variables)
        # The top-level `.env` can select files in another directory, and still applies then.
        top_level = read_env_file(self.files, ".env", self.app_variables) if self.selected else None
        committed = load_compose_variables(self.files, self.path, self.app_variables)
        self.variables = LayeredVariables(self.app_variables, top_level or {}, committed.values)
        self.sample_path = committed.sample
        samples = {*committed.values} - {*self.app_variables, *(top_level or ())} if committed.sample else set()
        self.loader = ComposeProjectLoader(self.files, VariableInterpolator(self.variables, samples))

    def read(self) -> DeclarationResult:
        """Translate the project. If it is invalid while required variables are unset, report only those."""
        try:
            return self.translate()
        except InvalidComponent:
            self.declaration = DeclarationResult()
            self._report_variables()
            if not self.declaration.compose_variables.missing:
                raise
            return self.declaration

    def translate(self) -> DeclarationResult:
        self.project = self._load_project()
        services = self.services = self._active_services()
        for name in services:
            self.names[name] = make_unique_name(to_component_name(name), self.names.values())
        self.aliases = {
            alias: self.names[name]
            for name in services
            for alias in dependencies.service_hostnames(name, services[name])
        }
        self.aliases |= {
            alias: self.names[to]
            for s in services.values()
            for alias, to in dependencies.parse_link_aliases(s)
            if to in services
        }
        all_dependencies = [
            dependency
            for s in services.values()
            for dependency in dependencies.parse_depends_on(s.mapping("A service").get("depends_on"))
        ]
        self.jobs = {name for _, name, condition, _ in all_dependencies if condition == "completed"}
        for name, service in services.items():
            self.declaration.components.append(self._component(name, service))
            self._add_edges(name, service)
        for edge, field_evidence in self.shared_volumes.owner_edges(self.declaration.edges):
            self.declaration.edges.append(edge)
            self.declaration.edge_evidence.append(field_evidence)
        if isolated := dependencies.find_isolated_services(services):
            message = (
                f"{isolated[0]} and {isolated[1]} are on separate networks, but they can reach each other: all "
                "components of an application share one network. To isolate them, deploy separate applications."
            )
            self._warn("networks-merged", message, services[isolated[0]])
        for path, document in self.loader.loaded.items():
            self._warn_unapplied(
                "",
                find_unapplied_compose_fields(document.mapping("A Compose file"), TOP_LEVEL_FIELD_SUPPORT),
                only=path,
            )
        self._report_variables()
        self.declaration.paths = set(self.loader.loaded)
        return self.declaration

    def _load_project(self) -> ComposeProject:
        if self.selected:
            return self.loader.load_selected_files(self.selected)
        for override in find_override_files(self.files, self.path):
            message = (
                f"{override} is merged into {self.path}, as in Docker Compose. To choose the files, pass "
                f"--compose-file {self.path}, and repeat the option for each file to merge."
            )
            self.declaration.warnings.append(
                AnalysisWarning(code=OVERRIDE_MERGED_WARNING, message=message, file=override)
            )
        return self.loader.load_project(self.path)

    def _report_variables(self) -> None:
        """Record which application variables the project uses, and warn about those that have no value."""
        required = []
        samples = {*self.loader.interpolation.samples}
        for name, use in self.loader.interpolation.missing.items():
            if use.message is None:
                code, problem = "unset-variable", "is not set and defaults to an empty string, as in Compose"
            else:
                remark = f"{self.sample_path} has only an example" if name in samples else ""
                reason = ", ".join(filter(None, (use.message[:500], remark)))
                required.append(RequiredVariable(name=name, message=reason, file=use.path, line=use.line))
                code, problem = "required-variable", f"is required{reason and f' ({reason})'}"
            message = f"${{{name}}} {problem}. Set it with --env {name}=VALUE or `iarnet env set`."
            self.declaration.warnings.append(
                AnalysisWarning(code=code, message=message, file=use.path, line=use.line)
            )
        if used := sorted(samples & self.variables.used - {each.name for each in required}):
            names = ", ".join(used[:_LISTED_NAMES]) + (" and others" if len(used) > _LISTED_NAMES else "")
            message = (
                f"There is no .env, so the example values in {self.sample_path} are used for {names}. Set your own "
                "with --env-file or `iarnet env import`."
            )
            self.declaration.warnings.append(
                AnalysisWarning(code=SAMPLE_VARIABLES_WARNING, message=message, file=self.sample_path)
            )
        self.declaration.compose_variables = ComposeVariables(
            components=tuple(self.names.values()),
            used=tuple(sorted(self.app_variables.used)),
            missing=tuple(required),
        )

    def _active_services(self) -> dict[str, YamlNode]:
        """Return the services of the active profiles. If every service has a profile, `default` is active."""
        services = self.project["services"]
        profiles = {name: _profiles(name, service) for name, service in services.items()}
        active = {profile.strip() for profile in self.variables.get("COMPOSE_PROFILES", "").split(",")} - {""}
        if not active and all(profiles.values()):
            active = {"default"}
        chosen: dict[str, YamlNode] = {}
        for name, service in services.items():
            if profiles[name] and not profiles[name] & (active | {"*", ""}) and "*" not in active:
                option = shlex.quote(f"COMPOSE_PROFILES={','.join(sorted({*active, min(profiles[name])}))}")
                message = f"{name} is skipped because its profile is not active. To include it, pass --env {option}"
                self._warn("profile-skipped", message, service, "info")
            else:
                chosen[name] = service
        return chosen

    def _component(self, name: str, service: YamlNode) -> DeclaredComponent:
        spec = service.mapping(f"Service {name}")
        declared = DeclaredComponent(self.names[name])
        if not {"ports", "expose"} & spec.keys() and service_fields.is_final_on_success(spec):
            declared.facts["may_complete"] = True
        if name in self.jobs or "may_complete" in declared.facts:  # `restart` applies, so it needs no warning.
            spec = {key: node for key, node in spec.items() if key != "restart"}
        declared.evidence.append(FieldEvidence("component", name, service.path, service.line))
        self._warn_unapplied(name, find_unapplied_compose_fields(spec, SERVICE_FIELD_SUPPORT))
        spec = service_fields.normalize_legacy_compose_fields(spec)
        for key, target, read in _FIELDS:
            if key in spec:
                self._set_fact(declared, target, spec[key], read(spec[key]))
        if (ports := declared.facts.get("ports")) and all(port.publish == "no" for port in ports):
            declared.facts["expose_only"] = True
        if "build" in spec:
            self._add_build(declared, spec)
        elif "ports" not in declared.facts and (
            port := service_fields.port_from_health_check(declared.facts.get("health"))
        ):
            self._set_fact(declared, "ports", spec["healthcheck"], (port,))
        self._add_environment(declared, spec)
        mounts = self._add_mounts(declared, spec)
        self._add_files(declared, spec)
        self._add_container_options(declared, spec, mounts)
        others = [alias for alias, to in self.aliases.items() if to == declared.name and alias != declared.name]
        declared.facts["aliases"] = tuple(
            alias for alias in others if dependencies.is_valid_host_alias(alias, self.names.values())
        )
        if not {"image", "build"} & set(declared.facts) and "build" not in spec:
            raise service.error(f"Service {name} has neither image nor build.", "Add `image` or `build`.")
        return declared

    def _warn_unapplied(self, service: str, unapplied: Iterable[UnappliedComposeField], only: str = "") -> None:
        """Warn about fields that are not applied. If `only` is set, warn only about fields in that file."""
        for entry in unapplied:
            where = f"{service}.{entry.name}" if service else entry.name
            subject = f"{where}: {entry.node.raw[:60]}" if entry.node.raw else where
            severity = "info" if entry.field.level == "no-effect" else "warning"
            if not only or entry.node.path == only:
                verdict = _VERDICTS[entry.field.level]
                self._warn(entry.field.level, f"{subject} {verdict}: {entry.field.note}.", entry.node, severity)

    def _set_fact(self, declared: DeclaredComponent, target: str, node: YamlNode, value: Any) -> None:
        if value is None:
            return
        if target == "ports" and "ports" in declared.facts:
            known = {(port.port, port.protocol) for port in declared.facts["ports"]}
            value = (*declared.facts["ports"], *(port for port in value if (port.port, port.protocol) not in known))
        declared.facts[target] = value
        declared.evidence.append(
            FieldEvidence(target, service_fields.summarize_for_evidence(node), node.path, node.line)
        )

    def _add_build(self, declared: DeclaredComponent, spec: dict[str, YamlNode]) -> None:
        """Apply `build`. An `image` next to it only names the result, so it is dropped."""
        declared.facts.pop("image", None)
        build = service_fields.parse_compose_build(spec["build"], self.variables)
        if self._is_in_dependency(build.context):
            declared.root = "."
            message = (
                f"{build.context} belongs to an installed dependency and is not in the repository; a "
                "Dockerfile is generated instead."
            )
            self._warn("generated-build", message, spec["build"], "info")
            return
        if isinstance(spec["build"].value, dict) and (node := spec["build"].mapping("build").get("secrets")):
            secrets = parse_build_secrets(self.files, node, self.project["secrets"], self.variables)
            build = build.model_copy(update={"secrets": tuple(secrets)})
        declared.root = build.context
        self._set_fact(declared, "build", spec["build"], build)

    def _is_in_dependency(self, directory: str) -> bool:
        return not IGNORED_DIRS.isdisjoint(directory.split("/")) and not self.files.exists(f"{directory}/Dockerfile")

    def _add_environment(self, declared: DeclaredComponent, spec: dict[str, YamlNode]) -> None:
        values: dict[str, service_fields.DeclaredEnvValue] = {}
        for entry in service_fields.parse_env_files(spec.get("env_file")):
            earlier = {name: each.value or "" for name, each in values.items()}
            found = self._read_env_file(entry, earlier)
            values |= {name: service_fields.DeclaredEnvValue(value, entry.node.line) for name, value in found.items()}
        if "environment" in spec:
            values |= service_fields.parse_environment(spec["environment"], self.variables)
            for name, node in service_fields.find_reformatted_numbers(spec["environment"]):
                message = (
                    f"{declared.name}.environment.{name} is passed as written, {node.raw}, but Docker Compose "
                    "reformats unquoted numbers. Quote the value."
                )
                self._warn("unquoted-number", message, node, "info")
        if values:
            env = tuple(
                self._variable(name, s) for name, s in values.items() if service_fields.is_valid_env_name(name)
            )
            declared.facts["env"] = env
            declared.evidence += [
                FieldEvidence(f"env.{name}", "", self.path, entry_value.line) for name, entry_value in values.items()
            ]

    def _read_env_file(self, entry: service_fields.EnvFileEntry, earlier: dict[str, str]) -> dict[str, str]:
        """Read an `env_file`. The project's `.env` also has the application variables, which stand for it."""
        variables = None if entry.raw else LayeredVariables(self.variables, earlier)
        found = read_env_file(self.files, entry.path, variables, self.loader.interpolation)
        if found is None and entry.required:
            found = self._read_sample_env(entry)
        if entry.path not in (".env", join(dirname(self.path), ".env")):
            return found or {}
        names = (name for name in self.app_variables if name not in ANALYSIS_SETTINGS)
        return (found or {}) | {name: self.app_variables[name] for name in names}

    def _read_sample_env(self, missing: service_fields.EnvFileEntry) -> dict[str, str]:
        """Read the sample of a missing env file, without local-only values. Its keys are left to be generated."""
        names = (f"{missing.path}{separator}{name}" for name in ENV_EXAMPLE_SUFFIXES for separator in ".-_")
        path = next((name for name in names if self.files.exists(name)), None)
        if path is None:
            message = f"{missing.path} is not in the repository; set its variables with `iarnet env import`."
            self._warn("env-file-missing", message, missing.node)
            return {}
        self._warn(
            "env-file-example",
            f"{missing.path} is not in the repository; {path} is used instead.",
            missing.node,
            "info",
        )
        values = read_env_file(self.files, path, None if missing.raw else self.variables) or {}
        keys = {name: SAMPLE_KEY for name in values if is_generatable_secret_key(name)}
        return {name: value for name, value in values.items() if is_portable_env_value(name, value)} | keys

    def _variable(self, name: str, entry: service_fields.DeclaredEnvValue) -> EnvVar:
        """Build a variable, replacing service aliases in its value (`my_db`) with component names."""
        value = entry.value
        for alias, component in self.aliases.items():
            if value and alias != component and alias in value and not is_ipv4_address(alias):
                value = re.sub(rf"(?<![\w.-]){re.escape(alias)}(?![\w.-])", component, value)
        return EnvVar(name=name, value=value, required=entry.required)

    def _add_mounts(self, declared: DeclaredComponent, spec: dict[str, YamlNode]) -> ServiceMounts:
        """Apply the mounts. Mounted repository files are copied into the image unless the build already does so."""
        mounts = translate_compose_mounts(self.files, spec["volumes"]) if "volumes" in spec else ServiceMounts()
        volumes = [
            self.shared_volumes.register(declared.name, declared.name, mount) for mount in mounts.volumes.values()
        ]
        for item in spec["volumes_from"].items("volumes_from") if "volumes_from" in spec else ():
            volumes += self._volumes_from(declared.name, item)
        if volumes:
            source_node = spec.get("volumes") or spec["volumes_from"]
            self._set_fact(
                declared, "volumes", source_node, tuple({volume.path: volume for volume in volumes}.values())
            )
        build: BuildSpec | None = declared.facts.get("build")
        bind_mounts = [
            (s, t) for s, t in mounts.bind_mounts if not (build and is_copied_by_build(self.files, build, s, t))
        ]
        self._add_seeded_volumes(declared, mounts, build)
        for source, target in bind_mounts:
            message = (
                f"{source} is copied to a volume at {target}. Deployments update the files that the program has not "
                "changed; add `:ro` if it writes nothing there."
                if target in mounts.seeded
                else f"{source} is copied into the image at {target} instead of mounted; changes need a deployment."
            )
            self._warn("mount-copied-to-image", message, spec["volumes"], "info")
        if bind_mounts:
            declared.facts["bind_mounts"] = tuple(bind_mounts)
        for code, message, node in mounts.notes:
            self._warn(code, message, node, "info" if code in ("no-effect", "mount-became-volume") else "warning")
        if mounts.kernel_paths:
            _rewrite_kernel_paths(declared, mounts)
        return mounts

    def _add_seeded_volumes(
        self, declared: DeclaredComponent, mounts: ServiceMounts, build: BuildSpec | None
    ) -> None:
        """Add the volumes for writable mounts. Code is not shared, because each build adds its own files to it."""
        volumes = []
        for target, source in {target: source for source, target in mounts.bind_mounts}.items():
            if (mount := mounts.seeded.get(target)) is None:
                continue
            is_code = build and (
                source in (".", build.context) or is_copied_by_build(self.files, build, source, target)
            )
            is_private = is_code and mount.volume.concurrent
            volumes.append(
                mount.volume if is_private else self.shared_volumes.register(declared.name, declared.name, mount)
            )
        if volumes:
            declared.facts["seeded_volumes"] = tuple(volumes)

    def _volumes_from(self, component: str, item: YamlNode) -> list[Volume]:
        name, _, mode = item.text("volumes_from").partition(":")
        if name == "container":
            return []
        if name not in self.services:
            raise item.error(f"volumes_from refers to unknown service {name!r}.", did_you_mean(name, self.names))
        source_node = self.services[name].mapping(name).get("volumes")
        mounts = translate_compose_mounts(self.files, source_node).volumes.values() if source_node else ()
        volumes = [self.shared_volumes.register(component, self.names[name], mount) for mount in mounts]
        return [volume.model_copy(update={"read_only": True}) if mode == "ro" else volume for volume in volumes]

    def _add_files(self, declared: DeclaredComponent, spec: dict[str, YamlNode]) -> None:
        """Apply `configs` and `secrets`.

        Missing content is generated where possible, or else requested from the user.
        """
        found: list[ContainerFile] = []
        for section in ("configs", "secrets"):
            if section in spec:
                files = parse_file_mounts(self.files, spec[section], section, self.project[section], self.variables)
                found += [
                    fill_secret_file(file) if section == "secrets" and file.value is None else file for file in files
                ]
        for file in found:
            if file.value is None and file.secret is None:
                option = f"--secret {declared.name}.file.{file.name}=NAME"
                message = (
                    f"{declared.name}: the content of {file.path} is not in the repository. Provide it with {option}."
                )
                self._warn("file-missing", message, spec["secrets" if file.path.startswith("/run/") else "configs"])
        if found:
            declared.facts["files"] = tuple(found)
            declared.evidence.append(FieldEvidence("files", ", ".join(file.path for file in found), self.path))

    def _add_container_options(
        self, declared: DeclaredComponent, spec: dict[str, YamlNode], mounts: ServiceMounts
    ) -> None:
        container_spec = dict(spec)
        if (pids_limit := service_fields.find_pids_limit(spec)) is not None:
            container_spec["pids_limit"] = pids_limit
        for name, node in container_options.find_host_sysctls(container_spec.get("sysctls")):
            self._warn("blocked", f"{declared.name}.sysctls: {name} is blocked: it affects the whole host.", node)
        labels: dict[str, str] = {}
        for node in spec["label_file"].items("label_file") if "label_file" in spec else ():
            labels |= container_options.drop_reserved_labels(
                read_env_file(self.files, to_repository_path(node.raw) or "") or {}
            )
        container = container_options.parse_container_options(container_spec, labels, mounts.tmpfs)
        if cpu_limit := service_fields.parse_cpu_limit(spec.get("deploy")):
            container = container.model_copy(update={"cpu_limit_millis": cpu_limit})
        for file in declared.facts.get("files", ()) if container.read_only else ():
            if dirname(file.path) == "/":
                message = (
                    f"{declared.name}: {file.path} can't be created in the root directory of a read-only file "
                    "system. Give it a `target` in a subdirectory."
                )
                self._warn("not-supported", message, spec["read_only"])
        if container != ContainerOptions():
            declared.facts["container"] = container
            non_default = container.model_dump(exclude_defaults=True)
            declared.evidence.append(
                FieldEvidence("container", ", ".join(non_default), self.path, next(iter(spec.values())).line)
            )
        if capabilities := service_fields.effective_linux_capabilities(spec):
            self._set_fact(declared, "capabilities", spec["cap_add"], capabilities)

    def _add_edges(self, name: str, service: YamlNode) -> None:
        spec = service.mapping(name)
        for node, target, condition, confidence in [
            *dependencies.parse_depends_on(spec.get("depends_on")),
            *dependencies.parse_compose_links(spec.get("links")),
        ]:
            if target not in self.names and dependencies.is_optional_dependency(node):
                continue
            if target not in self.names:
                raise node.error(f"{name} depends on unknown service {target!r}.", did_you_mean(target, self.names))
            edge = Edge(from_=self.names[name], to=self.names[target], type="order", condition=condition)
            if edge.to not in [known.to for known in self.declaration.edges if known.from_ == edge.from_]:
                self.declaration.edges.append(edge)
                field_evidence = FieldEvidence(
                    f"{edge.from_}->{edge.to}", condition, node.path, node.line, confidence
                )
                self.declaration.edge_evidence.append(field_evidence)

    def _warn(self, code: str, message: str, node: YamlNode, severity: Any = "warning") -> None:
        self.declaration.warnings.append(
            AnalysisWarning(code=code, message=message, file=node.path, line=node.line, severity=severity)
        )


_VERDICTS = {"no-effect": "is ignored", "blocked": "is blocked", "not-supported": "is not supported"}
_USER_PLACEHOLDER = re.compile(r"(?:[A-Z]+(?::[A-Z]+)?)?")
"""A placeholder such as `UID:GID` that users are meant to fill in. It is not a real user name."""


def _rewrite_kernel_paths(declared: DeclaredComponent, mounts: ServiceMounts) -> None:
    """Rewrite host kernel paths in the command and environment.

    Monitoring agents fail to start if they do not exist.
    """
    for name in {"command", "entrypoint"} & declared.facts.keys():
        declared.facts[name] = tuple(mounts.rewrite_kernel_paths(word) for word in declared.facts[name])
    if env := declared.facts.get("env"):
        rewritten = (
            variable.model_copy(update={"value": mounts.rewrite_kernel_paths(variable.value)})
            if variable.value
            else variable
            for variable in env
        )
        declared.facts["env"] = tuple(rewritten)


_FIELDS: tuple[tuple[str, str, Callable[[YamlNode], Any]], ...] = (
    ("image", "image", lambda node: node.text("image").strip() or None),
    ("pull_policy", "pull_policy", lambda node: "always" if node.raw == "always" else None),
    ("command", "command", lambda node: service_fields.parse_command(node, "command")),
    ("entrypoint", "entrypoint", lambda node: service_fields.parse_command(node, "entrypoint")),
    ("ports", "ports", service_fields.parse_ports),
    ("expose", "ports", service_fields.parse_exposed_ports),
    ("healthcheck", "health", service_fields.parse_healthcheck),
    ("deploy", "resources", service_fields.parse_resources),
    ("deploy", "memory_burst", lambda node: is_memory_only_reserved(get_yaml_node(node, "resources")) or None),
    ("deploy", "replicas", service_fields.parse_replicas),
    ("user", "user", lambda node: None if _USER_PLACEHOLDER.fullmatch(user := node.text("user")) else user),
    ("working_dir", "working_dir", lambda node: node.text("working_dir") or None),
    ("deploy", "kind", service_fields.parse_deploy_mode),
)
