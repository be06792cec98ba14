"""Task templates, and the notices of their changes."""

import pytest

from iarnet.errors import NotFound
from iarnet.models.task import TaskSpec
from iarnet.models.task_template import TaskTemplate
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock


def build_template(name: str, clock: ManualClock, image: str = "busybox") -> TaskTemplate:
    spec = TaskSpec(image=image, command=("echo", "{{who}}"))
    return TaskTemplate(name=name, spec=spec, parameters={"who": None}, actor="me", updated_at=clock.now)


async def test_templates_are_replaced_listed_by_name_and_deleted(store: SqlStore, clock: ManualClock) -> None:
    first, second = build_template("a", clock), build_template("b", clock, "alpine")
    for template in (build_template("b", clock), first, second):
        await store.task_templates.put(template)
    assert await store.task_templates.list_templates() == [first, second]
    await store.task_templates.delete("a")
    assert await store.task_templates.get("b") == second
    with pytest.raises(NotFound):
        await store.task_templates.get("a")
