"""Continuity of signing and encryption keys across revisions (decision 0290).

Analysis says which keys can be generated. A key that is in use is not replaced unless the user asks for it, because
what it has signed or encrypted would become invalid.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

from iarnet.models.analysis import COMMITTED_KEY_WARNING, KEY_REPLACED_WARNING, Analysis, AnalysisWarning
from iarnet.models.app import AppOverrides, Revision
from iarnet.models.component import Component, EnvVar
from iarnet.models.variables import GENERATE_VALUE, SECRET_REFERENCE, format_variable_key, is_placeholder_value
from iarnet.planning.volume_identity import find_predecessors
from iarnet.secrets.base import app_secret_prefix

KeptKeys = dict[tuple[str, str], EnvVar]
"""The variables that components keep, by the names of the component and of the variable."""


def list_generated_keys(revision: Revision) -> Iterator[tuple[Component, EnvVar]]:
    """Yield each key that is generated although the user has not asked for it, with its component."""
    for component in revision.components:
        for variable in component.env:
            overrides = _list_overrides(revision.settings, component, variable.name)
            if _is_generated(revision.app, variable) and not {GENERATE_VALUE, variable.secret} & {*overrides}:
                yield component, variable


def find_keys_in_use(revision: Revision, analysis: Analysis, previous: Revision, before: Analysis) -> KeptKeys:
    """Return the keys that `revision` takes over from `previous`, which has run.

    A component keeps the key of its predecessor. Without one, it shares the key of another component.

    Args:
        revision: The new revision.
        analysis: The analysis of its commit.
        previous: The revision that runs or ran last.
        before: The analysis of the commit of `previous`, by the same analyzer as `analysis`.
    """
    predecessors = find_predecessors(revision.components, previous.components)
    had_literal = any(warning.code == COMMITTED_KEY_WARNING for warning in before.warnings)

    def find_key(old: Component, new: Component, key: EnvVar) -> EnvVar | None:
        variable = _get_variable(old, key.name)
        if variable.secret or variable.value:
            was_chosen = _list_overrides(previous.settings, old, key.name) or SECRET_REFERENCE.search(
                variable.value or ""
            )
            return key if was_chosen else variable
        was, now = _find_default(before, old, key.name), _find_default(analysis, new, key.name)
        # A literal may have become the variable's default. Any other change of the default replaces the key anyway.
        is_same = bool(now and had_literal) if was is None else was == now
        return variable if is_same and not key.required else None

    kept: KeptKeys = {}
    for component, key in list_generated_keys(revision):
        own = predecessors.get(component.name)
        others = sorted(previous.components, key=lambda each: not _get_variable(each, key.name).secret)
        knows_key = own and (_find_default(before, own, key.name) is not None or _get_variable(own, key.name).is_set)
        donors = [own] if own and knows_key else others
        if found := next(filter(None, (find_key(each, component, key) for each in donors)), None):
            kept[component.name, key.name] = found
    for name, old in predecessors.items():  # analysis may no longer recognize a key that was generated
        new = next(each for each in revision.components if each.name == name)
        for key in (each for each in old.env if _is_generated(revision.app, each)):
            now = _get_variable(new, key.name)
            is_chosen = _list_overrides(previous.settings, old, key.name) + _list_overrides(
                revision.settings, new, key.name
            )
            if not (is_chosen or now.secret) and (not now.value or is_placeholder_value(now.value)):
                kept[name, key.name] = key
    return kept


def find_public_keys(
    revision: Revision, analysis: Analysis, stored: Collection[str], *, is_certain: bool
) -> KeptKeys:
    """Return the repository's values of the keys that were never generated, for data whose revision is lost.

    Args:
        revision: The new revision.
        analysis: The analysis of its commit.
        stored: The names of the secrets that exist.
        is_certain: The data is from this commit. Otherwise, only a key with a known value counts as used.
    """
    replaced = {each.fact: each.value for each in analysis.evidence}
    kept: KeptKeys = {}
    for component, key in list_generated_keys(revision):
        value = replaced.get(f"{component.name}.replaced.{key.name}")
        is_known = value is not None or _find_default(analysis, component, key.name)
        if key.secret not in stored and not key.required and (is_known or is_certain):
            kept[component.name, key.name] = EnvVar(name=key.name, value=value or None)
    return kept


def get_kept_keys(revision: Revision, previous: Revision) -> KeptKeys:
    """Return the keys of `revision` that `previous` has recorded as kept."""
    return {
        (component.name, key.name): _get_variable(old, key.name)
        for component, key in list_generated_keys(revision)
        if (old := previous.get_component(component.name)) and key.name in previous.kept_keys.get(old.name, ())
    }


def keep_keys(revision: Revision, kept: Mapping[tuple[str, str], EnvVar]) -> Revision:
    """Return the revision with these variables, and with the names of those that are not secret in `kept_keys`."""
    public: dict[str, tuple[str, ...]] = {}
    components = []
    for component in revision.components:
        own = {name: variable for (owner, name), variable in kept.items() if owner == component.name}
        env = {each.name: own.get(each.name, each) for each in component.env} | own
        for name in (name for name, each in env.items() if name in own or _is_generated(revision.app, each)):
            env[name] = env[name].model_copy(update={"required": False})
        if names := tuple(sorted(name for name, variable in own.items() if not variable.secret)):
            public[component.name] = names
        components.append(component.model_copy(update={"env": tuple(env.values())}))
    return revision.model_copy(update={"components": tuple(components), "kept_keys": public})


def with_kept_key_warnings(warnings: Sequence[AnalysisWarning], revision: Revision) -> list[AnalysisWarning]:
    """Return the warnings with one for each public key that is kept, in place of the notice that it is generated."""
    users: dict[str, list[str]] = {}
    for component, names in revision.kept_keys.items():
        for name in names:
            users.setdefault(name, []).append(component)
    notices = tuple(f"{component}: {name} " for name, components in users.items() for component in components)
    found = [w for w in warnings if not (w.code == KEY_REPLACED_WARNING and w.message.startswith(notices))]
    for name, components in sorted(users.items()):
        message = (
            f"{', '.join(components)}: {name} is a default or comes from the repository, so it is not secret. It is "
            f"kept because it is in use. {describe_key_replacement(name, components, revision.app)}"
        )
        found.append(AnalysisWarning(code="key-kept", message=message))
    return found


def describe_key_replacement(name: str, components: Sequence[str], app: str = "") -> str:
    """Return the instructions for replacing the key `name` in all these components, with the consequences."""
    options = " ".join(f"--set {format_variable_key(name, each)}={GENERATE_VALUE}" for each in components)
    action = f"run `iarnet deploy {app} --no-fetch {options}`" if app else f"deploy with `{options}`"
    return (
        f"To replace it with a generated key, {action}. That ends all sessions, and data that the old key has "
        "encrypted becomes unreadable."
    )


def _is_generated(app: str, variable: EnvVar) -> bool:
    return (variable.secret or "").startswith(f"{app_secret_prefix(app)}/keys/")


def _list_overrides(overrides: AppOverrides, component: Component, name: str) -> list[str]:
    given = overrides.values | overrides.secrets
    return [
        given[key] for key in (format_variable_key(name, component.name), format_variable_key(name)) if key in given
    ]


def _get_variable(component: Component, name: str) -> EnvVar:
    return next((each for each in component.env if each.name == name), None) or EnvVar(name=name)


def _find_default(analysis: Analysis, component: Component, name: str) -> str | None:
    """Return the default in the code, "" if none is known, or None if the component does not have the variable."""
    if not any(each.name == name for c in analysis.components if c.name == component.name for each in c.env):
        return None
    fact = format_variable_key(name, component.name)
    return next((each.value for each in analysis.evidence if each.fact == fact and each.value), "")
