"""Detection of images, ports and resources in the values of Helm charts. Templates are never rendered."""

import posixpath
import re

from iarnet.analysis.base import DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.declarations.kubernetes.container_fields import (
    flatten_for_evidence,
    parse_container_resources,
    parse_kubernetes_probe,
    parse_positive_int,
)
from iarnet.analysis.declarations.kubernetes.manifests import MAX_MANIFEST_CHARS, MAX_MANIFEST_DEPTH
from iarnet.analysis.declarations.quantities import is_memory_only_reserved
from iarnet.analysis.declarations.yaml_tree import YamlNode, get_yaml_node, parse_yaml_documents, yaml_scalar_text
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import AnalysisWarning
from iarnet.models.component import Port

_MAX_CHARTS = 30
_PORT_KEYS = (("containerPort",), ("service", "targetPort"), ("service", "internalPort"), ("service", "port"))


def read_helm_values(files: RepoFiles, warnings: list[AnalysisWarning]) -> list[DeclaredComponent]:
    """Return the components that the charts' `values.yaml` files declare, and append problems to `warnings`.

    A top-level image is named after the chart, and a nested one after its key.
    """
    found: list[DeclaredComponent] = []
    for path in files.find_by_name(("Chart.yaml",), depth=MAX_MANIFEST_DEPTH)[:_MAX_CHARTS]:
        directory = posixpath.dirname(path)
        values = posixpath.join(directory, "values.yaml")
        try:
            chart, root = _document(files, path), _document(files, values)
            chart_name = (
                yaml_scalar_text(get_yaml_node(chart, "name")) or posixpath.basename(directory)
            ).removesuffix("-chart")
            children = root.value if root and isinstance(root.value, dict) else {}
            named = [(chart_name, root), *children.items()]
            template_port = _template_port(files, directory)
            found += [
                declared for name, node in named if node and (declared := _read_component(name, node, template_port))
            ]
        except InvalidComponent as error:
            message = f"Cannot read {values}: {error.message[:200]}"
            warnings.append(AnalysisWarning(code="broken-manifest", message=message, file=values))
    return found


def _document(files: RepoFiles, path: str) -> YamlNode | None:
    text = files.text(path) or ""
    read = parse_yaml_documents(text, path) if 0 < len(text) <= MAX_MANIFEST_CHARS else []
    return read[0] if read else None


def _template_port(files: RepoFiles, directory: str) -> FieldEvidence | None:
    """Find a literal `containerPort` in the templates. It takes precedence over the Service port."""
    for path in files.find_by_suffix((".yaml", ".yml"), posixpath.join(directory, "templates"), 1):
        found = _CONTAINER_PORT.search((files.text(path) or "")[:MAX_MANIFEST_CHARS])
        if found and 0 < int(found[1]) < 65536:
            return FieldEvidence("ports", found[1], path, found.string.count("\n", 0, found.start()) + 1)
    return None


_CONTAINER_PORT = re.compile(r"\bcontainerPort:[ \t]{0,9}(\d{1,5})\b")


def _read_component(name: str, node: YamlNode, template_port: FieldEvidence | None) -> DeclaredComponent | None:
    image = get_yaml_node(node, "image")
    repository = (
        yaml_scalar_text(get_yaml_node(image, "repository"))
        or yaml_scalar_text(get_yaml_node(image, "name"))
        or yaml_scalar_text(image)
    )
    if image is None or not repository or not isinstance(node.value, dict):
        return None
    tag = yaml_scalar_text(get_yaml_node(image, "tag"))
    declared = DeclaredComponent(to_component_name(name))
    facts = declared.facts
    facts["image"] = f"{repository}:{tag}" if tag else repository
    declared.evidence.append(FieldEvidence("component", facts["image"], image.path, image.line))
    candidates: list[tuple[str, YamlNode | None, object]] = []
    port = next((found for keys in _PORT_KEYS if parse_positive_int(found := get_yaml_node(node, *keys))), None)
    if template_port and not parse_positive_int(get_yaml_node(node, "containerPort")):
        facts["ports"] = (Port(port=int(template_port.value)),)
        declared.evidence.append(template_port)
    else:
        candidates.append(("ports", port, (Port(port=parse_positive_int(port) or 1),)))
    resources = get_yaml_node(node, "resources")
    candidates.append(("resources", resources, parse_container_resources(resources)))
    candidates.append(("memory_burst", resources, is_memory_only_reserved(resources)))
    count = get_yaml_node(node, "replicaCount") or get_yaml_node(node, "replicas")
    candidates.append(("replicas", count, parse_positive_int(count)))
    probe = get_yaml_node(node, "readinessProbe") or get_yaml_node(node, "livenessProbe")
    candidates.append(("health", probe, parse_kubernetes_probe(probe, node) if probe else None))
    for fact, source, value in candidates:
        if source and value:
            facts[fact] = value
            declared.evidence.append(FieldEvidence(fact, flatten_for_evidence(source), source.path, source.line))
    if yaml_scalar_text(get_yaml_node(node, "ingress", "enabled")) == "true":
        facts["publish"] = "auto"
    return declared
