"""Request bodies and constrained value types. Violations are rejected as `InvalidInput`."""

import re
from ipaddress import IPv4Address, IPv6Address
from typing import Annotated

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
    IPvAnyAddress,
    StrictBool,
    StringConstraints,
    WithJsonSchema,
)

from iarnet.errors import InvalidInput
from iarnet.models.base import NAME_PATTERN, STRICT_NUMBER, AppName, ComponentName, PlainText, StrictBoolean, Value
from iarnet.models.credential import Destinations
from iarnet.models.domains import CertificateKind
from iarnet.models.source import UPLOAD_URL_PREFIX, GitSource
from iarnet.models.traffic import DomainName, PortOrFirst, RouteSpec
from iarnet.models.variables import VARIABLE_NAME_PATTERN
from iarnet.models.workflow_io import FailurePolicy
from iarnet.sources.url import parse_repository_url, validate_ref

MAX_ID = 2**31 - 1
_ORPHAN_VOLUMES = "Confirm that data may be left behind. Otherwise such a run fails with `ConfirmationRequired`."
_KEEP_CONTAINERS = "Confirm the removal of instances whose written files are too large to save."
SecretName = Annotated[
    str,
    StringConstraints(pattern=r"^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$", max_length=255),
    Field(examples=["shop/api-key"]),
]
OverrideKey = Annotated[
    str,
    StringConstraints(
        pattern=r"^\*\.(rollout\.[a-z_]{1,40}|high_availability)$|^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?"
        r"\.(env\.[A-Za-z_][A-Za-z0-9_.-]{0,255}|file\.[A-Za-z0-9][A-Za-z0-9_.-]{0,127}|"
        r"build\.[A-Za-z_][A-Za-z0-9_.-]{0,255}|"
        r"volumes\.[a-z0-9][a-z0-9_-]{0,62}|"
        r"schedules\.[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?\.[a-z]{1,40}|"
        r"needs\.[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?|((health|limits|ejection|placement|rollout)\.)?[a-z_]{1,40})$"
    ),
]
OverrideValue = Annotated[str, StringConstraints(pattern=r"^[^\x00]*$", max_length=65_536)]
OverrideMap = Annotated[
    dict[OverrideKey, OverrideValue], Field(max_length=1000, examples=[{"web.env.GREETING": "hello"}])
]
SecretMap = Annotated[
    dict[OverrideKey, SecretName], Field(max_length=1000, examples=[{"web.env.API_KEY": "shop/api-key"}])
]
VariableName = Annotated[str, StringConstraints(pattern=f"^{VARIABLE_NAME_PATTERN}$"), Field(examples=["LOG_LEVEL"])]
VariableMap = Annotated[dict[VariableName, OverrideValue], Field(max_length=1000, examples=[{"LOG_LEVEL": "debug"}])]
SecretVariableMap = Annotated[
    dict[VariableName, OverrideValue],
    Field(max_length=1000, examples=[{"DB_PASSWORD": "correct-horse"}], repr=False),
]
EndpointWeight = Annotated[int, Field(ge=1, le=10_000, examples=[100]), STRICT_NUMBER]


def _normalize_domain(text: object) -> object:
    """Normalize a domain name: lowercase, IDNA-encoded (RFC 5891), with labels of at most 63 bytes."""
    if not isinstance(text, str):
        return text
    try:
        found = text.strip().removesuffix(".").encode("idna").decode().lower()
    except UnicodeError as error:
        raise ValueError("must be a domain name such as shop.example.org") from error
    parts = found.removeprefix("*.").split(".")
    if not all(re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", part) for part in parts) or parts[-1].isdigit():
        raise ValueError("must be a domain name such as shop.example.org")
    return found


# The JSON schema has no pattern, because uppercase and non-ASCII letters are accepted too.
NormalizedDomainName = Annotated[
    DomainName, BeforeValidator(_normalize_domain), WithJsonSchema({"type": "string", "maxLength": 1000})
]
PemText = Annotated[str, StringConstraints(max_length=100_000)]


def _normalize_address(address: IPv4Address | IPv6Address) -> IPv4Address | IPv6Address:
    """Unwrap IPv4-mapped IPv6 addresses, and reject zone IDs, which are meaningful only on one host."""
    if isinstance(address, IPv6Address) and address.scope_id:
        raise ValueError("must be an address without a zone ID")
    return (isinstance(address, IPv6Address) and address.ipv4_mapped) or address


EndpointAddress = Annotated[
    IPvAnyAddress,
    AfterValidator(_normalize_address),
    WithJsonSchema({"type": "string", "anyOf": [{"format": "ipv4"}, {"format": "ipv6"}]}),
]


class CreateAppBody(Value):
    """Application to create. `name` defaults to the repository name; `credential` names a stored secret."""

    url: str = Field(min_length=1, max_length=2048, examples=["https://github.com/user/shop.git"])
    name: AppName | None = Field(default=None, examples=["shop"])
    title: PlainText = ""
    description: PlainText = ""
    ref: str = Field(default="", max_length=255, examples=["main"])
    credential: SecretName | None = Field(default=None, examples=["credentials/github"])
    subdir: PlainText = ""
    replace: StrictBoolean = Field(
        default=False, description="If an uploaded application has this name, give it this source."
    )


class AppPatch(Value):
    """An application's new title and description. Null keeps the current text."""

    title: PlainText | None = Field(default=None, examples=["Web Shop"])
    description: PlainText | None = Field(default=None, examples=["Storefront and order processing"])


class ImportBody(Value):
    """Replacements for an application's ref and credential. The repository URL can't change."""

    ref: str | None = Field(default=None, max_length=255)
    credential: SecretName | None = None
    fetch_only: StrictBoolean = Field(default=False, description="Use them for this import only.")


class VariablesBody(Value):
    """Application variables. The values in `secret_env` are stored encrypted and never returned."""

    env: VariableMap = {}
    secret_env: SecretVariableMap = {}
    compose_files: tuple[PlainText, ...] = Field(
        default=(),
        max_length=20,
        description="Compose files to merge, in order, relative to the application's directory. Sets `COMPOSE_FILE`.",
    )


class VariableChanges(Value):
    """Variables to set and remove. The values in `secret_env` are stored encrypted and never returned."""

    env: VariableMap = {}
    secret_env: SecretVariableMap = {}
    unset: tuple[VariableName, ...] = Field(default=(), max_length=1000)


class EnvPatch(VariableChanges):
    """Variables to set and remove, for `component` or else for the application.

    `components` has the changes to further components. All changes are applied in one deployment.
    """

    component: ComponentName | None = None
    components: dict[ComponentName, VariableChanges] = Field(
        default={}, max_length=1000, examples=[{"web": {"env": {"WORKERS": "4"}}}]
    )


class ChangeBody(VariablesBody):
    """Deployment request. `settings`, `secrets` and the variables are merged into the application's overrides."""

    components: tuple[ComponentName, ...] = Field(default=(), max_length=1000)
    settings: OverrideMap = {}
    secrets: SecretMap = {}
    on_failure: FailurePolicy = "auto"
    fetch: StrictBoolean = Field(default=True, description="Fetch the latest commit first.")
    commit: Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{40}([0-9a-f]{24})?$")] | None = Field(
        default=None,
        description="Imported or saved commit to deploy if `fetch` is false. Defaults to the running commit or, if "
        "there is none, to the latest import.",
    )
    orphan_volumes: StrictBoolean = Field(default=False, description=_ORPHAN_VOLUMES)
    keep_containers: StrictBoolean = Field(default=False, description=_KEEP_CONTAINERS)
    force: StrictBoolean = Field(
        default=False,
        description="Replace components that wait for an unreachable provider. Their volumes start empty, and a "
        "singleton may run twice.",
    )
    skip_rollout: StrictBoolean = Field(
        default=False, description="Replace all components at once, whatever their rollout strategy."
    )
    strict: StrictBoolean = Field(
        default=False, description="Smoke test all components, and fail if the application has a problem."
    )
    pull: StrictBoolean = Field(
        default=False, description="Resolve the tags of images again, and rebuild on the latest base images."
    )
    no_cache: StrictBoolean = Field(default=False, description="Rebuild the images without the build cache.")
    force_recreate: StrictBoolean = Field(default=False, description="Replace instances even if they are unchanged.")


class RetryBody(VariablesBody):
    """Changes to the request that is retried. `settings`, `secrets` and the variables are merged into it."""

    settings: OverrideMap = {}
    secrets: SecretMap = {}
    component_secret_env: dict[ComponentName, dict[VariableName, OverrideValue]] = Field(
        default={}, max_length=1000, repr=False, description="Like `secret_env`, but for single components."
    )
    on_failure: FailurePolicy = Field(
        default="auto", description="`auto` reuses the policy of the retried deployment."
    )
    fetch: StrictBoolean | None = Field(
        default=None,
        description="Fetch the latest commit first. Defaults to true, unless overrides are specified or the "
        "deployment was a promotion or of a saved edit.",
    )
    orphan_volumes: StrictBoolean = Field(default=False, description=_ORPHAN_VOLUMES)
    keep_containers: StrictBoolean = Field(default=False, description=_KEEP_CONTAINERS)


class RollbackBody(Value):
    """Rollback request.

    `revision` defaults to the last successful revision before the current one, or before a failed deployment that is
    held. Jobs that have completed for that revision, such as migrations, run again only with `run_jobs`.
    """

    revision: Annotated[int, Field(ge=1, le=MAX_ID, examples=[3]), STRICT_NUMBER] | None = None
    run_jobs: StrictBool = False
    on_failure: FailurePolicy = "auto"


class ScaleBody(Value):
    """Replica counts by component."""

    replicas: dict[ComponentName, Annotated[int, Field(ge=0, le=100), STRICT_NUMBER]] = Field(
        min_length=1, examples=[{"web": 3}]
    )


class RestartBody(Value):
    """Component to restart; null restarts all."""

    component: ComponentName | None = None


class ExecBody(Value):
    """Command as an argument vector. For shell syntax, use `["sh", "-c", "…"]`."""

    command: tuple[OverrideValue, ...] = Field(
        min_length=1, max_length=1000, examples=[["python", "manage.py", "createsuperuser", "--noinput"]]
    )
    instance: PlainText | None = Field(
        default=None, description="Name of the instance. Defaults to the component's first running instance."
    )


class InteractiveExecBody(ExecBody):
    """First message of an exec WebSocket. `reads` attaches stdin; `terminal` allocates a TTY."""

    reads: StrictBoolean = False
    terminal: StrictBoolean = False


class ReconcileBody(Value):
    """Reconciliation request.

    An empty `provider_id` selects all providers. `remove_volumes` also removes the volumes of deleted applications.
    """

    provider_id: PlainText = Field(default="", examples=["rack-2"])
    remove_volumes: StrictBoolean = False


class OverridesPatch(Value):
    """Overrides to merge; null removes a key. They take effect with the next deployment."""

    values: Annotated[dict[OverrideKey, OverrideValue | None], Field(max_length=1000)] = {}
    secrets: Annotated[dict[OverrideKey, SecretName | None], Field(max_length=1000)] = {}


class SecretBody(Value):
    """Value of a secret. `urls` are the destinations of a Git credential, and by default remain as they are."""

    value: str = Field(min_length=1, max_length=262_144, examples=["correct-horse"])
    urls: Destinations = ()


class ReplayBody(Value):
    """Run to replay. `run_id` defaults to the latest run."""

    workflow_id: str = Field(pattern=r"^[A-Za-z0-9._-]{1,255}$", examples=["change.shop"])
    run_id: str | None = Field(default=None, pattern=r"^[A-Za-z0-9-]{1,64}$")


class RouteBody(RouteSpec):
    """A route: requests to `component` that match all of `hosts`, `path`, `headers` and `cookies` go to `to`.

    `path` is a prefix of whole segments; the other conditions match exactly. `port` 0 selects the component's first
    HTTP port. A backend can be limited to one `revision`, and receives traffic in proportion to its `weight`.
    `mirror` receives a copy of each request.
    """

    app: AppName = Field(examples=["shop"])


class CreateRouteBody(RouteBody):
    """Route to add. `id` defaults to a name derived from the application, component and path."""

    id: str | None = Field(default=None, pattern=r"^[a-z0-9][a-z0-9-]{0,62}$", examples=["orders-canary"])


class CreateEndpointBody(Value):
    """External server that listens on the same ports as `component`."""

    app: AppName = Field(examples=["shop"])
    component: ComponentName = Field(examples=["api"])
    address: EndpointAddress = Field(examples=["192.0.2.7"])
    weight: EndpointWeight = 100


class EndpointBody(Value):
    """Load-balancing weight of an endpoint, relative to the other endpoints of its component."""

    weight: EndpointWeight


class DomainBody(Value):
    """A domain's target and TLS configuration.

    `certificate` is `internal` (issued by the internal CA), `acme`, `uploaded` (pass `chain` and `key` as PEM;
    neither is returned) or `none` (HTTP only). `port` 0 selects the component's first HTTP port. `allow_http` serves
    plain HTTP instead of redirecting it to HTTPS. `redirect_to` redirects all requests to another domain.
    """

    app: AppName = Field(examples=["shop"])
    component: ComponentName = Field(examples=["web"])
    port: PortOrFirst = 0
    certificate: CertificateKind = "internal"
    chain: PemText | None = None
    key: PemText | None = Field(default=None, repr=False)
    allow_http: StrictBoolean = False
    redirect_to: NormalizedDomainName | None = None


class CreateDomainBody(DomainBody):
    """Domain to add. `*.example.org` matches every direct subdomain that is not a domain of its own."""

    host: NormalizedDomainName = Field(examples=["shop.localhost"])


def build_git_source(url: str, ref: str, credential: str | None = None, subdir: str = "") -> GitSource:
    """Validate a repository reference before it is stored; above all, reject URLs that contain a password.

    Whether `file` and `http` URLs are allowed is decided by the import. Raises `InvalidUrl` or `InvalidInput`.
    """
    if not url.startswith(UPLOAD_URL_PREFIX):
        parse_repository_url(url, allow_file=True, allow_http=True)
    elif credential or not re.fullmatch(r"[A-Za-z0-9_.:/-]+", url):
        hint = "Use a name such as upload:shop, with the commit of an upload as the ref."
        raise InvalidInput("An upload takes a plain name and no credential.", where="url", hint=hint)
    return GitSource(url=url, ref=validate_ref(ref), credential=credential, subdir=_normalize_subdir(subdir))


def derive_name(title: str, url: str) -> str:
    """Derive a name from a title (`My Web App` -> `my-web-app`), falling back to the repository name.

    Raises `InvalidInput` if neither contains a usable character.
    """
    last = re.split(r"[/:]", url.rstrip("/"))[-1].removesuffix(".git")
    found = next((s for s in map(_slugify, (title, last)) if s), "")
    if not found:
        raise InvalidInput(
            "A name can't be derived from the title or URL.",
            where="name",
            hint="Use the letters a-z, digits and dashes.",
        )
    return found


def _slugify(text: str) -> str:
    return re.sub(r"[^a-z0-9]+", "-", text.lower()).strip("-")[:40].strip("-")


def _convert_title(text: str) -> str:
    if name := text if re.fullmatch(NAME_PATTERN, text) else _slugify(text):
        return name
    raise ValueError("must contain a letter from a to z, or a digit")


NameOrTitle = Annotated[
    PlainText,
    AfterValidator(_convert_title),
    Field(description="A name, or a title from which it is derived: `GPU Lab` becomes `gpu-lab`.", examples=["lab"]),
]


def _normalize_subdir(path: str) -> str:
    parts = [p for p in path.split("/") if p not in ("", ".")]
    if path.startswith("/") or ".." in parts:
        raise InvalidInput("The directory is outside the repository.", where="subdir", hint="Use a relative path.")
    return "/".join(parts)
