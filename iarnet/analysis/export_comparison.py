"""Comparison of an application with the analysis of its exported `iarnet.yaml`. Notes contain no variable's value."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from iarnet.analysis.overrides import apply_overrides
from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import Component, HealthCheck
from iarnet.models.variables import ALL_COMPONENTS

# They describe how a component was detected. What runs follows from `build` and `command`.
_DESCRIPTIVE_FIELDS = {"language", "framework", "start_command", "rewrites"}

_Facts = dict[str, dict[str, Any]]
"""The settings of each component, by a name such as `replicas`, `env.PORT` or `needs.db`."""


def compare_export(expected: Analysis, exported: Analysis, overrides: AppOverrides) -> tuple[str, ...]:
    """Return notes on the overrides that are still needed with an exported file, and on what differs even with them.

    Args:
        expected: The analysis that was exported, with `overrides` applied.
        exported: The analysis of the same commit with the exported file, without overrides.
    """
    try:
        facts = _list_facts(apply_overrides(exported, overrides))
    except InvalidInput as error:
        return (f"With this file, the override {error.where} is refused: {error.message}",)
    notes = tuple(_describe_differences(_list_facts(expected), facts))
    if needed := _find_needed_overrides(exported, overrides, facts):
        return (f"The file does not replace these overrides, so keep them: {', '.join(needed)}.", *notes)
    return notes


def _find_needed_overrides(exported: Analysis, overrides: AppOverrides, facts: _Facts) -> list[str]:
    """Drop each override without which the result stays the same, and return the keys of the others."""
    for key in sorted(overrides.values | overrides.secrets):
        if key.partition(".")[0] == ALL_COMPONENTS:  # an input of the analysis itself
            continue
        values, secrets = (
            {k: v for k, v in each.items() if k != key} for each in (overrides.values, overrides.secrets)
        )
        fewer = overrides.model_copy(update={"values": values, "secrets": secrets})
        with suppress(InvalidInput):
            if _list_facts(apply_overrides(exported, fewer)) == facts:
                overrides = fewer
    return sorted(overrides.values | overrides.secrets)


def _list_facts(analysis: Analysis) -> _Facts:
    facts = {component.name: _list_component_facts(component) for component in analysis.components}
    for edge in analysis.edges:
        facts[edge.from_][f"needs.{edge.to}"] = edge.condition
    return facts


def _list_component_facts(component: Component) -> dict[str, Any]:
    facts = {name: value for name, value in component if name not in _DESCRIPTIVE_FIELDS | {"env", "container"}}
    facts["health"] = component.health or HealthCheck(type="none")  # as providers treat it
    facts |= {f"container.{name}": value for name, value in component.container}
    return facts | {
        f"env.{v.name}": (v.value, v.secret) for v in component.env if v.value is not None or v.secret or v.required
    }


def _describe_differences(expected: _Facts, actual: _Facts) -> Iterator[str]:
    for name in sorted(actual.keys() - expected.keys()):
        yield f"With this file, the analysis adds the component {name}. Remove it with {name}.remove=true."
    for name, old in expected.items():
        if (new := actual.get(name)) is None:
            yield f"With this file, the analysis leaves out the component {name}."
            continue
        changes = {
            "gains": sorted(new.keys() - old.keys()),
            "loses": sorted(old.keys() - new.keys()),
            "has a different": [key for key in old if key in new and old[key] != new[key]],
        }
        if parts := [f"{verb} {', '.join(keys)}" for verb, keys in changes.items() if keys]:
            yield f"With this file, {name} {'; '.join(parts)}."
