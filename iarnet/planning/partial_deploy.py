"""The revision of a deployment of some components: whoever goes to it later brings no more than that did. Pure."""

from collections.abc import Collection, Sequence

from iarnet.errors import InvalidInput
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.workflow_io import ChangeRequest

_SIZE = ("replicas", "cpu", "memory", "storage", "gpu")


def partial(new: Revision, released: Collection[str], old: Revision) -> Revision:
    """`new` for the `released` components, which need no others. The rest is as in `old`; what that has not is only
    named as left out. Raises `InvalidInput` when that would give some data a second writer."""
    stay = {c.name: c for c in old.components if c.name not in released}
    for heir in (c for c in new.components if c.name in released):
        _refuse_heir(new.app, heir, [c for c in stay.values() if not new.component(c.name)])
    named = {c.name: c for c in new.components} | stay
    there = {name: c for name, c in named.items() if name in released or name in stay}
    edges = (*(e for e in new.edges if e.from_ in released), *(e for e in old.edges if e.from_ in stay))
    return new.model_copy(
        update={
            "components": tuple(there.values()),
            "edges": tuple(edge for edge in edges if edge.to in there),
            "images": {name: (old if name in stay else new).images[name] for name in there},
            "skipped_components": {
                name: old.tree_of(name) if name in stay else "" for name in named if name not in released
            },
        }
    )


def refuse_all_but_size(old: Revision, request: ChangeRequest) -> None:
    """Of what was left out only what came of its code and settings is known. Raises `InvalidInput`."""
    for key, value in (request.settings | request.secrets).items():
        name, _, field = key.partition(".")
        if name in old.skipped_components and not (value and field in _SIZE and old.component(name)):
            raise InvalidInput(
                f"{key} can't change by itself: {name} was left out of the last deployment.",
                component=name,
                where=key,
                hint=f"Give it to `iarnet deploy {old.app} --component {name}`, which brings its newest code, too.",
            )


def _refuse_heir(app: str, heir: Component, gone: Sequence[Component]) -> None:
    for former in gone:
        if _data(former) & _data(heir):
            raise InvalidInput(
                f"{heir.name} takes over the data of {former.name}, which would go on running.",
                component=heir.name,
                where=heir.name,
                hint=f"Deploy all of it: `iarnet deploy {app}`.",
            )


def _data(component: Component) -> set[tuple[str, str]]:
    return {(v.owner_component or component.name, v.name) for v in component.volumes if not v.read_only}
