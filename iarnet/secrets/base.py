"""The secret store interface and secret naming. All other code passes secret names, never values."""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import AbstractContextManager
from datetime import datetime
from typing import NamedTuple, Protocol

from iarnet.models.component import EnvVar
from iarnet.models.credential import CredentialScope
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.variables import SECRET_REFERENCE, variable_secret_prefix
from iarnet.secrets.redaction import Redactor

REGISTRY_SECRET_PREFIX = "@registries"
PROJECT_SECRET_PREFIX = "@projects"
# No name in a request may contain an `@`, so everything that starts with one is the node's too.
_NODE_PREFIXES = frozenset({"acme", "authority", "leases", "tls"})
_PROVIDER_PREFIX = "credentials/provider-"

RETIRED_SECRET_PREFIX = "@retired"
"""A deleted or replaced value is kept as `@retired/{name}/{header}` for as long as it must be masked."""

NODE_OWNER, NO_OWNER = "@node", "@none"
"""In place of a project: the secret is masked for every project, or only in the node's own output."""

HEADER_BYTES = 25
"""The length of a ciphertext's header: its format, its version, and enough to tell it from any other."""


def qualify_secret_name(project: str, name: str) -> str:
    """Return the name under which a project's secret is stored.

    The names of the default project stay as they are. So do those below `apps/`, which belong to the project of
    their application.
    """
    is_unchanged = project == DEFAULT_PROJECT or find_secret_app(name) is not None
    return name if is_unchanged else f"{PROJECT_SECRET_PREFIX}/{project}/{name}"


def split_secret_name(stored: str) -> tuple[str, str]:
    """Return the project and the name that `qualify_secret_name` maps to a stored name."""
    prefix, _, rest = stored.partition("/")
    project, _, name = rest.partition("/")
    return (project, name) if prefix == PROJECT_SECRET_PREFIX else (DEFAULT_PROJECT, stored)


def find_secret_app(name: str) -> str | None:
    """Return the application of a name below `apps/`, "" for `apps` itself, and None for any other name."""
    prefix, _, rest = name.partition("/")
    return rest.partition("/")[0] if prefix == "apps" else None


def is_node_secret(stored: str) -> bool:
    """Return whether a stored name is one that a node keeps for itself, such as a key or a provider's credential."""
    project, name = split_secret_name(stored)
    is_reserved = name.partition("/")[0] in _NODE_PREFIXES or name.startswith(_PROVIDER_PREFIX)
    return name.startswith("@") or (project == DEFAULT_PROJECT and is_reserved)


def is_reserved_secret(stored: str, app: str) -> bool:
    """Return whether a node may use a secret of this name by itself, or for another application than `app`."""
    is_reserved = is_node_secret(stored) or split_secret_name(stored)[1].partition("/")[0] in ("apps", "credentials")
    return is_reserved and not stored.startswith(f"{app_secret_prefix(app)}/")


def app_secret_prefix(app: str) -> str:
    """Return the name prefix of the secrets that an application's repository refers to.

    The prefix keeps a repository from naming a secret that a user has stored.
    """
    return f"apps/{app}"


def webhook_secret_name(app: str) -> str:
    """Return the name of the secret that signs an application's webhooks. No request or repository can name it."""
    return f"@webhooks/{app}"


def name_task_key_secret(project: str, task_id: str) -> str:
    """Return the name of the secret in the key with which a task calls models. No other workload can name it."""
    return qualify_secret_name(project, f"credentials/model-key-{task_id}")


def credential_secret_name(credential: str) -> str:
    """Return the name of the secret that holds a Git credential.

    `credential` may be given with or without the `credentials/` prefix. The result always has it, so it can never
    name another application's password. A credential of a project stays in that project.
    """
    project, name = split_secret_name(credential)
    return qualify_secret_name(project, f"credentials/{name.removeprefix('credentials/')}")


class SecretRow(NamedTuple):
    """A stored value, current or retired. `key` is its storage key, and `header` the start of its ciphertext."""

    key: str
    header: bytes
    written_at: datetime

    @property
    def name(self) -> str:
        """The name of the secret that has or had this value."""
        prefix, _, rest = (name := self.key.removesuffix("/")).partition("/")
        return rest.rpartition("/")[0] if prefix == RETIRED_SECRET_PREFIX else name

    @property
    def version(self) -> str:
        """The `SecretStore.get_version` of this value."""
        return self.header[1:13].hex()


class SecretUsage(Protocol):
    """Tells in whose output a secret can appear."""

    async def find_owner(self, name: str) -> str:
        """Return the project for which a secret is masked, `NODE_OWNER` or `NO_OWNER`."""
        ...

    async def list_rows(self) -> list[SecretRow]:
        """Return all current and retired values."""
        ...

    async def list_app_rows(self, app: str, instance: str = "") -> tuple[str | None, list[SecretRow]]:
        """Return an application's project, and the values that its instances, or one of them, may have received."""
        ...

    async def list_unused_rows(self, retired_before: datetime) -> list[SecretRow]:
        """Return the retired values that no instance, unfinished task or running deployment may have received."""
        ...


class SecretStore(Protocol):
    """A store of named secret values.

    Names have the form `apps/{app}/{component}/{name}` (generated), `apps/{app}/.env/{id}` (a secret variable) or
    `credentials/{name}` (stored by a user). See `qualify_secret_name` for the names of projects.
    """

    async def put(self, name: str, value: str, scope: CredentialScope | None = None) -> None:
        """Store a secret, replacing any previous value and, in the same write, its scope if one is given."""
        ...

    async def restore(self, name: str, value: str, version: str) -> None:
        """Store a secret of another node with its `get_version`, so that its instances count as unchanged."""
        ...

    def hold_in_memory(self, values: Mapping[str, str]) -> AbstractContextManager[None]:
        """Let `get` return these values in this process, until the block ends. The names must be unused.

        Nothing is written, so a crash leaves nothing behind.
        """
        ...

    async def get(self, name: str) -> str:
        """Return the value of a secret. Raises `NotFound`."""
        ...

    async def get_version(self, name: str) -> str | None:
        """Return an identifier that changes whenever the value does, or None if the secret does not exist.

        It is random, not derived from the value, so it may appear in plans, labels and workflow histories.
        """
        ...

    async def ensure(self, name: str, length: int = 32) -> None:
        """Generate a random alphanumeric secret of `length` characters unless the name already exists."""
        ...

    async def get_scope(self, name: str) -> CredentialScope | None:
        """Return the scope of a credential, or None for any other name."""
        ...

    async def set_scope(self, name: str, scope: CredentialScope | None) -> None:
        """Replace the scope of a secret, if it exists."""
        ...

    async def delete(self, prefix: str) -> None:
        """Delete the secret named `prefix` and all secrets below it."""
        ...

    async def names(self, prefix: str = "") -> list[str]:
        """List the names of the secrets at and below `prefix`."""
        ...

    async def resolve(self, env: EnvVar) -> str | None:
        """Return the value of an environment variable with its secret substituted.

        Raises:
            NotFound: The secret no longer exists.
            Forbidden: It is a credential.
        """
        ...

    def encrypt(self, data: bytes, purpose: str) -> bytes:
        """Encrypt data that is stored elsewhere. The result differs each time, and is valid only for `purpose`."""
        ...

    def decrypt(self, ciphertext: bytes, purpose: str) -> bytes:
        """Reverse `encrypt`. Raises `InvalidConfig` for another key or purpose."""
        ...

    def redact(self, text: str) -> str:
        """Replace the secrets of all projects with `***`. Use it only for text that belongs to no project."""
        ...

    def get_redactor(self, project: str) -> Redactor:
        """Return the function that masks the secrets of a project and of the node, including later ones."""
        ...

    async def load_app_redactor(self, app: str, instance: str = "") -> Redactor:
        """Load the secrets of an application's instances, or of one, and return the redactor of its project.

        For an unknown application, or while the store is unavailable, it masks the secrets of all projects.
        """
        ...

    async def load_row(self, row: SecretRow) -> str:
        """Mask the value of a current or retired row, and return it. It is empty if the row is gone or corrupted."""
        ...


async def resolve_secret_references(get_secret: Callable[[str], Awaitable[str]], app: str, text: str) -> str:
    """Return `text` with each reference to a secret variable replaced with its value.

    References are resolved only among the application's own variables, so a repository gains nothing by forging one.

    Raises:
        NotFound: The application has no such secret.
    """
    prefix = variable_secret_prefix(app)
    values = {id: await get_secret(f"{prefix}/{id}") for id in set(SECRET_REFERENCE.findall(text))}
    return SECRET_REFERENCE.sub(lambda found: values[found[1]], text)
