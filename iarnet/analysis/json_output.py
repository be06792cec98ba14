"""The documented JSON form of an analysis, shared by the API and the CLI."""

from typing import Any

from iarnet.models.analysis import Analysis
from iarnet.models.component import Component
from iarnet.models.container import ContainerOptions
from iarnet.models.resources import MIB


def analysis_to_json(analysis: Analysis) -> dict[str, Any]:
    """Convert an analysis to the JSON form described by `docs/schemas/analysis.schema.json`.

    In `requirements`, CPU is in cores, memory and storage are in MiB, and GPU is in devices.
    """
    return {
        "tree": analysis.tree,
        "version": analysis.version,
        "components": [_component_to_json(component) for component in analysis.components],
        "dag": {"edges": [edge.model_dump(mode="json", exclude_none=True) for edge in analysis.edges]},
        "evidence": [item.model_dump(mode="json", exclude_none=True) for item in analysis.evidence],
        "warnings": [item.model_dump(mode="json", exclude_none=True) for item in analysis.warnings],
    }


def _component_to_json(component: Component) -> dict[str, Any]:
    fields = component.model_dump(mode="json", exclude_none=True, exclude=_empty_optional_fields(component))
    if "container" in fields:
        fields["container"] = component.container.model_dump(mode="json", exclude_defaults=True)
    if "release" in fields:
        fields["release"] = component.release.model_dump(mode="json", exclude_defaults=True)
    resources = component.resources
    requirements = {
        "cpu": resources.cpu_millis / 1000,
        "memory": resources.memory_bytes // MIB,
        "gpu": _int_if_whole(resources.gpu_millis / 1000),
        "storage": resources.storage_bytes // MIB,
    }
    leading = {
        "id": component.name,
        "name": _display_name(component.name),
        "type": component.kind,
        "language": component.language,
        "framework": component.framework,
        "requirements": requirements,
    }
    rest = {name: value for name, value in fields.items() if name not in (*leading, "kind", "resources")}
    return leading | rest


def _empty_optional_fields(component: Component) -> dict[str, Any]:
    """Return the rarely used fields that are empty for this component, as a pydantic `exclude` argument."""
    excluded: dict[str, Any] = {
        name: True for name in ("singleton", "aliases", "files", "schedules") if not getattr(component, name)
    }
    excluded["image_volumes"] = True
    excluded["volumes"] = {index: {"concurrent"} for index, v in enumerate(component.volumes) if not v.concurrent}
    if component.container == ContainerOptions():
        excluded["container"] = True
    if component.build and not component.build.overlay:
        excluded["build"] = {"overlay"}
    return excluded


def _int_if_whole(number: float) -> int | float:
    return int(number) if number.is_integer() else number


def _display_name(name: str) -> str:
    """Convert a component name to its display name: `order-api` becomes `Order Api`."""
    return " ".join(word.capitalize() for word in name.split("-"))
