"""Required environment variables that can be set without user input.

These are signing and encryption keys, flags that enable migrations, and allowed-host lists. The last are set to `*`
because the operator chooses the domains.
"""

import re
from collections import Counter
from collections.abc import Collection
from posixpath import dirname, join

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.declarations.interpolation import read_env_file
from iarnet.analysis.java_connection_env import find_java_signing_keys
from iarnet.analysis.javascript_env_usage import find_allowed_hosts_env, find_signing_key_env
from iarnet.models.analysis import COMMITTED_KEY_WARNING, KEY_REPLACED_WARNING, AnalysisWarning
from iarnet.models.component import EnvVar
from iarnet.models.container import ContainerFile
from iarnet.models.variables import is_placeholder_value
from iarnet.planning.key_continuity import describe_key_replacement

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


_FOREIGN_KEY = re.compile(r"(?:^|_)(?:CLIENT|WEBHOOK|SUPABASE|STRIPE|CLERK|AWS|ZOOM|PAYU|PHONEPE)_")
"""Words in the names of keys that an outside service issues."""
_FOREIGN_PAIRS = {
    "APP_SECRET": {"APP_ID"},
    "APP_KEY": {"APP_ID"},
    "SECRET_KEY": {"ACCESS_KEY", "PUBLISHABLE_KEY"},
    "ACCESS_TOKEN_SECRET": {"CONSUMER_KEY"},
}
"""Keys that an outside service issues if the component also has one of these identifiers."""

SAMPLE_KEY = "<generated>"
"""Stands for the value of a key in a sample file."""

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
    return _GENERATABLE_KEY.fullmatch(_SECTION_PREFIX.sub("", name)) is not None and not _FOREIGN_KEY.search(name)


def build_generated_key(name: str, languages: Collection[str | None]) -> EnvVar:
    """Return the variable for a generated key that components in these languages share.

    Phoenix needs a key of twice the length, and Java libraries need 512 bits, possibly after Base64 decoding.
    """
    is_long = {"java", "kotlin"} & {*languages} and not _NON_SIGNING_KEY.search(name)
    times = 3 if is_long else 1 + name.endswith("_BASE")
    return EnvVar(name=name, value="{secret}" * times, secret=f"keys/{to_component_name(name)}")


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
    value. Planning keeps a key that is already in use.
    """
    properties = _read_java_keys(files, app)
    assignments = {(v.value, v.name) for draft in app.drafts for v in draft.env.values() if "PASS" not in v.name}
    value_counts = Counter(value for value, _ in assignments)
    committed: dict[tuple[str, str], list[ComponentDraft]] = {}
    for draft in app.drafts:
        signing = find_signing_key_env(files, draft) | properties
        host_lists = {*_ALLOWED_HOSTS_ENV, *find_allowed_hosts_env(files, draft)}
        if _AUTHJS_PACKAGES & draft.dependencies:
            draft.set_fallback_env(_TRUST_HOST_ENV, "true")
        for name in _implicit_keys(draft):
            draft.set_default_env(name, "{secret}", f"keys/{to_component_name(name)}")
        names = {*draft.env_reads, *draft.env}
        for name in sorted(names):
            is_foreign = not names.isdisjoint(_FOREIGN_PAIRS.get(name, ()))
            if draft.env_value(name) == SAMPLE_KEY:
                _remove_value(draft, name, "")
            if draft.has_env(f"{name}_FILE"):
                continue  # Images refuse to start if both NAME and NAME_FILE are set.
            if name in _MIGRATION_FLAGS or name in host_lists:
                draft.set_fallback_env(name, "true" if name in _MIGRATION_FLAGS else "*")
            elif name in signing or (is_generatable_secret_key(name) and not is_foreign):
                value = draft.env_value(name) or ""
                is_own = not value or (value_counts[value] == 1 and value not in files.variables.values())
                is_declared = name in draft.env and not draft.env[name].secret
                if is_declared and is_own and _is_replaceable(files, draft, name, value):
                    _replace_value(app, draft, name, value)
                elif value and not any(each and each in value for each in files.variables.values()):
                    committed.setdefault((name, value), []).append(draft)
                _generate_key(app, draft, name)
    for (name, _), drafts in committed.items():
        if origin := next(filter(None, (draft.evidence_of(f"env.{name}") for draft in drafts)), None):
            users = [draft.name for draft in drafts]
            message = f"{', '.join(users)}: {name} is in the repository, so it is not secret. "
            message += describe_key_replacement(name, users)
            drafts[0].warn(COMMITTED_KEY_WARNING, message, origin.file, origin.line)


def _read_java_keys(files: RepoFiles, app: AppDraft) -> set[str]:
    """Record literal keys in Java configuration files as defaults of the variables that override them."""
    found = [(draft, name, source) for draft in app.drafts for name, source in find_java_signing_keys(files, draft)]
    counts = Counter(value for value, _ in {(source.value, name) for _, name, source in found})
    for draft, name, source in found:
        if counts[source.value] == 1:
            draft.env_reads.setdefault(name, EnvVar(name=name))
            draft.add_evidence(source, "java")
        else:  # Components share it under different names, which would get different keys.
            message = f"{draft.name}: a signing key is in the repository. Use `${{JWT_SECRET}}` in each component."
            draft.warn(COMMITTED_KEY_WARNING, message, source.file, source.line)
    return {name for _, name, source in found if counts[source.value] == 1}


def _is_replaceable(files: RepoFiles, draft: ComponentDraft, name: str, value: str) -> bool:
    """Return whether a declared key is a placeholder, or what a Compose file uses for lack of a variable."""
    if is_placeholder_value(value) or _GUESSABLE_KEY.fullmatch(value):
        return True
    origin = draft.evidence_of(f"env.{name}")
    if not origin or origin.detector != "compose" or name in files.variables:
        return False
    text, reference = files.text(origin.file) or "", rf"\$\{{?{re.escape(name)}\b"
    # Any other use of the variable would not get the generated key.
    own = re.findall(rf"\b{re.escape(name)}[:=] ?[\"']?{reference}(?:[^}}\n]{{0,500}}\}})?[\"']?[ \t]*$", text, re.M)
    line = "".join(text.splitlines()[(origin.line or 1) - 1 :][:1])
    is_interpolated = re.search(reference, line) and len(own) == len(re.findall(reference, text))
    is_committed = (read_env_file(files, join(dirname(origin.file), ".env")) or {}).get(name)
    return bool(is_interpolated and not is_committed and not (value and _NON_SIGNING_KEY.search(name)))


def _remove_value(draft: ComponentDraft, name: str, value: str) -> None:
    """Unset a variable, and record its value for an application that already uses it."""
    draft.env[name] = EnvVar(name=name)
    origin = draft.evidence_of(f"env.{name}")
    source = FieldEvidence(f"replaced.{name}", value, origin.file if origin else ".", origin.line if origin else None)
    draft.add_evidence(source, "generated_secrets")


def _replace_value(app: AppDraft, draft: ComponentDraft, name: str, value: str) -> None:
    _remove_value(draft, name, value)
    missing = tuple(each for each in app.compose_variables.missing if each.name != name)
    if missing != app.compose_variables.missing:
        draft.env[name] = EnvVar(name=name, required=True)
    app.compose_variables = app.compose_variables.model_copy(update={"missing": missing})
    app.warnings[:] = [each for each in app.warnings if not each.message.startswith(f"${{{name}}} ")]
    message = f"{draft.name}: {name} has no secret value, so a generated key is used instead."
    draft.warnings.append(AnalysisWarning(code=KEY_REPLACED_WARNING, message=message, severity="info"))


def _generate_key(app: AppDraft, draft: ComponentDraft, name: str) -> None:
    """Generate a key unless the variable is set. It stays `required` if the component cannot have run without it."""
    if not draft.has_env(name):
        languages = [each.facts.get("language") for each in app.drafts if name in each.env_reads or name in each.env]
        is_required = any(name in each and each[name].required for each in (draft.env, draft.env_reads))
        is_required = is_required and not getattr(draft.evidence_of(f"replaced.{name}"), "value", "")
        draft.env[name] = build_generated_key(name, languages).model_copy(update={"required": is_required})


def _implicit_keys(draft: ComponentDraft) -> list[str]:
    known = draft.profile.dependencies if draft.profile and draft.kind in SERVER_KINDS else frozenset()
    return [name for library, names in _IMPLICIT_KEYS.items() if library in known for name in names]
