"""SQL storage of task templates."""

from sqlalchemy import Connection, select

from iarnet.errors import NotFound
from iarnet.models.project import DEFAULT_PROJECT, ProjectFilter, is_visible
from iarnet.models.task_template import TaskTemplate, build_template_key
from iarnet.store.app_names import require_project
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
        key = {"name": build_template_key(template.project, template.name)}

        def work(connection: Connection) -> None:
            require_project(connection, template.project)
            upsert_row(connection, task_templates, key, {"template": template})

        await self._database.write_serializable(work)

    async def get(self, name: str, project: str = DEFAULT_PROJECT) -> TaskTemplate:
        """Read one template."""
        found: TaskTemplate | None = await self._database.read(
            lambda connection: select_rows(connection, _ALL, name=build_template_key(project, name)).scalar()
        )
        if found is None:
            hint = "List templates with `iarnet tasks templates ls`."
            raise NotFound(f"Task template {name!r} not found.", where=name, hint=hint)
        return found

    async def delete(self, name: str, project: str = DEFAULT_PROJECT) -> None:
        """Delete the template's row."""
        key = build_template_key(project, name)
        await self._database.write(lambda connection: delete_rows(connection, task_templates, name=key))

    async def list_templates(self, projects: ProjectFilter = None) -> list[TaskTemplate]:
        """Read all templates, and keep those of the projects."""
        found = await self._database.read(lambda connection: [*connection.execute(_ALL).scalars()])
        return sorted((each for each in found if is_visible(each.project, projects)), key=lambda each: each.name)
