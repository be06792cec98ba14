"""Reading of kubeconfig files that the node must not trust.

A kubeconfig can name programs to run and files to read. This module does neither on behalf of a submitted one: it
accepts a fixed list of fields, and the client library never sees the document (decision 0119).
See https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/.
"""

import base64
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import yaml

from iarnet.errors import InvalidInput

_MAX_CHARACTERS = 1_000_000
_CLUSTER_FIELDS = {
    "server": str,
    "certificate-authority-data": str,
    "tls-server-name": str,
    "insecure-skip-tls-verify": bool,
}
_USER_FIELDS = {"token": str, "client-certificate-data": str, "client-key-data": str}
_FIELDS_WITHOUT_EFFECT = ("extensions", "disable-compression")
_INLINE_FIELDS = {
    "certificate-authority": "certificate-authority-data",
    "client-certificate": "client-certificate-data",
    "client-key": "client-key-data",
    "tokenFile": "token",
}
_PLUGIN_FIELDS = ("exec", "auth-provider")
_CHECK_HINT = "Check the file with `kubectl config view --kubeconfig FILE`."


@dataclass(frozen=True)
class KubeContext:
    """One context of a kubeconfig, with the fields of the cluster and the user that it names."""

    name: str
    namespace: str
    cluster: dict[str, Any]
    user: dict[str, Any] = field(repr=False)

    def decode(self, key: str) -> str:
        """Return the PEM text in a `-data` field, or "" if there is none. Raises `InvalidInput`."""
        encoded = (self.cluster | self.user).get(key, "")
        try:
            return base64.b64decode("".join(encoded.split()), validate=True).decode()
        except ValueError:
            raise _invalid(f"The kubeconfig's {key} is not PEM text in Base64.") from None


def parse_kubeconfig(text: str, context: str = "") -> KubeContext:
    """Return a context of an untrusted kubeconfig; by default the current one.

    Raises:
        InvalidInput: The text is no kubeconfig, lacks the context, or the context has a field that is not allowed.
            The error never quotes a credential.
    """
    selected = select_context(text, context)
    _require_allowed(selected.cluster, _CLUSTER_FIELDS)
    _require_allowed(selected.user, _USER_FIELDS)
    return selected


def inline_kubeconfig(path: Path, context: str = "") -> str:
    """Return a kubeconfig with only one context of the caller's own file, and the files that it names embedded.

    Raises:
        InvalidInput: A file cannot be read, or `parse_kubeconfig` would refuse the result.
    """
    selected = select_context(_read_file(path), context)
    selected = replace(
        selected, cluster=_embed_files(selected.cluster, path.parent), user=_embed_files(selected.user, path.parent)
    )
    _require_allowed(selected.cluster, _CLUSTER_FIELDS)
    _require_allowed(selected.user, _USER_FIELDS)
    name = selected.name
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": name,
        "contexts": [{"name": name, "context": {"cluster": name, "user": name, "namespace": selected.namespace}}],
        "clusters": [{"name": name, "cluster": selected.cluster}],
        "users": [{"name": name, "user": selected.user}],
    }
    return json.dumps(document)


def select_context(text: str, context: str = "") -> KubeContext:
    """Return a context of a kubeconfig, with whatever fields it has. Raises `InvalidInput`."""
    document = _load_document(text)
    name = context or document.get("current-context")
    if not name or not isinstance(name, str):
        raise _invalid("The kubeconfig has no current context.", "Name one with --kube-context.")
    entry = _find_entry(document, "context", name)
    cluster = _find_entry(document, "cluster", entry.get("cluster"))
    user = _find_entry(document, "user", entry["user"]) if entry.get("user") else {}
    namespace = entry.get("namespace", "")
    if not isinstance(cluster.get("server"), str) or not isinstance(namespace, str):
        raise _invalid(f"The kubeconfig's context {name!r} has no valid server or namespace.")
    return KubeContext(name, namespace, cluster, user)


def _load_document(text: str) -> dict[Any, Any]:
    if len(text) > _MAX_CHARACTERS:
        raise _invalid("The kubeconfig is larger than 1 MB.", "Reduce it with `kubectl config view --raw --minify`.")
    try:
        # Nested merge keys expand exponentially, and kubectl never writes an alias.
        if any(isinstance(event, yaml.AliasEvent) for event in yaml.parse(text, yaml.SafeLoader)):
            raise _invalid("The kubeconfig uses YAML aliases.", "Expand them with `kubectl config view --raw`.")
        document = yaml.safe_load(text)
    except InvalidInput:
        raise
    except Exception as error:  # a tag such as !!bool fails with whatever its conversion raises
        # The parser's message quotes the text, which may be a credential.
        mark = getattr(error, "problem_mark", None)
        raise _invalid("The kubeconfig is not valid YAML" + (f" at line {mark.line + 1}." if mark else ".")) from None
    if not isinstance(document, dict) or "clusters" not in document:
        raise _invalid("The kubeconfig lists no clusters.", "Submit the content of a kubeconfig file, not its path.")
    return document


def _find_entry(document: dict[Any, Any], kind: str, name: object) -> dict[str, Any]:
    listed = document.get(f"{kind}s")
    entries = {
        entry["name"]: entry.get(kind) or {}
        for entry in (listed if isinstance(listed, list) else ())
        if isinstance(entry, dict) and isinstance(entry.get("name"), str)
    }
    if not isinstance(name, str) or not isinstance(entries.get(name), dict):
        known = ", ".join(entries)[:500] or "none"
        raise _invalid(f"The kubeconfig has no {kind} {str(name)[:100]!r}.", f"Its {kind}s are: {known}.")
    return {
        str(key): value
        for key, value in entries[name].items()
        if key not in _FIELDS_WITHOUT_EFFECT and value not in (None, "")
    }


def _require_allowed(fields: dict[str, Any], allowed: Mapping[str, type]) -> None:
    for key, value in fields.items():
        if key in _PLUGIN_FIELDS:
            raise _invalid(
                f"The kubeconfig uses a credential plugin ({key}), which a node does not run for a registration.",
                "Register a service account with its URL and --token-file, or name the kubeconfig in the node's "
                "setting kubernetes.kubeconfig.",
            )
        if key in _INLINE_FIELDS:
            raise _invalid(
                f"The kubeconfig names a file ({key}), which a node does not read for a registration.",
                f"Use {_INLINE_FIELDS[key]}, or `iarnet providers create ID --kubeconfig FILE`, "
                "which embeds the file.",
            )
        if key not in allowed:
            hint = f"Remove it. The supported fields are: {', '.join(allowed)}."
            raise _invalid(f"The kubeconfig's field {key[:40]!r} is not supported.", hint)
        if not isinstance(value, allowed[key]):
            raise _invalid(f"The kubeconfig's field {key} has the wrong type.")


def _embed_files(fields: dict[str, Any], directory: Path) -> dict[str, Any]:
    """Replace paths with content. As in kubectl, they are relative to the kubeconfig."""
    embedded = {key: value for key, value in fields.items() if key not in _INLINE_FIELDS}
    for key, inline_key in _INLINE_FIELDS.items():
        if key == "tokenFile" and key in fields:
            embedded[inline_key] = _read_file(directory / str(fields[key])).strip()
        elif key in fields and inline_key not in fields:
            embedded[inline_key] = base64.b64encode(_read_file(directory / str(fields[key])).encode()).decode()
    return embedded


def _read_file(path: Path) -> str:
    try:
        return path.read_text()
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else "it is not a text file"
        raise InvalidInput(f"Cannot read {path}: {reason}.", where=str(path), hint=_CHECK_HINT) from None


def _invalid(message: str, hint: str = _CHECK_HINT) -> InvalidInput:
    return InvalidInput(message, where="kubeconfig", hint=hint)
