"""SQL storage of environments and previews. Every write is one serializable transaction."""

from datetime import datetime, timedelta
from typing import Any

from sqlalchemy import Connection, select, update

from iarnet.errors import AlreadyExists, Conflict, InvalidInput
from iarnet.models.app import App
from iarnet.models.environment import (
    Environment,
    Preview,
    PreviewPolicy,
    PreviewSource,
    derive_environment_app,
    preview_not_found_error,
)
from iarnet.store.app_names import claim_app_name, find_app_project
from iarnet.store.apps import create_app, find_app, read_app, update_app
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.environment_links import (
    find_environment,
    list_environments,
    update_inherited_overrides,
    write_environment,
)
from iarnet.store.firewall import copy_restrictions
from iarnet.store.statements import select_rows, upsert_row
from iarnet.store.tables import preview_policies, volumes

_POLICIES = select(preview_policies.c.policy)
_POLLED_HEADS = select(preview_policies.c.polled_heads)
_MARKS = {"inherit_variables", "inherit_secrets"}
_ANY_VOLUME = select(volumes.c.app).limit(1)


class SqlEnvironmentRepository:
    """SQL implementation of `EnvironmentRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def create(
        self,
        base: str,
        name: str,
        *,
        ref: str | None,
        inherit_secrets: tuple[str, ...],
        inherit_variables: tuple[str, ...] = (),
    ) -> Environment:
        """Insert the application and its link."""
        app, now = derive_environment_app(base, name), self._clock()
        environment = Environment(
            app=app,
            base=base,
            name=name,
            parent=base,
            inherit_variables=inherit_variables,
            inherit_secrets=inherit_secrets,
        )
        await self._database.write_serializable(lambda c: _insert(c, _read_base(c, base), environment, ref, now))
        return environment

    async def find(self, app: str) -> Environment | None:
        """Read one link, or None."""
        return await self._database.read(lambda connection: find_environment(connection, app))

    async def list_environments(self, base: str | None = None) -> list[Environment]:
        """Read the links."""
        return await self._database.read(lambda connection: list_environments(connection, base))

    async def get_policy(self, base: str) -> PreviewPolicy:
        """Read the policy, or return the default."""
        return await self._database.read(lambda connection: _read_policy(connection, base))

    async def set_policy(self, base: str, policy: PreviewPolicy) -> None:
        """Upsert the policy. A foreign key deletes it with the environment that it inherits from."""

        def work(connection: Connection) -> None:
            _read_base(connection, base)
            choices = [base, *(each.app for each in list_environments(connection, base) if not each.preview)]
            if (parent := policy.inherit_from or base) not in choices:
                message = f"{parent} is not a permanent environment of {base}."
                raise InvalidInput(message, where="inherit_from", hint=f"Use one of: {', '.join(choices)}.")
            values: dict[str, Any] = {"parent": parent, "policy": policy}
            previous = _read_policy(connection, base)
            if policy.branches != previous.branches:
                values["polled_heads"] = None
            upsert_row(connection, preview_policies, {"app": base}, values)
            if (marks := policy.model_dump(include=_MARKS)) != previous.model_dump(include=_MARKS):
                for each in (each for each in list_environments(connection, base, parent) if each.preview):
                    write_environment(connection, each.model_copy(update=marks))
                    update_inherited_overrides(connection, each.app)

        await self._database.write_serializable(work)

    async def get_polled_heads(self, base: str) -> dict[str, str] | None:
        """Read the column `polled_heads`."""
        return await self._database.read(lambda c: select_rows(c, _POLLED_HEADS, app=base).scalar())

    async def set_polled_heads(self, base: str, heads: dict[str, str]) -> None:
        """Update the column `polled_heads`."""
        statement = update(preview_policies).where(preview_policies.c.app == base).values(polled_heads=heads)
        await self._database.write_serializable(lambda connection: connection.execute(statement).rowcount)

    async def save_preview(
        self,
        base: str,
        source: PreviewSource,
        head: str,
        *,
        ttl_s: int | None = None,
        request_deployment: bool = False,
    ) -> tuple[Environment, bool]:
        """Check the limit, and insert or update the preview."""
        now = self._clock()

        def work(connection: Connection) -> tuple[Environment, bool]:
            base_app, policy = _read_base(connection, base), _read_policy(connection, base)
            expires_at = now + timedelta(seconds=ttl_s or policy.ttl_s)
            environment = next(
                (each for each in list_environments(connection, base) if each.is_preview_of(source)), None
            )
            is_new = environment is None
            if environment is None:
                environment = _insert_preview(connection, base_app, source, policy, expires_at=expires_at, now=now)
            preview = _require_renewable(environment)
            if preview.source != source:
                update_app(
                    connection, environment.app, {"git": base_app.git.model_copy(update={"ref": source.branch})}
                )
            changes = {
                "source": source,
                "expires_at": max(expires_at, preview.expires_at),
                "requested": preview.requested + (request_deployment and head != preview.head),
                "head": head,
            }
            return _update_preview(connection, environment, **changes), is_new

        return await self._database.write_serializable(work)

    async def set_expiry(self, base: str, app: str, expires_at: datetime) -> Environment:
        """Update the preview's expiry."""

        def work(connection: Connection) -> Environment:
            environment = find_environment(connection, app)
            if not (environment and environment.parent and environment.base == base and environment.preview):
                raise preview_not_found_error(base, app)
            _require_renewable(environment)
            return _update_preview(connection, environment, expires_at=expires_at)

        return await self._database.write_serializable(work)

    async def mark_started(self, app: str, requested: int) -> None:
        """Update the preview's counter."""

        def work(connection: Connection) -> None:
            environment = find_environment(connection, app)
            if environment and environment.preview and environment.preview.started < requested:
                _update_preview(connection, environment, started=requested)

        await self._database.write_serializable(work)

    async def mark_deleting(self, app: str, *, if_expired: bool) -> bool:
        """Check the expiry again, because the preview may have been renewed, and set the mark."""
        now = self._clock()

        def work(connection: Connection) -> bool:
            environment = find_environment(connection, app)
            if not (environment and (preview := environment.preview)) or preview.is_deleting:
                return False
            if if_expired and not preview.is_expired(now):
                return False
            _update_preview(connection, environment, is_deleting=True)
            return True

        return await self._database.write_serializable(work)


def _read_base(connection: Connection, name: str) -> App:
    app = read_app(connection, name)
    if environment := find_environment(connection, name):
        message = f"{name} is an environment of {environment.base}, so it cannot have environments or previews."
        raise Conflict(message, where=name, hint=f"Name the base application, {environment.base}.")
    if app.git.declaration:
        message = f"{name} is a resource, so it cannot have environments or previews."
        raise Conflict(message, where=name, hint="Create another resource with `iarnet resources create`.")
    if app.status == "deleting":
        raise Conflict(f"{name} is being deleted.", where=name, hint="Import it again first.")
    return app


def _read_policy(connection: Connection, base: str) -> PreviewPolicy:
    found: PreviewPolicy | None = select_rows(connection, _POLICIES, app=base).scalar()
    return found or PreviewPolicy()


def _insert_preview(
    connection: Connection,
    base: App,
    source: PreviewSource,
    policy: PreviewPolicy,
    *,
    expires_at: datetime,
    now: datetime,
) -> Environment:
    if sum(bool(each.preview) for each in list_environments(connection, base.name)) >= policy.limit:
        raise Conflict(
            f"{base.name} has reached its limit of previews ({policy.limit}).",
            where=base.name,
            hint="Delete one with `iarnet environments previews rm`, "
            f"or run `iarnet environments preview-policy set {base.name} --limit N`.",
        )
    name, app = source.derive_names(base.name)
    preview = Preview(
        source=source,
        domain=policy.domain,
        certificate=policy.certificate,
        expires_at=expires_at,
        id=now.isoformat(),
        databases=policy.databases,
    )
    if find_app_project(connection, app) not in (None, base.project):
        app = preview.derive_fallback_name(app)
    environment = Environment(
        app=app,
        base=base.name,
        name=name,
        parent=policy.inherit_from or base.name,
        inherit_variables=policy.inherit_variables,
        inherit_secrets=policy.inherit_secrets,
        preview=preview,
    )
    _insert(connection, base, environment, source.branch, now)
    return environment


def _insert(connection: Connection, base: App, environment: Environment, ref: str | None, now: datetime) -> None:
    """Insert an environment's application, but never take over another one or its data, which a preview deletes."""
    name = environment.app
    claim_app_name(connection, name, base.project, now)
    if find_app(connection, name):
        hint = f"Delete or use that application; see `iarnet status {name}`."
        raise AlreadyExists(f"The name {name} is already used by an application.", where=name, hint=hint)
    if environment.preview and select_rows(connection, _ANY_VOLUME, app=name).first():
        message = f"A deleted application has left volumes under the name {name}."
        raise AlreadyExists(message, where=name, hint="Delete them with `iarnet volumes rm`.")
    git = base.git if ref is None else base.git.model_copy(update={"ref": ref})
    create_app(connection, name=name, git=git, title="", now=now)
    write_environment(connection, environment)
    update_inherited_overrides(connection, name)
    copy_restrictions(connection, environment.parent or base.name, name)


def _require_renewable(environment: Environment) -> Preview:
    assert environment.preview is not None, "the caller has checked the kind"
    if environment.preview.is_deleting or environment.parent is None:
        message = f"The preview {environment.app} is being deleted."
        raise Conflict(message, where=environment.app, hint="Create it again when it is gone.")
    return environment.preview


def _update_preview(connection: Connection, environment: Environment, **changes: Any) -> Environment:
    assert environment.preview is not None, "the caller has checked the kind"
    updated = environment.model_copy(update={"preview": environment.preview.model_copy(update=changes)})
    write_environment(connection, updated)
    return updated
