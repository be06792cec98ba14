"""Required environment variables that can be set without user input.

These are signing and encryption keys, flags that enable migrations, and allowed-host lists. The last are set to `*`
because the operator chooses the domains.
"""

import re
from collections import Counter

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.javascript_env_usage import find_allowed_hosts_env, find_signing_key_env
from iarnet.models.container import ContainerFile
from iarnet.models.variables import is_placeholder_value

_GENERATABLE_KEY = re.compile(
    r"(?:(?:DJANGO|FLASK|APP|APPLICATION)_)?SECRET(?:_KEY(?:_BASE)?|_PASSWORD)?"
    r"|(?:(?:APP|SESSION|COOKIE|JWT|ADMIN|AUTH|CORE|PAYLOAD|NEXTAUTH|BETTER_AUTH|ACCESS|REFRESH|TOKEN)_){1,4}SECRET(?:_KEY)?"
    r"|(?:\w+_)?JWT_(?:\w+_)?SECRET(?!\w*_(?:EXP|ALG|FILE|TTL|LIFE|PATH|ID|NAME|ARN))(?:_\w+)?"
    r"|(?:ACCESS|REFRESH)_SECRET_KEY|SECRET_(?:OR|JWT)_KEY|JWT_KEY|SESSION_KEY|APP_KEYS?|(?:\w+_)?SALT"
    r"|(?:\w+_)?(?:COOKIE|SESSION)_SECRET|(?:\w+_)?ENCRYPTION_(?:KEY|SECRET)"
    r"|(?:\w+_)?(?:INTERNAL|SYSTEM)(?:_API|_AUTH)?_(?:TOKEN|SECRET|KEY)"
)
"""Names of keys that can be generated. Keys issued by a third party, such as `STRIPE_SECRET_KEY`, are excluded."""
_SECTION_PREFIX = re.compile(r"(?:[A-Z0-9]{1,40}_)?(?:APP|AUTH|JWT|SECURITY|SERVER|SESSION)__")
"""A configuration section prefix, as in `SECURITY__JWT_SECRET`."""


_MIGRATION_FLAGS = ("RUN_MIGRATIONS", "AUTO_MIGRATE", "DB_AUTO_MIGRATE")
_ALLOWED_HOSTS_ENV = ("ALLOWED_HOSTS", "DJANGO_ALLOWED_HOSTS", "APP_ALLOWED_HOSTS")
"""Lists of the application's own hosts. Other allowlists may restrict the targets of a built-in proxy."""
_TRUST_HOST_ENV = "AUTH_TRUST_HOST"
_AUTHJS_PACKAGES = frozenset({"next-auth", "@auth/core", "@auth/express", "@auth/sveltekit", "@auth/solid-start"})
"""Auth.js takes its URL from a variable, or from the request if it may trust the host
(https://authjs.dev/getting-started/deployment#auth_trust_host).
"""
_IMPLICIT_KEYS = {
    **dict.fromkeys(_AUTHJS_PACKAGES, ("AUTH_SECRET",)),
    "next-auth": ("AUTH_SECRET", "NEXTAUTH_SECRET"),
    "better-auth": ("BETTER_AUTH_SECRET",),
    "nuxt-auth-utils": ("NUXT_SESSION_PASSWORD",),
}
"""Keys that libraries read implicitly, so they never appear in the repository's code."""


_NON_SIGNING_KEY = re.compile(r"ENCRYPT|SALT|PASS")
"""Keys that do not sign tokens. A cipher needs a key of a specific length."""


def is_generatable_secret_key(name: str) -> bool:
    """Return whether an environment variable holds a signing or encryption key that can be generated."""
    return _GENERATABLE_KEY.fullmatch(_SECTION_PREFIX.sub("", name)) is not None


_GUESSABLE_KEY = re.compile(r"(?i)(?:(?:my|super|top|very)[-_ ]?){0,3}secret(?:[-_ ]?(?:value|key|string|\d{1,4}))?")
"""Trivially guessable keys."""


def fill_secret_file(file: ContainerFile) -> ContainerFile:
    """Supply content for a secret file that has none.

    A secret used only within the application is generated and shared by all components. A mail server password is
    left empty, as for a server without authentication. Any other file is returned unchanged.
    """
    words = set(re.split(r"[-_.]", file.name.lower()))
    if is_generatable_secret_key(file.name.upper().replace("-", "_")) or (
        _PASSWORDS & words and not _EXTERNAL_SYSTEMS & words
    ):
        return file.model_copy(update={"secret": f"keys/{to_component_name(file.name)}"})
    return file.model_copy(update={"value": ""}) if _PASSWORDS & words and _MAIL & words else file


_MAIL = {"smtp", "mail", "email", "mailer"}
_PASSWORDS = {"password", "passwd", "pass", "pw", "pwd", "salt"}
_EXTERNAL_SYSTEMS = _MAIL | {"api", "ldap", "s3", "aws", "oauth", "oidc", "registry", "imap", "proxy", "vpn"}
"""Words that mark a password shared with an external system."""


def generate_secret_keys(files: RepoFiles, app: AppDraft) -> None:
    """Assign a generated secret to each key that is read but not set, and set migration and host variables.

    Secrets are generated on the first deployment and shared by all components. A default in the code is replaced,
    because it is public. So is a placeholder value, unless another variable (other than a password) has the same
    value. Phoenix needs a key of twice the length, and Java libraries need 512 bits, possibly after Base64 decoding.
    """
    assignments = {
        (variable.value, variable.name)
        for draft in app.drafts
        for variable in draft.env.values()
        if "PASS" not in variable.name
    }
    value_counts = Counter(value for value, _ in assignments)
    java = [draft for draft in app.drafts if draft.facts.get("language") in ("java", "kotlin")]
    long_keys = {
        name for draft in java for name in {*draft.env_reads, *draft.env} if not _NON_SIGNING_KEY.search(name)
    }
    for draft in app.drafts:
        signing, host_lists = (
            find_signing_key_env(files, draft),
            {*_ALLOWED_HOSTS_ENV, *find_allowed_hosts_env(files, draft)},
        )
        if _AUTHJS_PACKAGES & draft.dependencies:
            draft.set_fallback_env(_TRUST_HOST_ENV, "true")
        for name in _implicit_keys(draft):
            draft.set_default_env(name, "{secret}", f"keys/{to_component_name(name)}")
        for name in {*draft.env_reads, *draft.env}:
            if draft.has_env(f"{name}_FILE"):
                continue  # Images refuse to start if both NAME and NAME_FILE are set.
            value, key = draft.env_value(name), is_generatable_secret_key(name) or name in signing
            is_weak = value is not None and (
                is_placeholder_value(value) or _GUESSABLE_KEY.fullmatch(value) is not None
            )
            if key and is_weak and value_counts[value] == 1 and value not in files.variables.values():
                draft.env.pop(name)
                draft.warn(
                    "placeholder-replaced",
                    f"{draft.name}: {name} has a placeholder value, so a generated secret is used instead. "
                    f"To choose the value, pass --secret {draft.name}.env.{name}=NAME.",
                )
            elif key and value and not any(each and each in value for each in files.variables.values()):
                _warn_about_committed_key(draft, name)
            if key:
                times = 3 if name in long_keys else 1 + name.endswith("_BASE")
                draft.set_default_env(name, "{secret}" * times, f"keys/{to_component_name(name)}")
            elif name in _MIGRATION_FLAGS:
                draft.set_fallback_env(name, "true")
            elif name in host_lists:
                draft.set_fallback_env(name, "*")


def _warn_about_committed_key(draft: ComponentDraft, name: str) -> None:
    if origin := draft.evidence_of(f"env.{name}"):
        message = (
            f"{draft.name}: {name} is in the repository, so it is not secret. Store another value with "
            f"`iarnet env secrets set NAME`, and pass --secret {draft.name}.env.{name}=NAME. "
            "Whatever the old key has signed or encrypted becomes invalid."
        )
        draft.warn("committed-key", message, origin.file, origin.line)


def _implicit_keys(draft: ComponentDraft) -> list[str]:
    known = draft.profile.dependencies if draft.profile and draft.kind in SERVER_KINDS else frozenset()
    return [name for library, names in _IMPLICIT_KEYS.items() if library in known for name in names]
