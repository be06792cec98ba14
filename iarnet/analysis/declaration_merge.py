"""Merging of the files that declare a whole application, in order of precedence."""

import posixpath
from collections.abc import Sequence

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import DeclarationReader, DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.declarations.schedules import warn_about_schedule
from iarnet.errors import InvalidComponent, InvalidInput
from iarnet.models.analysis import SCHEDULE_NOT_RUN_WARNING, Evidence
from iarnet.models.variables import DECLARATION_VARIABLE


def merge_declarations(files: RepoFiles, readers: Sequence[DeclarationReader]) -> AppDraft:
    """Start an application draft from the highest-priority declaration, supplemented by the lower ones.

    A declaration that has only prebuilt images, such as a development database, leaves `declared_by` empty, because
    it does not include the repository's own code.

    Raises:
        InvalidComponent: A declaration is invalid or refers to a directory that does not exist.
    """
    app = AppDraft()
    for reader in readers:
        declaration = read_declaration(files, reader) if reader.describes_whole_app else None
        if declaration is None:
            continue
        if app.drafts:
            _supplement(app, declaration, reader.name)
        elif declaration.compose_variables.missing and not declaration.components:
            return AppDraft(warnings=declaration.warnings, compose_variables=declaration.compose_variables)
        elif declaration.components:
            _adopt_declaration(app, declaration, reader.name)
            builds_top = any(draft.root in (".", files.base) for draft in app.drafts)
            app.declared_dir = "" if builds_top else declaration.scope_dir
            if not app.declared_dir and any(_has_code(component) for component in declaration.components):
                app.declared_by = reader.name
        else:
            app.warnings += declaration.warnings
    if not app.compose_variables.missing:  # A missing variable may be part of a path, and is reported instead.
        _check_roots(files, app)
    return app


def select_readers(files: RepoFiles, readers: Sequence[DeclarationReader]) -> Sequence[DeclarationReader]:
    """Return the readers without those that outrank the format in `IARNET_DECLARATION`.

    Raises:
        InvalidInput: The repository has no declaration in that format.
    """
    if not (name := files.variables.get(DECLARATION_VARIABLE)):
        return readers
    for index, reader in enumerate(readers):
        if reader.name == name and read_declaration(files, reader):
            return readers[index:]
    hint = f"Remove it, or name a format that the repository has: {', '.join(reader.name for reader in readers)}."
    raise InvalidInput(f"The repository has no {name[:60]!r} declaration.", where=DECLARATION_VARIABLE, hint=hint)


def read_declaration(files: RepoFiles, reader: DeclarationReader) -> DeclarationResult | None:
    """Return a reader's result, which is computed once per analysis."""
    return files.memoize(f"declaration {reader.name}", lambda: reader.read(files))


def to_component_draft(component: DeclaredComponent, detector: str) -> ComponentDraft:
    """Convert a declared component to a draft, attributing its evidence to `detector`."""
    draft = ComponentDraft(component.name, component.root, dict(component.facts))
    draft.env = {variable.name: variable for variable in draft.facts.pop("env", ())}
    for source in component.evidence:
        draft.add_evidence(source, detector)
    _mark_memory_limit(draft)
    return draft


def to_edge_evidence(source: FieldEvidence, detector: str) -> Evidence:
    """Convert the source of a declared edge to an evidence record."""
    return Evidence(
        fact=source.field,
        value=source.value,
        file=source.file,
        line=source.line,
        confidence=source.confidence,
        detector=detector,
    )


def _has_code(component: DeclaredComponent) -> bool:
    return component.root is not None or "build" in component.facts or "image" not in component.facts


def _adopt_declaration(app: AppDraft, declaration: DeclarationResult, detector: str) -> None:
    app.drafts = [to_component_draft(component, detector) for component in declaration.components]
    app.edges = list(declaration.edges)
    app.compose_variables = declaration.compose_variables
    app.evidence += [to_edge_evidence(source, detector) for source in declaration.edge_evidence]
    app.warnings += declaration.warnings


def _supplement(app: AppDraft, declaration: DeclarationResult, detector: str) -> None:
    """Merge a lower-priority declaration's facts into the components that are already declared."""
    app.warnings += [warning for warning in declaration.warnings if warning.code == SCHEDULE_NOT_RUN_WARNING]
    for component in declaration.components:
        draft = app.get(component.name)
        if "schedules" in component.facts:  # it would turn a declared component into one without replicas
            if not (draft and draft.facts.get("schedules")):
                subject, origin = f"The cron job {component.name}", component.evidence[0]
                reason = "a higher-priority file declares the components"
                app.warnings.append(warn_about_schedule(subject, reason, origin.file, origin.line))
            continue
        if draft is None:
            continue
        sources = {source.field: source for source in component.evidence}
        for name, value in component.facts.items():
            if name == "env":
                for variable in value:
                    draft.set_default_env(variable.name, variable.value, variable.secret)
            elif name not in ("image", "build") or not {"image", "build"} & set(draft.facts):
                draft.merge_fact(name, value, sources.get(name), detector)
        _mark_memory_limit(draft)
        draft.root = draft.root or component.root


def _mark_memory_limit(draft: ComponentDraft) -> None:
    """Make declared memory a limit, unless its declaration only reserves it. Estimates are added later."""
    if "resources" in draft.facts and draft.facts["resources"].memory_bytes:
        draft.facts.setdefault("memory_burst", False)


def _check_roots(files: RepoFiles, app: AppDraft) -> None:
    for draft in app.drafts:
        root = draft.root
        if root in (None, ".", "") or files.paths(root):
            continue
        directories = {posixpath.dirname(path) for path in files.paths()}
        where = next((e.location for e in draft.evidence), "")
        raise InvalidComponent(
            f"{draft.name}: directory {root!r} does not exist in the repository.",
            where=where,
            component=draft.name,
            hint=did_you_mean(root or "", directories - {""}),
        )
