"""The secrets that a borrower sends with its instances. The owner's own secrets are never consulted."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar

from iarnet.errors import NotFound
from iarnet.models.component import EnvVar
from iarnet.models.instance import InstanceSpec
from iarnet.models.sharing import Scope
from iarnet.models.variables import SECRET_REFERENCE, is_variable_secret, variable_secret_prefix
from iarnet.secrets.base import SecretStore

_sent: ContextVar[Mapping[str, str] | None] = ContextVar("sent", default=None)


def lease_secret_prefix(lease_id: str) -> str:
    """Return the name prefix under which the secrets of a lease's health checks are stored."""
    return f"leases/{lease_id}"


class BorrowerSecrets:
    """The `SecretReader` of a scope.

    Values are held only during a deployment. Those that a health check needs are stored encrypted, because the check
    must still work after a restart.
    """

    def __init__(self, scope: Scope, store: SecretStore) -> None:
        self._scope = scope
        self._store = store

    @contextmanager
    def provide(self, values: Mapping[str, str]) -> Iterator[None]:
        """Make the values readable in the current task during the block."""
        token = _sent.set(values)
        try:
            yield
        finally:
            _sent.reset(token)

    async def keep_for_health_check(self, spec: InstanceSpec) -> None:
        """Store the provided values that the spec's health check refers to. Raises `NotFound`."""
        for id in set(SECRET_REFERENCE.findall(" ".join(spec.health.command if spec.health else ()))):
            name = f"{variable_secret_prefix(spec.app)}/{id}"
            await self._store.put(self._stored_name(name), await self.get(name))

    async def get(self, name: str) -> str:
        """Return a value that the borrower sent. Raises `NotFound`."""
        if name in (sent := _sent.get() or {}):
            return sent[name]
        if is_variable_secret(name) and await self._store.get_version(self._stored_name(name)):
            return await self._store.get(self._stored_name(name))
        raise NotFound(
            f"Secret {name[:200]} was not sent with the instance, and a peer's own secrets cannot be used.",
            where=name[:200],
            hint="Store the secret on the deploying node, and trust the peer with `iarnet network trust add NODE`.",
        )

    async def resolve(self, env: EnvVar) -> str | None:
        """Return the variable's value with its secret substituted. Raises `NotFound`."""
        if env.secret is None:
            return env.value
        secret = await self.get(env.secret)
        return secret if env.value is None else env.value.replace("{secret}", secret)

    def _stored_name(self, name: str) -> str:
        _, app, _, id = name.split("/")
        return f"{lease_secret_prefix(self._scope.derive_lease_id(app))}/{id}"
