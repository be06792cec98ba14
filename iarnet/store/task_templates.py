"""SQL storage of task templates."""

from sqlalchemy import select

from iarnet.errors import NotFound
from iarnet.models.task_template import TaskTemplate
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import task_templates

_ALL = select(task_templates.c.template).order_by(task_templates.c.name)


class SqlTaskTemplateRepository:
    """SQL implementation of `TaskTemplateRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def put(self, template: TaskTemplate) -> None:
        """Upsert the template's row."""
        key, values = {"name": template.name}, {"template": template}
        await self._database.write(lambda connection: upsert_row(connection, task_templates, key, values))

    async def get(self, name: str) -> TaskTemplate:
        """Read one template."""
        found: TaskTemplate | None = await self._database.read(
            lambda connection: select_rows(connection, _ALL, name=name).scalar()
        )
        if found is None:
            hint = "List templates with `iarnet tasks templates ls`."
            raise NotFound(f"Task template {name!r} not found.", where=name, hint=hint)
        return found

    async def delete(self, name: str) -> None:
        """Delete the template's row."""
        await self._database.write(lambda connection: delete_rows(connection, task_templates, name=name))

    async def list_templates(self) -> list[TaskTemplate]:
        """Read all templates."""
        return await self._database.read(lambda connection: [*connection.execute(_ALL).scalars()])
