"""Parsing and validation of analysis JSON, as produced by the built-in analyzer or an external one."""

import re
from collections import Counter
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Literal, TypeVar

from pydantic import ValidationError

from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis, AnalysisWarning, Evidence
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES, Component
from iarnet.models.edge import Edge
from iarnet.models.resources import MIB, Resources

_MAX_COMPONENTS, _MAX_EDGES, _MAX_EVIDENCE, _MAX_WARNINGS = 200, 10_000, 5_000, 500
_HINT = "See docs/schemas/analysis.schema.json for the analysis format."
_Extra = Literal["forbid", "ignore"]
T = TypeVar("T")


def parse_analysis(document: Mapping[str, Any], *, extra: _Extra = "forbid") -> Analysis:
    """Parse analysis JSON. Raises `InvalidInput` with the path of the first invalid field.

    `extra` says how to treat unknown fields.
    """
    return Analysis(
        tree=str(document.get("tree", "")),
        components=_parse_list(document, "components", partial(_parse_component, extra=extra)),
        edges=_parse_list(document.get("dag", {}), "edges", partial(Edge.model_validate, extra=extra)),
        evidence=_parse_list(document, "evidence", partial(Evidence.model_validate, extra=extra)),
        warnings=_parse_list(document, "warnings", partial(AnalysisWarning.model_validate, extra=extra)),
    )


def validate_analysis(analysis: Analysis) -> Analysis:
    """Validate an untrusted analysis, and return it without the privileges that only a user can grant.

    Raises:
        InvalidInput: There are too many components or edges, a component name is duplicated, an edge refers to an
            unknown component, or a component does not have exactly one of an image and a build.
    """
    if len(analysis.components) > _MAX_COMPONENTS or len(analysis.edges) > _MAX_EDGES:
        limit = f"the limit is {_MAX_COMPONENTS} components and {_MAX_EDGES} edges"
        raise InvalidInput(
            f"The analysis has {len(analysis.components)} components and {len(analysis.edges)} edges; {limit}."
        )
    names = Counter(component.name for component in analysis.components)
    if duplicates := [name for name, count in names.items() if count > 1]:
        raise InvalidInput(f"Duplicate component {duplicates[0]}.", where="components")
    if unknown := [end for edge in analysis.edges for end in (edge.from_, edge.to) if end not in names]:
        raise InvalidInput(f"An edge refers to the unknown component {unknown[0]}.", where="edges")
    if ambiguous := [each.name for each in analysis.components if (each.image is None) == (each.build is None)]:
        raise InvalidInput(f"{ambiguous[0]} must have either an image or a build, but not both.", where="components")
    return _drop_privileges(analysis)


def sanitize_text(text: str) -> str:
    """Make untrusted text safe to display: printable ASCII only, at most 200 characters."""
    return re.sub(r"[^ -~]", "?", text)[:200]


def _drop_privileges(analysis: Analysis) -> Analysis:
    """Replace privileged Linux capabilities with warnings, and truncate the evidence and warning lists.

    Only a user can grant such capabilities; an analyzer can't.
    """
    warnings = tuple(
        AnalysisWarning(
            code="capability-blocked",
            message=f"{component.name} requests the Linux capabilities"
            f" {', '.join(component.privileged_capabilities)}, which only you can grant:"
            f' --set {component.name}.capabilities="{" ".join(component.capabilities)}"',
        )
        for component in analysis.components
        if component.privileged_capabilities
    )
    return analysis.model_copy(
        update={
            "components": tuple(_without_privileged_capabilities(component) for component in analysis.components),
            "evidence": analysis.evidence[:_MAX_EVIDENCE],
            "warnings": (*warnings, *analysis.warnings)[:_MAX_WARNINGS],
        }
    )


def _without_privileged_capabilities(component: Component) -> Component:
    allowed = tuple(name for name in component.capabilities if name in UNPRIVILEGED_CAPABILITIES)
    return component.model_copy(update={"capabilities": allowed})


def _parse_list(document: Mapping[str, Any], name: str, parse: Callable[[Any], T]) -> tuple[T, ...]:
    parsed = []
    for index, item in enumerate(document.get(name, ())):
        try:
            parsed.append(parse(item))
        except ValidationError as error:
            first = error.errors(include_url=False)[0]
            field = ".".join(str(part) for part in (name, index, *first["loc"]))
            raise InvalidInput(f"{field}: {sanitize_text(first['msg'])}", where=field, hint=_HINT) from error
        except (AttributeError, KeyError, OverflowError, TypeError, ValueError) as error:
            path = f"{name}.{index}"
            raise InvalidInput(f"{path}: {sanitize_text(str(error))}", where=path, hint=_HINT) from error
    return tuple(parsed)


def _parse_component(raw: Mapping[str, Any], extra: _Extra) -> Component:
    fields = {name: value for name, value in raw.items() if name not in ("id", "type", "requirements")}
    fields |= {"name": raw["id"], "kind": raw["type"]}
    if "requirements" in raw:
        fields["resources"] = _parse_resources(raw["requirements"])
    return Component.model_validate(fields, extra=extra)


def _parse_resources(raw: Mapping[str, Any]) -> Resources:
    amounts = {name: float(raw.get(name, 0)) for name in ("cpu", "memory", "gpu", "storage")}
    return Resources(
        cpu_millis=round(amounts["cpu"] * 1000),
        memory_bytes=round(amounts["memory"] * MIB),
        storage_bytes=round(amounts["storage"] * MIB),
        gpu_millis=round(amounts["gpu"] * 1000),
    )
