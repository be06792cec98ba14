"""The revision of a deployment of some components: whoever goes to it later brings no more than that did. Pure."""

from collections.abc import Collection, Sequence

from iarnet.errors import InvalidInput
from iarnet.models.app import Revision
from iarnet.models.component import Component


def partial(new: Revision, released: Collection[str], old: Revision) -> Revision:
    """`new` for the `released` components, which need no others. The rest is as in `old`; what that has not is there
    without replicas. Raises `InvalidInput` when that would give some data a second writer."""
    stay = {c.name: c for c in old.components if c.name not in released}
    for heir in (c for c in new.components if c.name in released):
        _refuse_heir(new.app, heir, [c for c in stay.values() if not new.component(c.name)])
    coming = {c.name: c if c.name in released else c.model_copy(update={"replicas": 0}) for c in new.components}
    components = coming | stay
    edges = (*(e for e in new.edges if e.from_ not in stay), *(e for e in old.edges if e.from_ in stay))
    return new.model_copy(
        update={
            "components": tuple(components.values()),
            "edges": tuple(edge for edge in edges if edge.to in components),
            "images": new.images | {name: image for name, image in old.images.items() if name in stay},
            "left_out": {n: old.tree_of(n) if n in stay else new.tree for n in components if n not in released},
        }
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
    return {(v.of or component.name, v.name) for v in component.volumes if not v.read_only}
