"""Images are brought to a provider while there is time for it. Pure."""

from collections import defaultdict
from collections.abc import Collection, Sequence

from iarnet.models.instance import Instance
from iarnet.models.plan import Operation


def with_pulls(
    operations: Sequence[Operation], actual: Sequence[Instance], builders: Collection[str]
) -> tuple[Operation, ...]:
    """The plan with a `pull` for each image of which an instance has to wait for something else.

    It begins at once, and what gives way to that instance goes only when its image is there: a database does not
    stand still for a download, nor for a tag that there is not. `builders`: the providers that have what is built.
    """
    kinds = {op.id: op.kind for op in operations}
    there = {(i.provider_id, i.image) for i in actual if i.state == "running"}
    users: dict[tuple[str, str], list[Operation]] = defaultdict(list)
    for op in operations:
        if op.kind == "deploy" and op.spec and (op.provider_id, op.spec.image) not in there:
            users[op.provider_id, op.spec.image].append(op)
    pulls: list[Operation] = []
    behind: dict[str, list[str]] = defaultdict(list)
    for (provider_id, image), deploys in users.items():
        awaited = dict.fromkeys(id for op in deploys for id in op.after)
        builds = tuple(id for id in awaited if kinds[id] == "build")
        if len(builds) == len(awaited) or (builds and provider_id in builders):
            continue
        pulls.append(_pull(deploys[0], image, builds))
        for id in (*(op.id for op in deploys), *(id for id in awaited if kinds[id] == "remove")):
            behind[id].append(pulls[-1].id)
    rest = [op.model_copy(update={"after": (*op.after, *behind[op.id])}) for op in operations]
    return (*(op for op in rest if op.kind == "build"), *pulls, *(op for op in rest if op.kind != "build"))


def _pull(first: Operation, image: str, after: tuple[str, ...]) -> Operation:
    return Operation(
        id=f"pull.{first.component}",
        kind="pull",
        component=first.component,
        provider_id=first.provider_id,
        image=image,
        after=after,
        reason=f"image {image}",
    )
