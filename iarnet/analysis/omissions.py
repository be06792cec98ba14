"""Reporting of whatever the repository offers to run but analysis does not use, and its inclusion on request.

The other steps only choose. This one compares their choice with the repository, so that a new selection rule cannot
drop anything silently.
"""

import re
import shlex
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from posixpath import basename, dirname, join, relpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.background_workers import find_missing_processes
from iarnet.analysis.backing_services import find_service_by_image
from iarnet.analysis.base import DeclarationReader, DeclarationResult, DeclaredComponent, ProjectProfile, RepoFiles
from iarnet.analysis.component_enrichment import enrich_components
from iarnet.analysis.component_names import did_you_mean, make_unique_name, name_from_directory
from iarnet.analysis.declaration_merge import read_declaration, to_component_draft
from iarnet.analysis.declarations.compose.file_selection import format_compose_file_options
from iarnet.analysis.declarations.compose.project_loader import COMPOSE_FILE_NAMES
from iarnet.analysis.declarations.dockerfile import reader as dockerfiles
from iarnet.analysis.declarations.dockerfile.copy_paths import is_copied_by_build
from iarnet.analysis.declarations.dockerfile.stages import read_image_workdir
from iarnet.analysis.directory_roles import find_manifests, rank_auxiliary_dir
from iarnet.analysis.ecosystems.server_commands import expand_scripts
from iarnet.analysis.project_discovery import ProjectDetector, find_directory_owner
from iarnet.errors import InvalidComponent, InvalidInput
from iarnet.models.analysis import LEFT_OUT_WARNING, AnalysisWarning
from iarnet.models.component import BuildSpec
from iarnet.models.variables import DECLARATION_VARIABLE, INCLUDE_VARIABLE

_MAX_DEPTH = 6
_MAX_CANDIDATES = 60
"""The number of files or directories of each kind that are inspected, most likely to be deployed first."""
_COMPOSE_FILE = re.compile(r"(?:[\w-]+[.-])?compose(?:[.-][\w.-]+)?\.ya?ml")


def resolve_omissions(
    files: RepoFiles, detect_project: ProjectDetector, readers: Sequence[DeclarationReader], app: AppDraft
) -> None:
    """Add background workers and what `IARNET_INCLUDE` lists, and report everything else that does not run.

    Raises:
        InvalidInput: `IARNET_INCLUDE` lists something that the repository does not have.
    """
    included = [key.strip() for key in files.variables.get(INCLUDE_VARIABLE, "").split(",") if key.strip()]
    resolver = _OmissionResolver(files, detect_project, app, included)
    for index, reader in enumerate(readers):
        if reader.name != dockerfiles.DockerfileReader.name:
            resolver.check_declaration(reader, {other.name for other in readers[:index]})
    paths = [path for path in files.paths(depth=_MAX_DEPTH) if "ompose" in path or "erfile" in path]
    for path in _rank([path for path in paths if _COMPOSE_FILE.fullmatch(basename(path))], included):
        resolver.check_compose_file(path)
    for path in _rank([path for path in paths if dockerfiles.dockerfile_variant(path) is not None], included):
        resolver.check_dockerfile(path)
    for directory in _rank([dirname(path) or "." for path in find_manifests(files, None, _MAX_DEPTH)], included):
        resolver.check_project(directory)
    for draft in list(app.drafts):
        resolver.check_processes(draft)
    for key in included:
        if key not in resolver.keys and key not in app.names():
            message = f"{INCLUDE_VARIABLE} lists {key[:100]!r}, but nothing with that name or path can be included."
            hint = f"Correct or remove it. {did_you_mean(key, resolver.keys)}"
            raise InvalidInput(message, where=INCLUDE_VARIABLE, hint=hint.strip())


def _rank(paths: list[str], included: list[str]) -> list[str]:
    ranked = sorted(set(paths), key=lambda p: (p not in included, rank_auxiliary_dir(p), p.count("/"), p))
    return ranked[:_MAX_CANDIDATES]


@dataclass
class _OmissionResolver:
    """Compares candidates with the application.

    Attributes:
        included: The entries of `IARNET_INCLUDE`.
        keys: The valid entries. They include what runs anyway, so that an entry survives a later commit.
        handled: The files that need no further report, and the directories that have one.
    """

    files: RepoFiles
    detect_project: ProjectDetector
    app: AppDraft
    included: list[str]
    keys: set[str] = field(default_factory=set)
    handled: set[str] = field(default_factory=set)

    def check_declaration(self, reader: DeclarationReader, preferred: set[str]) -> None:
        """Check the services, workloads or processes of one format. `preferred` names the formats that outrank it."""
        declaration = DeclarationResult()
        with suppress(InvalidComponent):  # An invalid file that is in use has already been refused.
            declaration = read_declaration(self.files, reader) or declaration
        self.handled |= declaration.paths
        evidence = [e for draft in self.app.drafts for e in draft.evidence]
        used = {(e.file, e.line) for e in evidence if e.detector == reader.name}
        is_outranked = not used and any(e.detector in preferred for e in evidence)
        for declared in (c for c in (*declaration.components, *declaration.skipped) if c.evidence and not c.hint):
            origin, root = declared.evidence[0], declared.root
            draft = to_component_draft(declared, reader.name)
            draft.rename(draft.name or name_from_directory(root or "."))
            self.keys.add(draft.name)
            if (origin.file, origin.line) in used or self._has_warning(origin.file, "not-buildable"):
                continue
            twin = next((other for other in self.app.drafts if _is_same_component(declared, other)), None)
            if twin and is_outranked and draft.name not in self.included:
                message = f"{origin.file} is not used: a higher-priority file declares the components."
                self._report(message, f"--env {DECLARATION_VARIABLE}={reader.name}", origin.file)
            elif not (twin and twin.name == draft.name):
                reason = f"{twin.name} runs in its place" if twin else self.app.skip_reasons.get(draft.name, "")
                expected = bool(reason) or self._is_auxiliary(root or ".")
                reason = reason or declared.skip_reason
                self._offer(draft.name, draft, origin.file, origin.line, reason=reason, expected=expected)
        if added := {d.name for d in self.app.drafts if d.name in self.included}:
            names = set(self.app.names())
            known = {(edge.from_, edge.to) for edge in self.app.edges}
            ends = (((edge.from_, edge.to), edge) for edge in declaration.edges)
            self.app.edges += [e for pair, e in ends if pair not in known and added & {*pair} and names >= {*pair}]

    def check_compose_file(self, path: str) -> None:
        """Report a Compose file that is not part of the Compose project."""
        if path in self.handled or self._has_warning(path, "broken-manifest"):
            return
        if options := format_compose_file_options(self.files, path):
            is_variant = basename(path) not in COMPOSE_FILE_NAMES or self._is_auxiliary(dirname(path))
            expected = is_variant or bool(self.app.declared_by) or self._has_warning(path, "for-developers")
            self._report(f"The Compose file {path} is not used.", options, path, expected=expected)

    def check_dockerfile(self, path: str) -> None:
        """Check a Dockerfile that no component is built from."""
        files = self.files
        is_used = any(draft.build and draft.build.dockerfile == path for draft in self.app.drafts)
        if is_used or path in self.handled or self._has_warning(path):
            self.keys |= {path} if is_used else set()
        elif "/" in path and (problem := dockerfiles.check_dockerfile_buildable(files, path)):
            message = f"{path} is not used, and cannot be built from the repository alone ({problem.code})."
            self.app.warnings.append(AnalysisWarning(code="not-used", message=message, file=path, severity="info"))
        else:
            root, target = (
                dockerfiles.infer_project_directory(files, path),
                dockerfiles.infer_build_target(files, path),
            )
            build = BuildSpec(context=dockerfiles.infer_build_context(files, path), dockerfile=path, target=target)
            name = dockerfiles.dockerfile_variant(path) or name_from_directory(dirname(path))
            expected = root in self._roots() or self._is_auxiliary(dirname(path))
            expected = expected or path not in dockerfiles.find_runnable_dockerfiles(files)
            self._offer(path, ComponentDraft(name, root, {"build": build}), path, expected=expected)

    def check_project(self, directory: str) -> None:
        """Check a directory with a project manifest, such as a workspace member. Libraries are not reported."""
        profile = None
        if directory in self._roots() and directory not in self.handled:
            self.keys.add(directory)
        elif directory in self.included or not (directory in self.handled or self._is_auxiliary(directory, 2)):
            with suppress(InvalidComponent):  # It cannot run, and the application does not need it.
                profile = self.detect_project(directory)
        if profile and profile.runnable and profile.generated_dockerfile:
            owner = find_directory_owner(self.files, self.app.drafts, directory)
            if not owner and profile.kind == "static":
                servers = (d for d in self.app.drafts if d.port)
                owner = next((d.name for d in servers if _has_front_end(self.files, d, profile)), None)
            reason = f"it is part of {owner}" if owner else ""
            is_parent = directory == "." or any(f"{root}".startswith(f"{directory}/") for root in self._roots())
            expected = bool(owner) or is_parent or self._is_auxiliary(directory)
            draft = ComponentDraft(name_from_directory(directory), directory)
            manifest = find_manifests(self.files, directory, 1)[0]
            self._offer(directory, draft, manifest, reason=reason, expected=expected)

    def check_processes(self, server: ComponentDraft) -> None:
        """Check the additional processes of a component's project, such as the worker of its task queue."""
        for draft, reason in find_missing_processes(self.files, self.detect_project, self.app, server):
            if reason:
                command = draft.profile.start_command if draft.profile else draft.facts["start_command"]
                origin = draft.profile.evidence if draft.profile else draft.evidence
                reason = f"{server.name} has another process (`{command}`), but {reason}"
                self._offer(draft.name, draft, origin[0].file if origin else None, reason=reason, expected=False)
            else:
                self._add(draft)

    def _offer(
        self,
        key: str,
        draft: ComponentDraft,
        file: str | None,
        line: int | None = None,
        *,
        reason: str = "",
        expected: bool,
    ) -> None:
        """Add the draft if `key` is included; otherwise report it."""
        self.keys.add(key)
        if key in self.included:
            self._add(draft)
            return
        self.handled.add(draft.root or "")
        if not reason and self.app.declared_by:
            reason = f"the {self.app.declared_by} declaration does not list it"
        option = f"--env {shlex.quote(f'{INCLUDE_VARIABLE}=' + ','.join([*self.included, key]))}"
        expected = expected or self.app.declared_by == "iarnet.yaml"
        self._report(f"{key} is left out{reason and f': {reason}'}.", option, file, line, expected=expected)

    def _add(self, draft: ComponentDraft) -> None:
        draft.rename(make_unique_name(draft.name, self.app.names()))
        for other in self.app.drafts:
            if draft.name in other.facts.get("aliases", ()):
                other.facts["aliases"] = tuple(name for name in other.facts["aliases"] if name != draft.name)
        self.app.drafts.append(draft)
        enrich_components(self.files, self.detect_project, self.app, [draft])

    def _report(
        self, message: str, option: str, file: str | None, line: int | None = None, *, expected: bool = True
    ) -> None:
        """Add a report. An omission that users expect, such as an example, is only informational."""
        warning = AnalysisWarning(
            code="not-used" if expected else LEFT_OUT_WARNING,
            message=f"{message} To include it, pass {option}",
            file=file,
            line=line,
            severity="info" if expected else "warning",
        )
        self.app.warnings.append(warning)

    def _is_auxiliary(self, directory: str, rank: int = 1) -> bool:
        return rank_auxiliary_dir(self.files.strip_base(directory)) >= rank

    def _roots(self) -> set[str | None]:
        drafts = self.app.drafts
        return {draft.root for draft in drafts} | {draft.profile.root for draft in drafts if draft.profile}

    def _has_warning(self, path: str, code: str = "") -> bool:
        warnings = (*self.app.warnings, *(warning for draft in self.app.drafts for warning in draft.warnings))
        return any(warning.file == path and code in ("", warning.code) for warning in warnings)


def _has_front_end(files: RepoFiles, draft: ComponentDraft, site: ProjectProfile) -> bool:
    """Return whether a server's Dockerfile builds the site, or copies it and it needs no build."""
    build = draft.build
    if not (build and build.dockerfile):
        return False
    path = relpath(site.root, build.context)
    if not (site.dependencies or site.framework):
        return is_copied_by_build(files, build, site.root, join(read_image_workdir(files, build) or "/", path))
    steps = re.sub(r"(?m)^\s*#.*", "", files.text(build.dockerfile) or "")
    return basename(path) in re.split(r"[^\w.-]+", expand_scripts(files, build.context, steps))


def _is_same_component(declared: DeclaredComponent, draft: ComponentDraft) -> bool:
    """Return whether both have the same name or backing service, or the same role in the same directory."""
    facts = declared.facts
    if declared.name == draft.name or "image" in facts:
        service = find_service_by_image(facts.get("image", ""))
        return declared.name == draft.name or (service is not None and service == draft.service)
    kind = facts.get("kind") or ("worker" if "command" in facts and "ports" not in facts else "web")
    return declared.root == draft.root and (kind in ("worker", "job")) == (draft.kind in ("worker", "job"))
