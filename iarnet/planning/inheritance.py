"""The overrides that an environment inherits from its parent (decision 0207)."""

import re
from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase

from iarnet.models.app import AppOverrides
from iarnet.models.environment import Environment
from iarnet.models.variables import (
    ALL_COMPONENTS,
    ANALYSIS_SETTINGS,
    format_variable_key,
    is_variable_secret,
    variable_secret_prefix,
)

# These say how a component runs. Its image, size, location, privileges and release strategy are the parent's own.
_INHERITED_FIELDS = frozenset(
    {
        *("env", "file", "build", "add", "needs", "kind", "command", "entrypoint", "port", "publish", "health"),
        *("cpu", "memory", "singleton", "user", "working_dir", "drain_timeout", "stop_grace_period", "restart"),
        *("rewrite_source", "keep_alive", "release_command", "setup_command", "smoke_test", "auto_volumes"),
    }
)
_VARIABLE_KEY = re.compile(r"[^.]+\.(?:env|file|build\.args|build)\.(.+)")
# These select what is deployed, and no component receives them.
_ANALYSIS_KEYS = frozenset(map(format_variable_key, ANALYSIS_SETTINGS))


def inherit_overrides(current: AppOverrides, parent: AppOverrides, environment: Environment) -> AppOverrides:
    """Return the environment's own overrides, completed with the current ones of its parent.

    A variable, a file or a build argument is inherited only if the environment names it. A secret
    variable keeps its ID but moves below the environment, which gets its own copy with its next deployment.
    """
    own = _remove_keys(current, current.inherited)
    taken = own.values.keys() | own.secrets.keys()

    def is_inherited(key: str, *, is_secret: bool) -> bool:
        if key in taken or key.partition(".")[2].partition(".")[0] not in _INHERITED_FIELDS:
            return False
        variable = _VARIABLE_KEY.match(key)
        if variable is None or (key in _ANALYSIS_KEYS and not is_secret):
            return not is_secret
        patterns = (*environment.inherit_secrets, *(() if is_secret else environment.inherit_variables))
        return any(fnmatchcase(variable[1], pattern) for pattern in patterns)

    values = {key: value for key, value in parent.values.items() if is_inherited(key, is_secret=False)}
    secrets = {
        key: move_variable_secret(name, environment.app) if is_variable_secret(name) else name
        for key, name in parent.secrets.items()
        if is_inherited(key, is_secret=True)
    }
    inherited = tuple(sorted({*values, *secrets}))
    return own.model_copy(
        update={"values": values | own.values, "secrets": secrets | own.secrets, "inherited": inherited}
    )


def list_withheld_variables(overrides: AppOverrides, parent: AppOverrides) -> tuple[str, ...]:
    """Return the names of the parent's variables that an environment neither inherits nor sets itself."""
    return list_variable_names({*parent.values, *parent.secrets} - {*overrides.values, *overrides.secrets})


def list_variable_names(keys: Collection[str]) -> tuple[str, ...]:
    """Return the sorted names of the variables, files and build arguments among override keys."""
    return tuple(sorted({found[1] for found in map(_VARIABLE_KEY.match, keys) if found}))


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
