"""The secret names of a request, resolved in its project (decision 0167)."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Annotated, TypeVar

from fastapi import Depends, Request

from api.audit import RequestAudit, get_request_audit
from api.context import ApiContext
from api.deps import ContextDep
from api.permissions import PrincipalDep, ProjectDep, authorize_model_server
from iarnet.errors import Forbidden, NotFound
from iarnet.models.access import Principal, Resource
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.secrets.base import (
    qualify_secret_name,
    split_secret_name,
)
from iarnet.secrets.credentials import build_unmountable_error
from iarnet.store.secret_projects import find_secret_projects

_Name = TypeVar("_Name", str, str | None)


@dataclass(frozen=True)
class SecretScope:
    """The secrets that a principal can name in a project. Every secret name in a request passes through here."""

    context: ApiContext
    principal: Principal
    project: str
    audit: RequestAudit

    async def resolve(self, name: str) -> str:
        """Return the stored name of a secret, which need not exist.

        Raises:
            Forbidden: The name is the node's, or is below an application that the project does not have. The
                secrets of a model server need `model.manage`, because a workload could reveal them.
        """
        stored = qualify_secret_name(self.project, name)
        if (
            self._is_administrator
            or (await find_secret_projects(self.context.store, [stored]))[stored] == self.project
        ):
            secret = Resource(kind="secret", name=stored, project=self.project)
            await authorize_model_server(self.context.store, self.principal, "secret.write", secret, self.audit)
            return stored
        raise Forbidden(
            f"The secret name {name!r} is reserved, and using it needs the permission node.manage_secrets.",
            where=name,
            hint="Choose another name. Below `apps/`, name an application of this project.",
        )

    async def require(self, name: str) -> str:
        """Return the stored name of an existing secret. Raises `NotFound`, or as `resolve`."""
        if (stored := await self.resolve(name)) not in await self.context.secrets.names(stored):
            hint = f"Create it with `iarnet env secrets set {name}`."
            raise NotFound(f"Secret {name!r} not found.", where=name, hint=hint)
        return stored

    async def require_all(self, names: Mapping[str, _Name]) -> dict[str, _Name]:
        """Return overrides with the stored name of each secret. Raises as `require`, also for a credential."""
        stored = {key: await self.require(name) if name else name for key, name in names.items()}
        for name in stored.values():
            if name and await self.context.secrets.get_scope(name):
                self.audit.note_credential(name)
                raise build_unmountable_error(name)
        return stored

    async def list_names(self) -> list[str]:
        """Return the project's secret names, sorted. In the default project, an administrator gets the node's too."""
        owners = {self.project, *([None] if self._is_administrator and self.project == DEFAULT_PROJECT else [])}
        found = await find_secret_projects(self.context.store, await self.context.secrets.names())
        names = (split_secret_name(stored)[1] for stored, project in found.items() if project in owners)
        return sorted(name for name in names if not name.startswith("@"))

    @property
    def _is_administrator(self) -> bool:
        return self.principal.is_allowed("node.manage_secrets")


async def _get_secret_scope(
    context: ContextDep, principal: PrincipalDep, project: ProjectDep, request: Request
) -> SecretScope:
    return SecretScope(context, principal, project, get_request_audit(request))


SecretScopeDep = Annotated[SecretScope, Depends(_get_secret_scope)]
