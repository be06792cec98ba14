"""Routes that describe the roles, and bind them to users and groups."""

from typing import Annotated, Literal, get_args

from fastapi import Path
from pydantic import Field

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.projects import ProjectPath
from iarnet.errors import Conflict, Forbidden, InvalidInput, NotFound
from iarnet.models.access import (
    ACTION_RULES,
    MEMBER_ACTIONS,
    PROJECT_ACTIONS,
    ROLES,
    SUBJECT_PATTERN,
    Action,
    ExtraPermission,
    Principal,
    Role,
    RoleBinding,
    SubjectKind,
    list_role_actions,
)
from iarnet.models.base import Value

router = Router(prefix="/api/v1", tags=["projects"])

_SubjectPath = Annotated[str, Path(pattern=SUBJECT_PATTERN, examples=["alice"])]
_BINDING_PATH = "/role-bindings/{subject_kind}/{subject:path}"
_ERRORS = error_responses(NotFound, Conflict)


class RoleView(Value):
    """The actions that a role grants when it is bound in one project, and when it is bound in all."""

    name: Role = Field(examples=["viewer"])
    project_actions: list[Action] = Field(examples=[["app.read", "logs.read"]])
    all_projects_actions: list[Action]


class PermissionView(Value):
    """A permission that a binding can add. With the scope `node`, only a binding in all projects can."""

    name: ExtraPermission
    scope: Literal["project", "node"]


class RoleList(Value):
    """The roles, from the lowest to the highest. Everyone with any binding also has the `member_actions`."""

    roles: list[RoleView]
    member_actions: list[Action]
    permissions: list[PermissionView]


class RoleBindingList(Value):
    """List of role bindings, ordered by project and subject."""

    bindings: list[RoleBinding]


class RoleBindingBody(Value):
    """A role, and the permissions that are added to it."""

    role: Role = Field(examples=["deployer"])
    permissions: tuple[ExtraPermission, ...] = Field(default=(), max_length=20, examples=[["app.exec"]])


@router.get(
    "/roles",
    operation_id="listRoles",
    summary="List roles",
    responses=error_responses(),
    dependencies=[require("role.read", "node")],
)
async def list_roles() -> RoleList:
    """Return the roles with their actions. They are fixed."""
    return RoleList(
        roles=[
            RoleView(
                name=role,
                project_actions=sorted(list_role_actions(role, in_all_projects=False)),
                all_projects_actions=sorted(list_role_actions(role, in_all_projects=True)),
            )
            for role in ROLES
        ],
        member_actions=sorted(MEMBER_ACTIONS),
        permissions=[PermissionView(name=each, scope=ACTION_RULES[each].scope) for each in get_args(ExtraPermission)],
    )


@router.get(
    "/role-bindings",
    operation_id="listRoleBindings",
    summary="List role bindings",
    responses=error_responses(NotFound),
    dependencies=[require("binding.read", "binding")],
)
async def list_role_bindings(context: ContextDep, projects: VisibleProjectsDep) -> RoleBindingList:
    """Return the bindings in the projects that the caller administers.

    Bindings in all projects are included for an administrator of all projects who selects no project.
    """
    return RoleBindingList(bindings=await context.store.role_bindings.list_bindings(projects))


@router.put(
    _BINDING_PATH,
    operation_id="putNodeRoleBinding",
    summary="Set a role in all projects",
    responses=_ERRORS,
    dependencies=[require("binding.manage", "binding")],
)
async def put_node_binding(
    subject_kind: SubjectKind,
    subject: _SubjectPath,
    body: RoleBindingBody,
    context: ContextDep,
    principal: PrincipalDep,
) -> RoleBinding:
    """Give a user or a group a role in all projects and on the node, replacing the one that it had there."""
    return await _save_binding(context, principal, body, subject_kind=subject_kind, subject=subject, project=None)


@router.delete(
    _BINDING_PATH,
    operation_id="deleteNodeRoleBinding",
    summary="Remove a role in all projects",
    status_code=204,
    responses=_ERRORS,
    dependencies=[require("binding.manage", "binding")],
)
async def delete_node_binding(subject_kind: SubjectKind, subject: _SubjectPath, context: ContextDep) -> None:
    """Remove a subject's binding in all projects. Its bindings in single projects stay."""
    await context.store.role_bindings.delete(subject_kind, subject, None)


@router.put(
    f"/projects/{{project}}{_BINDING_PATH}",
    operation_id="putProjectRoleBinding",
    summary="Set a role in a project",
    responses=_ERRORS,
    dependencies=[require("binding.manage", "project")],
)
async def put_project_binding(
    project: ProjectPath,
    subject_kind: SubjectKind,
    subject: _SubjectPath,
    *,
    body: RoleBindingBody,
    context: ContextDep,
    principal: PrincipalDep,
) -> RoleBinding:
    """Give a user or a group a role in a project, replacing the one that it had there."""
    return await _save_binding(context, principal, body, subject_kind=subject_kind, subject=subject, project=project)


@router.delete(
    f"/projects/{{project}}{_BINDING_PATH}",
    operation_id="deleteProjectRoleBinding",
    summary="Remove a role in a project",
    status_code=204,
    responses=_ERRORS,
    dependencies=[require("binding.manage", "project")],
)
async def delete_project_binding(
    project: ProjectPath, subject_kind: SubjectKind, subject: _SubjectPath, context: ContextDep
) -> None:
    """Remove a subject's binding in a project."""
    await context.store.role_bindings.delete(subject_kind, subject, project)


async def _save_binding(
    context: ApiContext,
    principal: Principal,
    body: RoleBindingBody,
    *,
    subject_kind: SubjectKind,
    subject: str,
    project: str | None,
) -> RoleBinding:
    permissions = tuple(sorted(set(body.permissions)))
    if project and (unscoped := [each for each in permissions if each not in PROJECT_ACTIONS]):
        message = f"{unscoped[0]} applies to the whole node, so a grant in one project cannot grant it."
        raise InvalidInput(message, where="permissions", hint="Add it to a grant in all projects.")
    binding = RoleBinding(
        subject_kind=subject_kind, subject=subject, role=body.role, project=project, permissions=permissions
    )
    # Every user has `account.manage` without a binding, and no API token has it.
    granted = (binding.actions | MEMBER_ACTIONS) - {"account.manage"}
    if lacking := sorted(each for each in granted if not principal.is_allowed(each, project)):
        message = f"{principal.name} cannot grant the permission {lacking[0]} without having it."
        raise Forbidden(message, where="role", hint="Ask an administrator of all projects.")
    if subject_kind == "user":
        await context.store.users.get(subject)
    await context.store.role_bindings.save(binding)
    return binding
