"""Detection of metadata files: Heroku's `app.json`, Vercel's `vercel.json` and `devcontainer.json`.

They describe an application without saying how to start it.
"""

import posixpath
import re
from collections.abc import Callable
from typing import Any

from iarnet.analysis import jsonc
from iarnet.analysis.backing_services import get_backing_service
from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.ecosystems.manifests import find_line_number
from iarnet.models.analysis import AnalysisWarning
from iarnet.models.component import EnvVar

_MAX_DEPTH = 3
_MAX_CHARS = 200_000
_ENV_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]{0,255}")
_ADDONS = {
    "heroku-postgresql": "postgres",
    "heroku-redis": "redis",
    "heroku-kafka": "kafka",
    "rediscloud": "redis",
    "cloudamqp": "rabbitmq",
    "jawsdb": "mysql",
    "cleardb": "mysql",
    "memcachier": "memcached",
    "bonsai": "elasticsearch",
}


class PlatformMetadataReader:
    """Reads environment variables, add-ons and port hints from platform metadata files."""

    name = "hints"
    describes_whole_app = False

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return the hints and add-on services of all metadata files, or None if there are none."""
        declaration = DeclarationResult()
        for path in files.find_by_name(_READERS, depth=_MAX_DEPTH):
            text = files.text(path) or ""
            try:
                document = jsonc.parse_jsonc(text) if 0 < len(text) <= _MAX_CHARS else {}
            except (ValueError, RecursionError) as error:
                message = f"Cannot read {path}: {str(error)[:200]}."
                declaration.warnings.append(AnalysisWarning(code="broken-manifest", message=message, file=path))
                continue
            if isinstance(document, dict):
                declaration.components += _READERS[posixpath.basename(path)](document, path, text)
        return declaration if declaration.components or declaration.warnings else None


def _app_json(document: dict[str, Any], path: str, text: str) -> list[DeclaredComponent]:
    """Read https://devcenter.heroku.com/articles/app-json-schema. Expo's `app.json` has none of these keys."""
    env = [_variable(name, entry) for name, entry in _mapping(document, "env").items() if _ENV_NAME.fullmatch(name)]
    found = [_env_hint(path, text, env)] if env else []
    for addon in _list(document, "addons"):
        plan = str(addon.get("plan", "") if isinstance(addon, dict) else addon)
        key = _ADDONS.get(plan.split(":")[0])
        if key:
            field_evidence = FieldEvidence("component", plan, path, find_line_number(text, plan))
            found.append(
                DeclaredComponent(
                    to_component_name(key), None, {"image": get_backing_service(key).image}, [field_evidence]
                )
            )
    return found


def _variable(name: str, entry: Any) -> EnvVar:
    """Convert an `env` entry. `generator: secret` becomes a secret that is generated once."""
    details = entry if isinstance(entry, dict) else {"value": entry}
    if details.get("generator") == "secret":
        return EnvVar(name=name, value="{secret}", secret=to_component_name(name))
    value = details.get("value")
    default = value if isinstance(value, str) else None
    return EnvVar(name=name, value=default, required=default is None and details.get("required") is not False)


def _vercel(document: dict[str, Any], path: str, text: str) -> list[DeclaredComponent]:
    """Read https://vercel.com/docs/project-configuration. A value `@name` refers to a secret stored at Vercel."""
    entries = {**_mapping(_mapping(document, "build"), "env"), **_mapping(document, "env")}
    env = [
        EnvVar(name=name, value=None if value.startswith("@") else value, required=value.startswith("@"))
        for name, value in entries.items()
        if isinstance(value, str) and _ENV_NAME.fullmatch(name)
    ]
    return [_env_hint(path, text, env)] if env else []


def _devcontainer(document: dict[str, Any], path: str, text: str) -> list[DeclaredComponent]:
    """Read https://containers.dev/implementors/json_reference. A development setup is only weak evidence."""
    directory = posixpath.dirname(path)
    root = posixpath.dirname(directory) if posixpath.basename(directory) == ".devcontainer" else directory
    hint = DeclaredComponent("", root or ".", hint=True)
    for port in _list(document, "forwardPorts"):
        hint.evidence.append(
            FieldEvidence("ports", f"forwarded: {port}", path, find_line_number(text, "forwardPorts"), 0.3)
        )
    command = document.get("postCreateCommand")
    if isinstance(command, str) and command:
        hint.evidence.append(
            FieldEvidence(
                "build", f"postCreateCommand: {command}", path, find_line_number(text, "postCreateCommand"), 0.3
            )
        )
    return [hint] if hint.evidence else []


def _env_hint(path: str, text: str, env: list[EnvVar]) -> DeclaredComponent:
    evidence = [
        FieldEvidence(
            f"env.{variable.name}", variable.value or "", path, find_line_number(text, f'"{variable.name}"')
        )
        for variable in env
    ]
    return DeclaredComponent("", posixpath.dirname(path) or ".", {"env": tuple(env)}, evidence, hint=True)


def _list(document: dict[str, Any], key: str) -> list[Any]:
    value = document.get(key)
    return value if isinstance(value, list) else []


def _mapping(document: dict[str, Any], key: str) -> dict[str, Any]:
    value = document.get(key)
    return value if isinstance(value, dict) else {}


_READERS: dict[str, Callable[[dict[str, Any], str, str], list[DeclaredComponent]]] = {
    "app.json": _app_json,
    "vercel.json": _vercel,
    "devcontainer.json": _devcontainer,
    ".devcontainer.json": _devcontainer,
}
