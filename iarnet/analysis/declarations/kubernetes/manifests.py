"""Discovery and parsing of Kubernetes manifests (https://kubernetes.io/docs/reference/kubernetes-api).

Templates are never rendered: files with template syntax are skipped.
"""

import base64
import binascii
import posixpath
import re
from dataclasses import dataclass, field

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.schedules import warn_about_schedule
from iarnet.analysis.declarations.yaml_tree import (
    YamlNode,
    get_yaml_node,
    parse_yaml_documents,
    yaml_list_items,
    yaml_scalar_mapping,
    yaml_scalar_text,
)
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import AnalysisWarning

MAX_MANIFEST_DEPTH = 6
_MAX_FILES = 300
MAX_MANIFEST_CHARS = 300_000
_MAX_TOTAL_CHARS = 1_000_000
"""The total number of manifest characters that are parsed per repository."""
WORKLOAD_KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Pod", "Job")
_SCHEDULED_KINDS = ("CronJob",)
_KINDS = frozenset((*WORKLOAD_KINDS, *_SCHEDULED_KINDS, "Service", "Ingress", "ConfigMap", "Secret", "List"))
_KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")
_MANIFEST = re.compile(r"(?m)^\s{0,4}apiVersion:")
_KIND = re.compile(r"(?m)^(?:- |\s{0,4})kind:\s{1,9}[\"']?(\w{1,40})")
_SKIPPED_DIRECTORIES = frozenset(
    ("test", "tests", "testdata", "e2e", "docs", "doc", "examples", "example", "samples", ".github", "crds")
)
_EXAMPLES = re.compile(r"[-_](?:examples?|samples?)$")
"""Directories such as `kubernetes-examples`, which are skipped like `examples`."""


@dataclass(frozen=True)
class KubernetesObject:
    """One Kubernetes object."""

    kind: str
    name: str
    node: YamlNode

    def get(self, *keys: str) -> YamlNode | None:
        """Return the node at a path of keys, or None."""
        return get_yaml_node(self.node, *keys)

    def pod_spec(self) -> YamlNode | None:
        """Return the pod spec of a Pod or of a workload's template."""
        return self.get("spec") if self.kind == "Pod" else self.get("spec", "template", "spec")

    def labels(self) -> dict[str, str]:
        """Return the labels of a workload's pods, or the selector of a Service."""
        if self.kind == "Service":
            return yaml_scalar_mapping(self.get("spec", "selector"))
        return yaml_scalar_mapping(
            self.get("metadata", "labels")
            if self.kind == "Pod"
            else self.get("spec", "template", "metadata", "labels")
        )


@dataclass
class KubernetesManifests:
    """The Kubernetes objects of a repository.

    `objects` holds the first object of each kind and name, so a base wins over its overlays. `images` holds
    Kustomize's image replacements.
    """

    objects: dict[tuple[str, str], KubernetesObject] = field(default_factory=dict)
    images: dict[str, str] = field(default_factory=dict)
    warnings: list[AnalysisWarning] = field(default_factory=list)

    def of_kind(self, *kinds: str) -> list[KubernetesObject]:
        """Return the objects of the given kinds."""
        return [manifest for manifest in self.objects.values() if manifest.kind in kinds]

    def config_data(self, kind: str, name: str) -> dict[str, str]:
        """Return the decoded entries of a ConfigMap or a committed Secret."""
        manifest = self.objects.get((kind, name))
        if manifest is None:
            return {}
        plain = yaml_scalar_mapping(manifest.get("data"))
        if kind == "ConfigMap":
            return plain
        return {key: _decode_base64(value) for key, value in plain.items()} | yaml_scalar_mapping(
            manifest.get("stringData")
        )


def load_kubernetes_manifests(files: RepoFiles) -> KubernetesManifests:
    """Load manifests up to `MAX_MANIFEST_DEPTH` levels deep, shallowest first.

    Kustomize patches, tests, examples and documentation are skipped.
    """
    manifest_set = KubernetesManifests()
    patches = _read_kustomizations(files, manifest_set)
    candidates = files.find_by_suffix((".yaml", ".yml"), depth=MAX_MANIFEST_DEPTH)
    ordered = sorted(candidates, key=lambda path: ("overlays" in path.split("/"), path.count("/"), path))
    chosen = [path for path in ordered if path not in patches and not _is_skipped(path)][:_MAX_FILES]
    files.prefetch(chosen)
    budget = _MAX_TOTAL_CHARS
    for path in chosen:
        text = files.text(path) or ""
        if _is_manifest(text) and len(text) <= min(MAX_MANIFEST_CHARS, budget):
            budget -= len(text)
            _add_objects(text, path, manifest_set)
    for manifest in manifest_set.of_kind(*_SCHEDULED_KINDS):
        subject, node = f"The CronJob {manifest.name}", manifest.node
        manifest_set.warnings.append(
            warn_about_schedule(subject, "CronJobs are not translated", node.path, node.line)
        )
    return manifest_set


def _is_skipped(path: str) -> bool:
    return any(directory in _SKIPPED_DIRECTORIES or _EXAMPLES.search(directory) for directory in path.split("/")[:-1])


def _is_manifest(text: str) -> bool:
    return "{{" not in text and bool(_MANIFEST.search(text)) and not _KINDS.isdisjoint(_KIND.findall(text))


def _add_objects(text: str, path: str, manifest_set: KubernetesManifests) -> None:
    try:
        found = [
            item
            for document in parse_yaml_documents(text, path)
            for item in (*yaml_list_items(get_yaml_node(document, "items")), document)
        ]
    except InvalidComponent as error:
        message = f"Cannot read {path}: {error.message[:200]}"
        manifest_set.warnings.append(AnalysisWarning(code="broken-manifest", message=message, file=path))
        return
    for node in found:
        kind, name = (
            yaml_scalar_text(get_yaml_node(node, "kind")),
            yaml_scalar_text(get_yaml_node(node, "metadata", "name")),
        )
        if kind in _KINDS and name:
            manifest_set.objects.setdefault((kind, name), KubernetesObject(kind, name, node))


def _read_kustomizations(files: RepoFiles, manifest_set: KubernetesManifests) -> frozenset[str]:
    """Record Kustomize's image replacements, and return the paths of kustomizations and patches."""
    patches: set[str] = set()
    for path in files.find_by_name(_KUSTOMIZATIONS, depth=MAX_MANIFEST_DEPTH)[:_MAX_FILES]:
        text = files.text(path) or ""
        try:
            document = parse_yaml_documents(text, path)[0] if 0 < len(text) <= MAX_MANIFEST_CHARS else None
        except (InvalidComponent, IndexError):
            continue
        directory = posixpath.dirname(path)
        for key in ("patches", "patchesStrategicMerge", "patchesJson6902"):
            for item in yaml_list_items(get_yaml_node(document, key)):
                patch_path = yaml_scalar_text(item) or yaml_scalar_text(get_yaml_node(item, "path"))
                patches.add(posixpath.normpath(posixpath.join(directory, patch_path)))
        for image in yaml_list_items(get_yaml_node(document, "images")):
            name, tag = (
                yaml_scalar_text(get_yaml_node(image, "name")),
                yaml_scalar_text(get_yaml_node(image, "newTag")),
            )
            new = yaml_scalar_text(get_yaml_node(image, "newName")) or name
            manifest_set.images.setdefault(name, f"{new}:{tag}" if tag else new)
        patches.add(path)
    return frozenset(patches)


def _decode_base64(text: str) -> str:
    try:
        return base64.b64decode(text, validate=True).decode()
    except (binascii.Error, ValueError):
        return ""
