"""Detection of Render Blueprints (https://render.com/docs/blueprint-spec)."""

import posixpath
import re
from dataclasses import dataclass, field
from typing import Any

from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import make_unique_name, to_component_name
from iarnet.analysis.declarations.kubernetes.container_fields import parse_positive_int
from iarnet.analysis.declarations.quantities import command_to_argv
from iarnet.analysis.declarations.schedules import set_schedule_fields, warn_about_schedule
from iarnet.analysis.declarations.yaml_tree import (
    YamlNode,
    get_yaml_node,
    load_yaml,
    yaml_list_items,
    yaml_scalar_text,
)
from iarnet.errors import InvalidComponent
from iarnet.models.component import BuildSpec, EnvVar, HealthCheck, Volume
from iarnet.models.edge import Edge
from iarnet.models.job import JobSchedule
from iarnet.models.postgres_command import POSTGRES_COMMAND

_FILE_NAMES = ("render.yaml", "render.yml")
_KINDS = {"web": "web", "pserv": "api", "worker": "worker", "job": "job", "cron": "worker"}
_CACHES = ("redis", "keyvalue")
_PROPERTIES = {
    "connectionString": "url",
    "hostport": "address",
    **{part: part for part in ("host", "port", "user", "password", "database")},
}
_ENV_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]{0,255}")


class RenderBlueprintReader:
    """Reads the services, databases and references between them from `render.yaml`."""

    name = "render"
    describes_whole_app = True

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return the Blueprint's services and databases as components, or None if there is no Blueprint."""
        path = next((name for name in _FILE_NAMES if files.exists(name)), None)
        return _BlueprintTranslator(load_yaml(files, path)).read() if path else None


@dataclass
class _BlueprintTranslator:
    document: YamlNode
    declaration: DeclarationResult = field(default_factory=DeclarationResult)
    names: dict[str, str] = field(default_factory=dict)

    def read(self) -> DeclarationResult:
        services = [
            entry for entry in yaml_list_items(get_yaml_node(self.document, "services")) if self._is_supported(entry)
        ]
        databases = yaml_list_items(get_yaml_node(self.document, "databases"))
        for entry in (*services, *databases):
            name = yaml_scalar_text(get_yaml_node(entry, "name"))
            self.names[name] = make_unique_name(to_component_name(name), self.names.values())
        for entry in databases:
            self._add(entry, _postgres(entry))
        for entry in services:
            self._add(
                entry, _cache() if yaml_scalar_text(get_yaml_node(entry, "type")) in _CACHES else self._service(entry)
            )
        return self.declaration

    def _is_supported(self, service: YamlNode) -> bool:
        kind, name = (
            yaml_scalar_text(get_yaml_node(service, "type")),
            yaml_scalar_text(get_yaml_node(service, "name")),
        )
        if kind == "cron":
            try:
                _schedule("job", service)
            except InvalidComponent as error:
                warning = warn_about_schedule(f"The cron job {name}", error.message, service.path, service.line)
                self.declaration.warnings.append(warning)
                return False
        return bool(name) and (kind in _KINDS or kind in _CACHES)

    def _add(self, node: YamlNode, facts: dict[str, Any]) -> None:
        name = self.names[yaml_scalar_text(get_yaml_node(node, "name"))]
        declared = DeclaredComponent(name, facts.pop("root", None), facts)
        declared.evidence.append(FieldEvidence("component", name, node.path, node.line))
        for fact, key in _EVIDENCE_KEYS:
            source_node = get_yaml_node(node, key)
            if fact in facts and source_node:
                declared.evidence.append(
                    FieldEvidence(fact, yaml_scalar_text(source_node), source_node.path, source_node.line)
                )
        if yaml_scalar_text(get_yaml_node(node, "type")) == "cron":
            schedule = _schedule(name, node)
            facts |= {"replicas": 0, "schedules": (schedule,)}
            declared.evidence.append(FieldEvidence(f"schedules.{name}", schedule.cron, node.path, node.line))
        self._add_environment(declared, [*yaml_list_items(get_yaml_node(node, "envVars"))])
        self.declaration.components.append(declared)

    def _service(self, node: YamlNode) -> dict[str, Any]:
        runtime = yaml_scalar_text(get_yaml_node(node, "runtime")) or yaml_scalar_text(get_yaml_node(node, "env"))
        root = posixpath.normpath(yaml_scalar_text(get_yaml_node(node, "rootDir")) or ".")
        kind = "static" if runtime == "static" else _KINDS[yaml_scalar_text(get_yaml_node(node, "type"))]
        facts: dict[str, Any] = {"root": root, "kind": kind}
        image = yaml_scalar_text(get_yaml_node(node, "image", "url"))
        if image:
            facts |= {"image": image, "root": None}
        elif runtime == "docker":
            dockerfile = posixpath.normpath(
                posixpath.join(root, yaml_scalar_text(get_yaml_node(node, "dockerfilePath")) or "Dockerfile")
            )
            context = posixpath.normpath(
                posixpath.join(root, yaml_scalar_text(get_yaml_node(node, "dockerContext")) or ".")
            )
            facts["build"] = BuildSpec(context=context, dockerfile=dockerfile)
        command = get_yaml_node(node, "startCommand") or get_yaml_node(node, "dockerCommand")
        if yaml_scalar_text(command) and command:
            facts["start_command"] = yaml_scalar_text(command)
            if runtime in ("docker", "image"):
                facts["command"] = command_to_argv(yaml_scalar_text(command), command.where)
        if before := yaml_scalar_text(get_yaml_node(node, "preDeployCommand")):
            facts["pre_deploy_command"] = before
        path = yaml_scalar_text(get_yaml_node(node, "healthCheckPath"))
        if path.startswith("/"):
            facts["health"] = HealthCheck(type="http", path=path)
        mount = yaml_scalar_text(get_yaml_node(node, "disk", "mountPath"))
        if mount.startswith("/"):
            facts["volumes"] = (
                Volume(
                    name=to_component_name(yaml_scalar_text(get_yaml_node(node, "disk", "name")) or "data"),
                    path=mount,
                ),
            )
        count = parse_positive_int(get_yaml_node(node, "numInstances"))
        return (
            facts
            | ({"replicas": count} if count else {})
            | ({"publish": "auto"} if kind in ("web", "static") else {})
        )

    def _add_environment(self, declared: DeclaredComponent, items: list[YamlNode]) -> None:
        """Apply `envVars`. A variable with `sync: false` must be set by the user."""
        env: dict[str, EnvVar] = {}
        wired: dict[str, tuple[str, str]] = {}
        for item in items:
            name, group = (
                yaml_scalar_text(get_yaml_node(item, "key")),
                yaml_scalar_text(get_yaml_node(item, "fromGroup")),
            )
            for group_item in yaml_list_items(self._group(group)) if group else ():
                if _ENV_NAME.fullmatch(yaml_scalar_text(get_yaml_node(group_item, "key"))):
                    env[yaml_scalar_text(get_yaml_node(group_item, "key"))] = _variable(group_item, declared.name)
            if not _ENV_NAME.fullmatch(name):
                continue
            source = get_yaml_node(item, "fromDatabase") or get_yaml_node(item, "fromService")
            target = self.names.get(yaml_scalar_text(get_yaml_node(source, "name")))
            part = _PROPERTIES.get(yaml_scalar_text(get_yaml_node(source, "property")))
            if source and target and part and target != declared.name:
                wired[name] = target, part
                self._add_edge(declared.name, target, item)
            else:
                env[name] = _variable(item, declared.name)
            declared.evidence.append(
                FieldEvidence(f"env.{name}", yaml_scalar_text(get_yaml_node(item, "value")), item.path, item.line)
            )
        if env:
            declared.facts["env"] = tuple(env.values())
        if wired:
            declared.facts["env_bindings"] = wired

    def _group(self, name: str) -> YamlNode | None:
        groups = yaml_list_items(get_yaml_node(self.document, "envVarGroups"))
        return next(
            (
                get_yaml_node(entry, "envVars")
                for entry in groups
                if yaml_scalar_text(get_yaml_node(entry, "name")) == name
            ),
            None,
        )

    def _add_edge(self, source: str, target: str, node: YamlNode) -> None:
        if target not in [known.to for known in self.declaration.edges if known.from_ == source]:
            self.declaration.edges.append(Edge(from_=source, to=target, type="order", condition="healthy"))
            self.declaration.edge_evidence.append(
                FieldEvidence(f"{source}->{target}", "healthy", node.path, node.line)
            )


_EVIDENCE_KEYS = (
    ("start_command", "startCommand"),
    ("command", "dockerCommand"),
    ("build", "dockerfilePath"),
    ("health", "healthCheckPath"),
    ("kind", "type"),
    ("replicas", "numInstances"),
    ("image", "postgresMajorVersion"),
)


def _schedule(name: str, service: YamlNode) -> JobSchedule:
    """Parse the schedule of a cron job. Render lets a run wait for the previous one, and stops it after 12 hours."""
    fields = {"cron": yaml_scalar_text(get_yaml_node(service, "schedule")), "overlap": "queue", "timeout": "12h"}
    return set_schedule_fields(JobSchedule(name=name), fields, service.where)


def _postgres(node: YamlNode) -> dict[str, Any]:
    version = parse_positive_int(get_yaml_node(node, "postgresMajorVersion"))
    named = (("POSTGRES_USER", "user"), ("POSTGRES_DB", "databaseName"))
    env = tuple(
        EnvVar(name=variable, value=value)
        for variable, key in named
        if (value := yaml_scalar_text(get_yaml_node(node, key)))
    )
    return {"image": f"postgres:{version or 16}", "command": POSTGRES_COMMAND} | ({"env": env} if env else {})


def _cache() -> dict[str, Any]:
    return {"image": "redis:7"}


def _variable(item: YamlNode, owner: str) -> EnvVar:
    name, value = yaml_scalar_text(get_yaml_node(item, "key")), get_yaml_node(item, "value")
    if yaml_scalar_text(get_yaml_node(item, "generateValue")) == "true":
        return EnvVar(name=name, value="{secret}", secret=f"{owner}/{to_component_name(name)}")
    return EnvVar(
        name=name,
        value=yaml_scalar_text(value) if value else None,
        required=yaml_scalar_text(get_yaml_node(item, "sync")) == "false",
    )
