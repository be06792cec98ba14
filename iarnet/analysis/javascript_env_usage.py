"""The purpose of environment variables in JavaScript code, inferred from the calls that they are passed to."""

import re
from collections.abc import Iterator

from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import find_regex_matches, list_source_files

_SOURCE_SUFFIXES = (".js", ".mjs", ".cjs", ".ts", ".mts", ".prisma", "bin/www")
_ENV_READ = r"\s{0,40}(?:process\.env\.|Deno\.env\.get\([\"'])([A-Za-z_]\w{0,80})"
_SIGN_CALL = re.compile(rf"\b(?:sign|verify)\([^;]{{0,200}}?,{_ENV_READ}|\bsecretOrKey\s{{0,9}}:{_ENV_READ}")
_ANY_HOST = re.compile(r"process\.env\.(\w{0,60}ALLOWED_HOSTS)\s{0,9}={2,3}\s{0,9}[\"']\*[\"']")
_JWT_PACKAGES = frozenset({"jsonwebtoken", "passport-jwt", "@nestjs/jwt"})
_PRISMA_URL = r"[uU]rl\s{0,20}=\s{0,9}env\(\"(\w{1,80})\""
"""A URL in a Prisma schema, which may have a second one for migrations."""
_CONNECT_CALLS = {
    "mongo": re.compile(
        rf"\b(?:mongoose\s{{0,20}}\.(?:connect|createConnection)|new MongoClient|client\.connect)\({_ENV_READ}"
    ),
    "postgres": re.compile(rf"\bconnectionString\s{{0,9}}:{_ENV_READ}|{_PRISMA_URL}"),
    "mysql": re.compile(_PRISMA_URL),
    "redis": re.compile(rf"\b(?:new (?:IO)?Redis\(|createClient\(\{{\s{{0,9}}url:){_ENV_READ}"),
}


def find_signing_key_env(files: RepoFiles, draft: ComponentDraft) -> frozenset[str]:
    """Return the environment variables that are used to sign tokens."""
    return _env_passed_directly(files, draft, _SIGN_CALL) if _JWT_PACKAGES & draft.dependencies else frozenset()


def find_allowed_hosts_env(files: RepoFiles, draft: ComponentDraft) -> frozenset[str]:
    """Return the environment variables that list allowed hosts and accept `*`."""
    return _env_passed_directly(files, draft, _ANY_HOST)


def find_connection_url_env(files: RepoFiles, draft: ComponentDraft, service: str) -> frozenset[str]:
    """Return the environment variables that hold the full connection URL of the service with this key."""
    expression = _CONNECT_CALLS.get(service)
    direct = _env_passed_directly(files, draft, expression) if expression else frozenset()
    return direct | _env_passed_indirectly(files, draft, _MONGO_ARGUMENT) if service == "mongo" else direct


def find_mongo_base_url_env(files: RepoFiles, draft: ComponentDraft) -> frozenset[str]:
    """Return the MongoDB URL variables to which the code appends the database name itself."""
    direct = _env_passed_directly(files, draft, _ENV_WITH_PATH) & find_connection_url_env(files, draft, "mongo")
    return direct | _env_passed_indirectly(files, draft, _MONGO_ARGUMENT_WITH_PATH)


_MONGO_CALL = r"\b(?:mongoose\s{0,20}\.(?:connect|createConnection)|new MongoClient|MongoClient\.connect)\("
_IDENTIFIER = r"((?:[A-Za-z_]\w{0,60}\.){0,4}[A-Za-z_]\w{0,60})"
_MONGO_ARGUMENT = re.compile(rf"{_MONGO_CALL}\s{{0,40}}(?:`\$\{{)?{_IDENTIFIER}")
_MONGO_ARGUMENT_WITH_PATH = re.compile(
    rf"{_MONGO_CALL}\s{{0,40}}(?:`\$\{{{_IDENTIFIER}\}}/[\w$]|{_IDENTIFIER}\s{{0,9}}\+\s{{0,9}}[\"'`]/)"
)

_ENV_WITH_PATH = re.compile(r"\$\{process\.env\.(\w{1,80})\}/[\w$]")


def _env_passed_indirectly(files: RepoFiles, draft: ComponentDraft, expression: re.Pattern[str]) -> frozenset[str]:
    """Follow one level of indirection from a call's argument to an environment variable.

    For example, `uri` leads to `const uri = process.env.ATLAS_URI || ""`, and `config.db` to `db: process.env.DB` in
    another file.
    """
    arguments = {
        name
        for text in _source_texts(files, draft, "mongoose", "MongoClient")
        for found in find_regex_matches(expression, text)
        for name in found.groups()
    }
    names = {name.rpartition(".")[2] for name in arguments if name}
    if not names:
        return frozenset()
    alternatives = "|".join(sorted(names))
    assignment = re.compile(rf"\b(?:{alternatives})[\"']?\s{{0,9}}[:=][^;,/\n]{{0,80}}?\bprocess\.env\.(\w{{1,80}})")
    texts = _source_texts(files, draft, "process.env.")
    found = {match[1] for text in texts for match in find_regex_matches(assignment, text)}
    return frozenset(names | found) & draft.env_reads.keys()


def _env_passed_directly(files: RepoFiles, draft: ComponentDraft, expression: re.Pattern[str]) -> frozenset[str]:
    texts = _source_texts(files, draft, ".env.", 'env("')
    found = (match.groups() for text in texts for match in find_regex_matches(expression, text))
    return frozenset(name for groups in found for name in groups if name) & draft.env_reads.keys()


def _source_texts(files: RepoFiles, draft: ComponentDraft, *literals: str) -> Iterator[str]:
    """Yield the source files that contain one of `literals`, which is much faster to test than a regex."""
    if draft.root is not None and draft.facts.get("language") in ("javascript", "typescript"):
        for path in list_source_files(files, draft.root, _SOURCE_SUFFIXES, ("package.json",)):
            text = (files.text(path) or "")[:200_000]
            if any(literal in text for literal in literals):
                yield text
