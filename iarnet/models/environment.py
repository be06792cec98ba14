"""Environments and previews: applications that are linked to a base application (decision 0207)."""

import hashlib
import re
from datetime import datetime
from fnmatch import fnmatchcase
from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.errors import InvalidInput, NotFound
from iarnet.models.access import Action
from iarnet.models.base import STRICT_NUMBER, AppName, StrictBoolean, Timestamp, Value
from iarnet.models.credential import Destinations
from iarnet.models.domains import PARENT_DOMAIN_PATTERN
from iarnet.models.resource_binding import BindingOptions

BASE_ENVIRONMENT = "production"
"""The environment name of a base application."""

DEFAULT_PREVIEW_TTL_S = 3 * 86_400
MAX_PREVIEW_TTL_S = 30 * 86_400
MAX_PREVIEWS = 50

_MAX_APP_NAME_LENGTH = 40
_DIGEST_LENGTH = 6
_PULL_REQUEST_PREFIX, _BRANCH_PREFIX = "pr-", "br-"

NamePatterns = Annotated[
    tuple[Annotated[str, StringConstraints(pattern=r"^[!-~]{1,255}$")], ...], Field(max_length=100)
]
"""Names, or shell-style patterns such as `feature/*`."""
PreviewTtl = Annotated[int, Field(ge=1, le=MAX_PREVIEW_TTL_S, examples=[DEFAULT_PREVIEW_TTL_S]), STRICT_NUMBER]
PreviewDatabases = Literal["none", "empty", "backup"]
DATABASE_ACTIONS: dict[PreviewDatabases, tuple[Action, ...]] = {
    "none": (),
    "empty": ("resource.create", "resource.bind"),
    "backup": ("resource.create", "resource.bind", "backup.restore"),
}
"""The permissions that each choice needs."""
LOCAL_PREVIEW_DOMAIN = "localhost"
PreviewDomain = Annotated[
    str,
    StringConstraints(pattern=PARENT_DOMAIN_PATTERN, max_length=160),
]


class PreviewPolicy(Value):
    """How an application's previews are created.

    Attributes:
        pull_requests: Create a preview for each pull request that does not come from a fork.
        branches: Create a preview for each push to a branch that matches one of these patterns.
        domain: The parent domain of the previews' host names. A node's base domain takes the place of `localhost`,
            with its own kind of certificate.
        certificate: How their TLS certificates are issued. With `none`, they are served over HTTP.
        ttl_s: Seconds from the last push until a preview is deleted with its data.
        limit: The most previews that exist at a time.
        inherit_from: The environment whose settings a preview inherits. Null selects the base application.
        inherit_variables: The names of the plain variables, files and build arguments that it inherits.
        inherit_secrets: The names of those that it inherits even if they are secret.
        repositories: Where it may use the Git credential, besides the repositories of the base application.
        databases: What it gets in place of each resource that is bound to that environment: nothing, an empty
            resource of its own, or one with the data of the latest backup.
    """

    pull_requests: StrictBoolean = False
    branches: NamePatterns = Field(default=(), examples=[["feature/*"]])
    domain: PreviewDomain = Field(default=LOCAL_PREVIEW_DOMAIN, examples=["preview.example.org"])
    certificate: Literal["internal", "acme", "none"] = "internal"
    ttl_s: PreviewTtl = DEFAULT_PREVIEW_TTL_S
    limit: Annotated[int, Field(ge=1, le=MAX_PREVIEWS), STRICT_NUMBER] = 5
    inherit_from: AppName | None = Field(default=None, examples=["shop-staging"])
    inherit_variables: NamePatterns = Field(default=(), examples=[["LOG_LEVEL"]])
    inherit_secrets: NamePatterns = Field(default=(), examples=[["SENTRY_DSN"]])
    repositories: Destinations = ()
    databases: PreviewDatabases = "none"

    def matches_branch(self, branch: str) -> bool:
        """Return whether a push to a branch creates a preview."""
        return any(fnmatchcase(branch, pattern) for pattern in self.branches)


class PreviewSource(Value):
    """The branch that a preview deploys, and the number of its pull request if it is the preview of one."""

    branch: str
    pull_request: int | None = None

    @property
    def description(self) -> str:
        """The pull request or the branch, for messages."""
        return f"pull request #{self.pull_request}" if self.pull_request else f"branch {self.branch}"

    def derive_names(self, base: str) -> tuple[str, str]:
        """Return the environment's name and the application's, such as `pr-12` and `shop-pr-12`.

        A name that had to be changed or shortened ends in a digest of the original, which keeps it unique.
        """
        name = f"{_PULL_REQUEST_PREFIX}{self.pull_request}" if self.pull_request else f"{_BRANCH_PREFIX}{self.branch}"
        return _to_app_name(name), _to_app_name(f"{base}-{name}")


class Preview(Value):
    """The state of a preview.

    `head` is the commit at which its branch was last seen. A deployment is due while `started` is less than
    `requested`. Once it `is_deleting`, it cannot be renewed. `id` tells it from earlier previews of its name.
    """

    source: PreviewSource
    domain: str
    certificate: Literal["internal", "acme", "none"]
    expires_at: Timestamp
    id: str = ""
    databases: PreviewDatabases = "none"
    head: str = ""
    requested: int = 0
    started: int = 0
    is_deleting: bool = False

    def is_expired(self, now: datetime) -> bool:
        """Return whether the preview is to be deleted."""
        return self.is_deleting or self.expires_at <= now

    def derive_fallback_name(self, name: str) -> str:
        """Return its name in place of one that another project has taken. That project cannot predict it."""
        return append_digest(name, self.id)


class PreviewOwner(Value):
    """The preview that has created a resource, by its application and its `Preview.id`."""

    app: AppName
    id: str

    def derive_resource_name(self, source: str) -> str:
        """Return the name of its resource in place of `source`, such as `shop-pr-12-main-3f9c1a`."""
        return append_digest(f"{self.app}-{source}", f"{self.app} {self.id} {source}")


class PreviewDatabase(Value):
    """A stored resource that the preview `app` gets in place of `source`. Without a backup, it starts empty."""

    app: AppName
    source: AppName
    binding: BindingOptions
    backup_id: str | None = None


class Environment(Value):
    """The link from the application `app` to `base`. It inherits the overrides of `parent`.

    Only a preview can have another parent than its base. A preview whose base or parent was deleted has no parent.
    """

    app: AppName
    base: AppName
    name: str
    parent: AppName | None
    inherit_variables: tuple[str, ...] = ()
    inherit_secrets: tuple[str, ...] = ()
    preview: Preview | None = None

    def is_preview_of(self, source: PreviewSource) -> bool:
        """Return whether it is its base application's preview of that branch or pull request."""
        return self.preview is not None and self.name == source.derive_names(self.base)[0]


def derive_environment_app(base: str, name: str) -> str:
    """Return the application name of a permanent environment. Raises `InvalidInput` for a reserved or long name."""
    if name == BASE_ENVIRONMENT:
        message = f"{base} itself is the environment {BASE_ENVIRONMENT}."
        raise InvalidInput(message, where="name", hint="Choose another name, such as staging.")
    if name.startswith((_PULL_REQUEST_PREFIX, _BRANCH_PREFIX)):
        message = f"Names that start with {_PULL_REQUEST_PREFIX} or {_BRANCH_PREFIX} are reserved for previews."
        raise InvalidInput(message, where="name", hint="Choose another name, such as staging.")
    if len(app := f"{base}-{name}") > _MAX_APP_NAME_LENGTH:
        message = f"The application name {app} would be longer than {_MAX_APP_NAME_LENGTH} characters."
        raise InvalidInput(message, where="name", hint="Choose a shorter name.")
    return app


def preview_not_found_error(base: str, app: str) -> NotFound:
    """Return the error for an application that is not a preview of `base`."""
    return NotFound(
        f"{base} has no preview {app}.", where=app, hint=f"List them with `iarnet environments previews ls {base}`."
    )


def _to_app_name(text: str) -> str:
    name = re.sub(r"[^a-z0-9-]+", "-", text.lower()).rstrip("-")
    if name == text and len(name) <= _MAX_APP_NAME_LENGTH:
        return name
    return append_digest(name, text)


def append_digest(name: str, text: str) -> str:
    """Return a valid application name that ends in a digest of `text`."""
    digest = hashlib.sha256(text.encode()).hexdigest()[:_DIGEST_LENGTH]
    return f"{name[: _MAX_APP_NAME_LENGTH - _DIGEST_LENGTH - 1].rstrip('-')}-{digest}"
