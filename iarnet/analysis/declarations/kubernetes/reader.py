"""Detection of components from Kubernetes manifests and Helm charts.

A workload is matched to the source directory that has its image's name, or to the only unmatched directory that could
be its source. An unmatched image is run if it is a known backing service or an official image (`nginx:1.27`), or if
the repository has the source of no workload. Other images are often private, and run only on request.
"""

import posixpath

from iarnet.analysis import backing_services
from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import make_unique_name, split_into_word_set, to_component_name
from iarnet.analysis.declarations.compose.dependencies import is_valid_host_alias
from iarnet.analysis.declarations.dockerfile.reader import find_runnable_dockerfiles, infer_project_directory
from iarnet.analysis.declarations.kubernetes.container_fields import parse_container_spec
from iarnet.analysis.declarations.kubernetes.helm_values import read_helm_values
from iarnet.analysis.declarations.kubernetes.manifests import (
    WORKLOAD_KINDS,
    KubernetesManifests,
    KubernetesObject,
    load_kubernetes_manifests,
)
from iarnet.analysis.declarations.kubernetes.service_addresses import (
    find_exposed_components,
    resolve_service_targets,
    rewrite_service_addresses,
)
from iarnet.analysis.declarations.yaml_tree import get_yaml_node, yaml_list_items, yaml_scalar_text
from iarnet.analysis.directory_roles import find_manifests as program_files
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import AnalysisWarning

_MAX_DEPTH = 4
_GENERIC_DIRS = split_into_word_set("api app application backend code server service source src web")
_OFFICIAL_IMAGES = split_into_word_set(
    "nginx httpd caddy traefik haproxy varnish adminer phpmyadmin mongo-express zookeeper consul vault"
)


class KubernetesReader:
    """Reads workloads from manifests and Helm values, and matches them to source directories."""

    name = "kubernetes"
    describes_whole_app = False

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return the workloads as components, or None if the repository has none."""
        declaration = DeclarationResult()
        manifests = load_kubernetes_manifests(files)
        declaration.warnings += manifests.warnings
        declared = _read_workloads(manifests, declaration.warnings)
        taken = {entry.name for entry in declared}
        values = [entry for entry in read_helm_values(files, declaration.warnings) if entry.name not in taken]
        _match_to_sources(files, [*declared, *values], declaration, {entry.name for entry in values})
        return declaration if declaration.components or declaration.skipped or declaration.warnings else None


def _read_workloads(manifests: KubernetesManifests, warnings: list[AnalysisWarning]) -> list[DeclaredComponent]:
    found: list[DeclaredComponent] = []
    workloads: dict[str, KubernetesObject] = {}
    for manifest in manifests.of_kind(*WORKLOAD_KINDS):
        try:
            declared = _read_workload(manifest, manifests, warnings)
        except InvalidComponent as error:
            message = f"Cannot read {manifest.name}: {error.message[:200]}"
            warnings.append(AnalysisWarning(code="broken-manifest", message=message, file=manifest.node.path))
            continue
        if declared:
            declared.name = make_unique_name(declared.name, workloads)
            workloads[declared.name] = manifest
            found.append(declared)
    targets = resolve_service_targets(manifests, workloads)
    exposed = find_exposed_components(manifests, targets)
    for declared in found:
        rewrite_service_addresses(declared, targets)
        named = dict.fromkeys(host.name for host in targets if host.component == declared.name)
        if aliases := tuple(name for name in named if is_valid_host_alias(name, workloads)):
            declared.facts["aliases"] = aliases
        if declared.name in exposed:
            declared.facts["publish"] = "auto"
    return found


def _read_workload(
    manifest: KubernetesObject, manifests: KubernetesManifests, warnings: list[AnalysisWarning]
) -> DeclaredComponent | None:
    containers = [
        entry
        for entry in yaml_list_items(get_yaml_node(manifest.pod_spec(), "containers"))
        if yaml_scalar_text(get_yaml_node(entry, "image"))
    ]
    if not containers:
        return None
    image = yaml_scalar_text(get_yaml_node(containers[0], "image"))
    facts, evidence = parse_container_spec(manifest, containers[0], manifests)
    facts["image"] = manifests.images.get(backing_services.split_image_reference(image)[0], image)
    if manifest.kind == "Job":
        facts["kind"] = "job"
    node = manifest.node
    for other in [*containers[1:], *yaml_list_items(get_yaml_node(manifest.pod_spec(), "initContainers"))]:
        message = (
            f"Container {yaml_scalar_text(get_yaml_node(other, 'name'))} of {manifest.name} is skipped: sidecar and "
            "init containers are not supported."
        )
        warnings.append(
            AnalysisWarning(code="not-run", message=message, file=other.path, line=other.line, severity="info")
        )
    field_evidence = FieldEvidence("component", facts["image"], node.path, node.line)
    return DeclaredComponent(to_component_name(manifest.name), None, facts, [field_evidence, *evidence])


def _source_directories(files: RepoFiles) -> dict[str, str]:
    """Map likely image names to the directories that contain a Dockerfile or a project."""
    found = {infer_project_directory(files, path) for path in find_runnable_dockerfiles(files)}
    programs = {posixpath.dirname(path) or "." for path in program_files(files, ".", _MAX_DEPTH)}
    found |= {
        directory for directory in programs if not any(f"{directory}/".startswith(f"{known}/") for known in found)
    }
    found -= {"."} if len(found) > 1 and not files.exists("Dockerfile") else set()
    return {
        to_component_name(posixpath.basename(directory)) if directory != "." else "": directory
        for directory in sorted(found)
    }


def _match_to_sources(
    files: RepoFiles, declared: list[DeclaredComponent], declaration: DeclarationResult, from_charts: set[str]
) -> None:
    directories = _source_directories(files)
    matched = {entry.name: found for entry in declared if (found := _find_source_directory(entry, directories))}
    unmatched = [entry for entry in declared if entry.name not in matched and not _is_third_party(entry)]
    possible = [
        directory
        for directory in directories.values()
        if directory not in matched.values() and any(_could_build(files, directory, entry) for entry in unmatched)
    ]
    if len(possible) == len({_image_name(entry) for entry in unmatched}) == 1:
        matched |= dict.fromkeys((entry.name for entry in unmatched), possible[0])
        name, image, origin = unmatched[0].name, unmatched[0].facts["image"], unmatched[0].evidence[0]
        message = f"{name} is assumed to be built from {possible[0]!r}. To pull it, pass --set {name}.image={image}"
        declaration.warnings.append(
            AnalysisWarning(
                code="image-in-repository", message=message, file=origin.file, line=origin.line, severity="info"
            )
        )
    service_env = " ".join(
        v.value or "" for entry in declared if _is_backing_service(entry) for v in entry.facts.get("env", ())
    )
    for entry in declared:
        is_chart = entry.name in from_charts
        if entry.name in matched:
            entry.root = matched[entry.name]
            del entry.facts["image"]
            if is_chart and any(other.root == entry.root for other in declaration.components):
                entry.skip_reason = f"another workload runs {entry.root!r}"
        elif f"{entry.name}:" not in service_env and (is_chart or ((matched or possible) and entry in unmatched)):
            entry.skip_reason = f"nothing in the repository builds its image {entry.facts['image']}"
        (declaration.skipped if entry.skip_reason else declaration.components).append(entry)


def _could_build(files: RepoFiles, directory: str, declared: DeclaredComponent) -> bool:
    """Return whether the directory has a generic name, or mentions the workload's port or image."""
    if directory in (".", files.base) or posixpath.basename(directory).lower() in _GENERIC_DIRS:
        return True
    words = (_image_name(declared), *(str(port.port) for port in declared.facts.get("ports", ())))
    matches = files.grep(rf"\b(?:{'|'.join(words)})\b", directory, literals=words)
    return any(match.path != declared.evidence[0].file for match in matches)


def _find_source_directory(declared: DeclaredComponent, directories: dict[str, str]) -> str | None:
    base = _image_name(declared)
    for label in (base, declared.name):
        if label in directories:
            return directories[label]
    if backing_services.find_service_by_image(declared.facts["image"]):
        return None
    similar = [label for label in directories if label and _is_name_part(label, base)]
    return directories[max(similar, key=len)] if similar else None


def _is_name_part(label: str, base: str) -> bool:
    return base.endswith(f"-{label}") or base.startswith(f"{label}-")


def _image_name(declared: DeclaredComponent) -> str:
    return to_component_name(backing_services.split_image_reference(declared.facts["image"])[0].rsplit("/", 1)[-1])


def _is_backing_service(declared: DeclaredComponent) -> bool:
    return backing_services.find_service_by_image(declared.facts["image"]) is not None


def _is_third_party(declared: DeclaredComponent) -> bool:
    """Return whether the image is a known third-party image, not a build of this repository."""
    image = declared.facts["image"]
    return _is_backing_service(declared) or backing_services.split_image_reference(image)[0] in _OFFICIAL_IMAGES
