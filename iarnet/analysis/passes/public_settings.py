"""Settings that are unsafe in a published application: keys that the code fixes, and debug mode."""

import re
from posixpath import dirname

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS
from iarnet.analysis.directory_roles import is_auxiliary_dir
from iarnet.analysis.env_examples import read_env_example
from iarnet.models.analysis import COMMITTED_KEY_WARNING
from iarnet.models.component import EnvVar

_LITERAL = r"(?:\[\]byte\(|b)?[\"'][^\"'\n]{1,200}[\"']\)?[ \t]{0,9}(?:[,;)}]|$)"
_KEY_NAME = r"(?i:jwt_?(?:secret|key)(?:_?key)?|(?:session|cookie|token)_?secret|secret_?key|signing_?key)"
_FIXED_KEY = (
    rf"(?:(?:^(?:export )?(?:const |var |let )?|\bapp\.|\bString ){_KEY_NAME}|\bconfig\[[\"']{_KEY_NAME}[\"']\]"
    rf"|^[ \t]{{1,8}}(?:JWT_)?SECRET_KEY) ?= ?|(?:\bsession\(\{{ ?|^[ \t]{{1,20}})secret: ?"
    rf"|\bjwt\.sign\((?:\{{[^}}]{{0,200}}\}}|\w{{1,40}}), ?|\bNewCookieStore\(|\bSignedString\("
)
_SIGNING_CODE = re.compile(r"(?i)jwt|session|flask")
_SUFFIXES = (".py", ".js", ".mjs", ".cjs", ".ts", ".go", ".java")
_OFF = {"True": "False", "true": "false", "TRUE": "FALSE", "1": "0", "on": "off", "yes": "no"}
_NEEDS_DEBUG = re.compile(r"ALLOWED_HOSTS = \[\]|SSL_REDIRECT|COOKIE_SECURE|DEBUG:\s{1,80}DATABASE")
"""Settings with which Django, without debug mode, refuses plain HTTP or uses another database."""


def review_public_settings(files: RepoFiles, app: AppDraft) -> None:
    """Warn about a signing key in the code, and turn debug mode off or warn about it."""
    for draft in app.drafts:
        if draft.profile and draft.kind in SERVER_KINDS and draft.facts.get("framework") != "django":
            _warn_about_fixed_key(files, draft)
        if draft.facts.get("framework") in ("django", "flask", "fastapi") and draft.kind in SERVER_KINDS:
            for name in ("DEBUG", "DJANGO_DEBUG", "FLASK_DEBUG", "APP_DEBUG"):
                _turn_debug_off(files, draft, name)


def _warn_about_fixed_key(files: RepoFiles, draft: ComponentDraft) -> None:
    literals = ("ecret", "SECRET", "jwt", "JWT", "igningKey", "SIGNING", "CookieStore", "SignedString")
    root = draft.root or "."
    has_key = any((each.secret or "").startswith("keys/") for each in draft.env.values())
    for match in files.grep(f"(?:{_FIXED_KEY}){_LITERAL}", root, _SUFFIXES, literals=literals):
        is_test = re.search(r"(?i)test|\.spec\.", match.local_path) or is_auxiliary_dir(dirname(match.local_path))
        # Next to a generated key, a literal in a Python class belongs to another configuration.
        is_unused = has_key and match.path.endswith(".py") and match.text[0].isspace()
        # A setting is only a default if a script passes the variable of that name to the program.
        name = match.text.partition("=")[0].strip()
        is_default = name in draft.env and any(files.grep(rf"\$\{{?{re.escape(name)}\b", root, (".sh",)))
        if not (is_test or is_unused or is_default) and _SIGNING_CODE.search(files.text(match.path) or ""):
            message = (
                f"{draft.name}: a signing key is in the repository, so whoever reads it can forge sessions. Read it "
                "from the variable SECRET_KEY, without a default, and IARNet generates a key. That ends all sessions."
            )
            return draft.warn(COMMITTED_KEY_WARNING, message, match.path, match.line)
    return None


def _turn_debug_off(files: RepoFiles, draft: ComponentDraft, name: str) -> None:
    """Turn debug mode off in a generated image, unless a declaration sets it or other settings depend on it."""
    sources = [each for each in draft.evidence if each.fact == f"{draft.name}.env.{name}"]
    if not sources or (name in draft.env and draft.env[name].secret):
        return
    is_example = any(each.detector == "env_examples" for each in sources)
    declared = "" if is_example else draft.declared_value(name)
    path, values = read_env_example(files, draft)
    committed = values.get(name) if path.endswith(".env") or is_example else None
    if (on := declared or committed or next((each.value for each in sources if each.value), "")) not in _OFF:
        return
    read = next((each for each in sources if each.file.endswith(".py")), sources[0])
    text = files.text(read.file) or ""
    # Without a conversion, every string except the empty one is true.
    is_raw = re.search(
        rf"= (?:bool\()?(?:os\.)?(?:environ\.get|getenv)\(.{name}.[^()\n]{{0,40}}\)+\s*(?:#|$)", text, re.M
    )
    off = "" if is_raw else _OFF[on]
    if draft.generated_dockerfile and not declared and not _NEEDS_DEBUG.search(text):
        draft.env[name] = EnvVar(name=name, value=off)
        return
    option = f"--set {draft.name}.env.{name}={off}" if off else f"--env {name}="
    message = (
        f"{draft.name}: debug mode is on, so error pages show code and settings to every visitor. To turn it off, "
        f"deploy with `{option}`. The application may then need a domain with HTTPS, or a server for static files."
    )
    draft.warn("debug-mode", message, read.file, read.line)
