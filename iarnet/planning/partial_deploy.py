"""Revisions for deployments of selected components. Restoring one later deploys no more than the original did."""

from collections.abc import Collection, Sequence

from iarnet.errors import InvalidInput
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.variables import ALL_COMPONENTS
from iarnet.models.volume import build_volume_key
from iarnet.models.workflow_io import ChangeRequest

_SCALING_FIELDS = ("replicas", "cpu", "cpu_limit", "memory", "storage", "gpu", "bandwidth")


def build_partial_revision(new: Revision, selected: Collection[str], old: Revision) -> Revision:
    """Return a revision with the `selected` components from `new` and all others from `old`.

    `selected` must include its own dependencies. An unselected component that `old` lacks is only listed as skipped.

    Raises:
        InvalidInput: A volume would get a second writer.
    """
    unchanged = {c.name: c for c in old.components if c.name not in selected}
    for component in (c for c in new.components if c.name in selected):
        _check_volume_takeover(new.app, component, [c for c in unchanged.values() if not new.get_component(c.name)])
    all_components = {c.name: c for c in new.components} | unchanged
    included = {name: c for name, c in all_components.items() if name in selected or name in unchanged}
    edges = (*(e for e in new.edges if e.from_ in selected), *(e for e in old.edges if e.from_ in unchanged))
    return new.model_copy(
        update={
            "components": tuple(included.values()),
            "edges": tuple(edge for edge in edges if edge.to in included),
            "images": {name: (old if name in unchanged else new).images[name] for name in included},
            "promotion": new.promotion or (old.promotion if unchanged else None),
            "kept_keys": {
                name: keys for name in included if (keys := (old if name in unchanged else new).kept_keys.get(name))
            },
            "secret_versions": {
                name: versions for name, versions in old.secret_versions.items() if name in unchanged
            },
            "skipped_components": {
                name: old.get_tree(name) if name in unchanged else ""
                for name in all_components
                if name not in selected
            },
        }
    )


def validate_skipped_overrides(old: Revision, request: ChangeRequest) -> None:
    """Allow only replica and resource overrides for components that were skipped in `old`.

    Other overrides cannot be applied, because only the resulting component is stored, not its inputs.

    Raises:
        InvalidInput: The request has another override for a skipped component.
    """
    for key, value in (request.settings | request.secrets).items():
        name, _, field = key.partition(".")
        if name == ALL_COMPONENTS and (skipped := [c for c in old.skipped_components if old.get_component(c)]):
            raise InvalidInput(
                f"An application variable cannot be changed on its own: the last deployment skipped "
                f"{', '.join(skipped)}.",
                where=field.removeprefix("env."),
                hint=f"Deploy all components first: `iarnet deploy {old.app} --no-fetch`.",
            )
        if name in old.skipped_components and not (value and field in _SCALING_FIELDS and old.get_component(name)):
            raise InvalidInput(
                f"{key} cannot be changed on its own: {name} was skipped in the last deployment.",
                component=name,
                where=key,
                hint=f"Pass it to `iarnet deploy {old.app} --component {name}`, which also deploys its latest code.",
            )


def _check_volume_takeover(app: str, component: Component, dropped: Sequence[Component]) -> None:
    for previous in dropped:
        if _writable_volumes(previous) & _writable_volumes(component):
            raise InvalidInput(
                f"{component.name} would take over the volume of {previous.name}, which would keep running.",
                component=component.name,
                where=component.name,
                hint=f"Deploy all components: `iarnet deploy {app}`.",
            )


def _writable_volumes(component: Component) -> set[str]:
    """Return the keys of the writable volumes, and the name under which the image volumes are stored."""
    declared = {build_volume_key(component.name, v) for v in component.volumes if not v.read_only}
    return {*declared, *component.image_volumes.keys.values(), component.image_volumes.owner or component.name}
