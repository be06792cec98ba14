"""The overrides that an environment inherits from its parent (decision 0207)."""

import re
from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase

from iarnet.models.app import AppOverrides
from iarnet.models.environment import Environment
from iarnet.models.variables import ALL_COMPONENTS, is_variable_secret, variable_secret_prefix

# These say how a component runs. Its image, size, location, privileges and release strategy are the parent's own.
_INHERITED_FIELDS = frozenset(
    {
        *("env", "file", "build", "add", "needs", "kind", "command", "entrypoint", "port", "publish", "health"),
        *("cpu", "memory", "singleton", "user", "working_dir", "drain_timeout", "stop_grace_period", "restart"),
        "rewrite_source",
    }
)
_URL_WITH_PASSWORD = re.compile(r"://[^/@:\s]*:[^/@\s]+@")


def inherit_overrides(current: AppOverrides, parent: AppOverrides, environment: Environment) -> AppOverrides:
    """Return the environment's own overrides, completed with the current ones of its parent.

    A secret, or a variable that holds a URL with a password, is inherited only if the environment names it. A secret
    variable keeps its ID but moves below the environment, which gets its own copy with its next deployment.
    """
    own = _remove_keys(current, current.inherited)
    taken = own.values.keys() | own.secrets.keys()

    def is_inherited(key: str, *, is_secret: bool) -> bool:
        field, _, name = key.partition(".")[2].partition(".")
        is_allowed = not is_secret or any(fnmatchcase(name, pattern) for pattern in environment.inherit_secrets)
        return key not in taken and field in _INHERITED_FIELDS and is_allowed

    values = {k: v for k, v in parent.values.items() if is_inherited(k, is_secret=bool(_URL_WITH_PASSWORD.search(v)))}
    secrets = {
        key: move_variable_secret(name, environment.app) if is_variable_secret(name) else name
        for key, name in parent.secrets.items()
        if is_inherited(key, is_secret=True)
    }
    inherited = tuple(sorted({*values, *secrets}))
    return own.model_copy(
        update={"values": values | own.values, "secrets": secrets | own.secrets, "inherited": inherited}
    )


def restore_inherited(overrides: AppOverrides, complete: AppOverrides, keys: Collection[str]) -> AppOverrides:
    """Return `overrides` with those of `keys` that `complete`, a result of `inherit_overrides`, has inherited."""
    restored = {*keys} & {*complete.inherited}
    return overrides.model_copy(
        update={
            "values": overrides.values | _select_keys(complete.values, restored),
            "secrets": overrides.secrets | _select_keys(complete.secrets, restored),
            "inherited": tuple(sorted({*overrides.inherited, *restored})),
        }
    )


def move_variable_secret(name: str, app: str) -> str:
    """Return the name that the secret of a variable has in another application."""
    return f"{variable_secret_prefix(app)}/{name.rpartition('/')[2]}"


def remove_unmatched_overrides(overrides: AppOverrides, components: Collection[str]) -> AppOverrides:
    """Remove the inherited overrides that name a component which is not among `components`, and is not added.

    An environment's branch may have renamed or removed it.
    """
    added = {key.partition(".")[0] for key in overrides.values if key.partition(".")[2] == "add"}
    known = {ALL_COMPONENTS, *components, *added}

    def is_matched(key: str) -> bool:
        component, _, field = key.partition(".")
        return component in known and (not field.startswith("needs.") or field.removeprefix("needs.") in known)

    return _remove_keys(overrides, [key for key in overrides.inherited if not is_matched(key)])


def _remove_keys(overrides: AppOverrides, keys: Collection[str]) -> AppOverrides:
    return overrides.model_copy(
        update={
            "values": _select_keys(overrides.values, overrides.values.keys() - keys),
            "secrets": _select_keys(overrides.secrets, overrides.secrets.keys() - keys),
            "inherited": tuple(key for key in overrides.inherited if key not in keys),
        }
    )


def _select_keys(values: Mapping[str, str], keys: Collection[str]) -> dict[str, str]:
    return {key: value for key, value in values.items() if key in keys}
