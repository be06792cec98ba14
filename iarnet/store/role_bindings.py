"""SQL storage of role bindings."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Any

from sqlalchemy import Connection, Row, and_, bindparam, or_, select

from iarnet.errors import Conflict, NotFound
from iarnet.models.access import Principal, RoleBinding, SubjectKind, build_principal
from iarnet.models.project import ProjectFilter
from iarnet.store.app_names import filter_by_project, require_project
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, upsert_row
from iarnet.store.tables import role_bindings, users

_ALL_PROJECTS = ""

_binding = role_bindings.c
_BINDINGS = select(role_bindings).order_by(_binding.project, _binding.subject_kind, _binding.subject)
_IS_USER = and_(_binding.subject_kind == "user", _binding.subject == bindparam("user"))
_IS_GROUP = and_(_binding.subject_kind == "group", _binding.subject.in_(bindparam("groups")))
_OF_USER = select(role_bindings).where(_IS_USER)
_OF_USER_OR_GROUPS = select(role_bindings).where(or_(_IS_USER, _IS_GROUP))
_ANY_ADMINISTRATOR = (
    select(_binding.subject)
    .where(_binding.subject_kind == "user", _binding.role == "administrator", _binding.project == _ALL_PROJECTS)
    .where(_binding.subject.in_(select(users.c.name).where(~users.c.disabled)))
    .limit(1)
)


class SqlRoleBindingRepository:
    """SQL implementation of `RoleBindingRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def save(self, binding: RoleBinding) -> None:
        """Upsert the binding's row in a serializable transaction."""
        await self._database.write_serializable(lambda connection: save_binding(connection, binding))

    async def delete(self, subject_kind: SubjectKind, subject: str, project: str | None) -> None:
        """Delete the binding's row in a serializable transaction."""

        def work(connection: Connection) -> None:
            with keep_last_administrator(connection):
                if not delete_rows(connection, role_bindings, **_build_key(subject_kind, subject, project)):
                    place = f"the project {project}" if project else "all projects"
                    message = f"The {subject_kind} {subject!r} has no role in {place}."
                    raise NotFound(message, where=subject, hint="List bindings with `iarnet admin roles grants`.")

        await self._database.write_serializable(work)

    async def list_bindings(self, projects: ProjectFilter = None) -> list[RoleBinding]:
        """Read the bindings in the projects."""
        query = filter_by_project(_BINDINGS, _binding.project, projects)
        return await self._database.read(lambda connection: [*map(_row_to_binding, connection.execute(query))])

    async def load_principal(self, user: str, groups: Collection[str] = ()) -> Principal:
        """Read the bindings of a user and of its groups."""
        return await self._database.read(lambda connection: read_principal(connection, user, groups))


def read_principal(connection: Connection, user: str, groups: Collection[str] = ()) -> Principal:
    """Return a user with the permissions of its own and its groups' bindings, in the caller's transaction."""
    rows = connection.execute(_OF_USER_OR_GROUPS if groups else _OF_USER, {"user": user, "groups": [*groups]})
    return build_principal(user, map(_row_to_binding, rows))


def save_binding(connection: Connection, binding: RoleBinding) -> None:
    """Write a binding in the caller's serializable transaction. See `RoleBindingRepository.save`."""
    if binding.project:
        require_project(connection, binding.project)
    key = _build_key(binding.subject_kind, binding.subject, binding.project)
    with keep_last_administrator(connection):
        upsert_row(connection, role_bindings, key, {"role": binding.role, "permissions": binding.permissions})


def delete_user_bindings(connection: Connection, user: str) -> None:
    """Delete a user's bindings in the caller's transaction, so that a later user of this name inherits nothing."""
    delete_rows(connection, role_bindings, subject_kind="user", subject=user)


@contextmanager
def keep_last_administrator(connection: Connection) -> Iterator[None]:
    """Raise `Conflict` if the block leaves no enabled user as an administrator of all projects, where there was one.

    The transaction must be serializable, or two concurrent ones could each remove one of the last two. Groups do not
    count, because the identity provider decides who is in them.
    """
    had_one = connection.execute(_ANY_ADMINISTRATOR).first()
    yield
    if had_one and not connection.execute(_ANY_ADMINISTRATOR).first():
        hint = "First run `iarnet admin roles grant administrator --user NAME --all-projects` for another user."
        raise Conflict(f"{had_one.subject} is the last administrator.", where=had_one.subject, hint=hint)


def _build_key(subject_kind: SubjectKind, subject: str, project: str | None) -> dict[str, str]:
    return {"subject_kind": subject_kind, "subject": subject, "project": project or _ALL_PROJECTS}


def _row_to_binding(row: Row[Any]) -> RoleBinding:
    return RoleBinding(**{**row._mapping, "project": row.project or None})
