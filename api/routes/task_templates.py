"""Routes that store task templates and fill in their parameters."""

from contextlib import suppress
from typing import Annotated

from fastapi import Body

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.tasks import authorize_specs
from iarnet.errors import NotFound
from iarnet.models.base import ComponentName, Value
from iarnet.models.task import TaskSpec
from iarnet.models.task_template import TaskTemplate, TaskTemplateDefinition, TemplateArguments

router = Router(prefix="/api/v1/task-templates", tags=["tasks"])

_READ = [require("task.read", "task")]
# Whoever stores a template decides what others run, so managing tasks is not enough.
_WRITE = [require("task.manage", "task"), require("task.run", "task")]
_EXAMPLE = {
    "spec": {"image": "busybox:stable", "command": ["echo", "hello", "{{who}}"]},
    "parameters": {"who": "world"},
}


class TaskTemplateList(Value):
    """List of task templates."""

    templates: list[TaskTemplate]


class RenderTaskTemplateBody(Value):
    """The values of a template's parameters."""

    parameters: TemplateArguments = {}


@router.get(
    "",
    operation_id="listTaskTemplates",
    summary="List task templates",
    responses=error_responses(NotFound),
    dependencies=_READ,
)
async def list_task_templates(context: ContextDep, projects: VisibleProjectsDep) -> TaskTemplateList:
    """Return the templates, ordered by name."""
    return TaskTemplateList(templates=await context.store.task_templates.list_templates(projects))


@router.get(
    "/{template}",
    operation_id="getTaskTemplate",
    summary="Get a task template",
    responses=error_responses(NotFound),
    dependencies=_READ,
)
async def get_task_template(template: ComponentName, context: ContextDep, project: ProjectDep) -> TaskTemplate:
    """Return a template with its parameters."""
    return await context.store.task_templates.get(template, project)


@router.put(
    "/{template}",
    operation_id="putTaskTemplate",
    summary="Store a task template",
    responses=error_responses(),
    dependencies=_WRITE,
)
async def put_task_template(
    template: ComponentName,
    body: Annotated[TaskTemplateDefinition, Body(examples=[_EXAMPLE])],
    context: ContextDep,
    principal: PrincipalDep,
    project: ProjectDep,
) -> TaskTemplate:
    """Create or replace a template. If the old or the new one is a process, this needs `task.run_process`."""
    authorize_specs(principal, [body.spec], project)
    with suppress(NotFound):
        authorize_specs(principal, [(await context.store.task_templates.get(template, project)).spec], project)
    fields = dict(body) | {"parameters": body.list_parameters()}
    stored = TaskTemplate(name=template, project=project, actor=principal.name, updated_at=context.clock(), **fields)
    await context.store.task_templates.put(stored)
    return stored


@router.delete(
    "/{template}",
    operation_id="deleteTaskTemplate",
    summary="Delete a task template",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=_WRITE,
)
async def delete_task_template(
    template: ComponentName, context: ContextDep, principal: PrincipalDep, project: ProjectDep
) -> None:
    """Delete a template. Tasks that were made from it are not affected."""
    authorize_specs(principal, [(await context.store.task_templates.get(template, project)).spec], project)
    await context.store.task_templates.delete(template, project)


@router.post(
    "/{template}/render",
    operation_id="renderTaskTemplate",
    summary="Fill in a task template",
    responses=error_responses(NotFound),
    dependencies=[*_READ, require("task.run", "task")],
)
async def render_task_template(
    template: ComponentName,
    body: Annotated[RenderTaskTemplateBody, Body(examples=[{"parameters": {"who": "IARNet"}}])],
    context: ContextDep,
    project: ProjectDep,
) -> TaskSpec:
    """Return the template's spec with its placeholders replaced, ready to be submitted. Nothing runs."""
    return (await context.store.task_templates.get(template, project)).render(body.parameters)
