"""The three-way comparison of the file, the file as it was last applied, and the stored settings. Pure."""

import json
from collections.abc import Collection, Iterator, Mapping
from typing import Any, get_args

from iarnet.analysis.declarations.yaml_tree import YamlNode, get_yaml_node
from iarnet.data.configuration.writer import list_entry_actions
from iarnet.models.access import Action
from iarnet.models.app import AppOverrides
from iarnet.models.app_configuration import dump_entry, parse_entry
from iarnet.models.backup_schedule import ScheduleSettings
from iarnet.models.base import Value
from iarnet.models.domains import DomainSpec
from iarnet.models.hashing import compute_hash
from iarnet.models.resource_binding import BindingOptions
from iarnet.models.setting_change import Section, SettingChange
from iarnet.models.variables import ALL_COMPONENTS

# The overrides whose names differ from the keys of a component.
_OVERRIDE_PATHS = {"port": "ports"} | {
    k: f"resources.{k}" for k in ("cpu", "cpu_limit", "memory", "storage", "gpu", "bandwidth")
}


def diff_settings(
    wanted: Mapping[str, Value], actual: Mapping[str, Value], declared: Mapping[str, str], denied: Collection[Action]
) -> list[SettingChange]:
    """Return the changes from `actual` to `wanted`, in the order in which to apply them.

    Args:
        wanted: The file's entries.
        actual: The stored entries. Those that the file has never declared are left alone.
        declared: `App.declared`.
        denied: The permissions that the caller lacks. Without one, what a command has changed is kept.
    """
    changes = [
        _plan_removal(key, actual[key], declared[key]) for key in declared if key in actual and key not in wanted
    ]
    for key, entry in wanted.items():
        if entry == (current := actual.get(key)):
            continue
        change, digest = build_change(key, current, entry), declared.get(key)
        is_from_command = digest not in ("", current and compute_digest(current))
        missing = [action for action in list_change_actions(change) if action in denied]
        if missing and digest == compute_digest(entry):
            change = keep_setting(key, f"A command's change applies, because reverting it needs {missing[0]}.")
        elif is_from_command:
            reason = f"The file applies, in place of what a command has set. {change.reason}".strip()
            change = change.model_copy(update={"reason": reason})
        changes.append(change)
    return sorted(changes, key=lambda change: get_args(Section).index(change.section))


def build_change(key: str, before: Value | None, after: Value | None) -> SettingChange:
    """Return the change between two versions of an entry. None stands for its absence."""
    # New instances need their databases, and must start under the new restrictions.
    is_early = key.startswith(("resources.", "bindings.", "firewall_rules.restrict-sources")) and after is not None
    is_shortened = (
        isinstance(before, ScheduleSettings)
        and isinstance(after, ScheduleSettings)
        and any(count < getattr(before.retention, period) for period, count in after.retention)
    )
    reason = "The shorter retention deletes older backups after the next one." if is_shortened else ""
    if isinstance(after, DomainSpec) and after.certificate in ("internal", "acme"):
        reason = "Its certificate is issued in the background. Check it with `iarnet domains ls`."
    return SettingChange(
        key=key,
        action="remove" if after is None else "create" if before is None else "update",
        before=dump_entry(before) if before else None,
        after=dump_entry(after) if after else None,
        summary=_summarize(before, after),
        reason=reason,
        is_early=is_early or key == "firewall_rules.deny-egress",
    )


def keep_setting(key: str, reason: str, location: str = "") -> SettingChange:
    """Return the entry of a plan for a difference that remains."""
    return SettingChange(key=key, action="keep", reason=reason, location=location)


def compute_digest(entry: Value) -> str:
    """Return the digest by which a later deployment recognizes an entry as the file's."""
    return compute_hash(json.dumps(dump_entry(entry), sort_keys=True))


def list_change_actions(change: SettingChange) -> tuple[Action, ...]:
    """Return the permissions that the same change needs through the API."""
    if (change.section, change.action) == ("resources", "update"):
        return ("resource.configure",)
    return () if change.action == "keep" else list_entry_actions(change.key, parse_entry(change.key, change.after))


def list_overridden_keys(document: YamlNode, overrides: AppOverrides) -> Iterator[SettingChange]:
    """Yield the keys of components in the file over which an override takes precedence. Values are left out."""
    components = get_yaml_node(document, "components")
    for key in sorted(overrides.values | overrides.secrets):
        owner, _, field = key.partition(".")
        path = _OVERRIDE_PATHS.get(field, field)
        for name, component in components.mapping("components").items() if components else ():
            node = get_yaml_node(component, *path.split(".")) if owner in (name, ALL_COMPONENTS) else None
            if node and node.value is not None and node.raw != overrides.values.get(key):
                reason = f"The override {key} applies, in place of the file's value."
                yield keep_setting(f"components.{name}.{path}", reason, node.key_where)


def _plan_removal(key: str, current: Value, digest: str) -> SettingChange:
    if key.startswith("resources."):
        return keep_setting(key, "It is no longer declared, and keeps running with its data.")
    if digest not in ("", compute_digest(current)):
        return keep_setting(key, "It is no longer declared, so what a command has set applies.")
    match current:
        case ScheduleSettings(enabled=False):
            return keep_setting(key, "It is no longer declared, and stays disabled.")
        case ScheduleSettings():
            change = build_change(key, current, current.model_copy(update={"enabled": False}))
            return change.model_copy(
                update={"reason": "It is no longer declared, so it is disabled. Existing backups are kept."}
            )
        case DomainSpec(certificate="uploaded"):
            return keep_setting(key, "Removing it would delete its uploaded key, so that needs a command.")
        case BindingOptions(replaces=str(name)):
            return keep_setting(key, f"{name} would return with outdated data. Use `iarnet resources unbind`.")
    return build_change(key, current, None)


def _summarize(before: Value | None, after: Value | None) -> str:
    if before is None or after is None:
        return ", ".join(f"{key}: {text}" for key, text in _flatten(dump_entry(after) if after else {}))
    old, new = (dict(_flatten(each.model_dump(mode="json"))) for each in (before, after))
    changed = (key for key in old | new if old.get(key) != new.get(key))
    return ", ".join(f"{key}: {old.get(key, 'null')} -> {new.get(key, 'null')}" for key in changed)


def _flatten(values: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, str]]:
    for key, value in values.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{key}.")
        else:
            yield prefix + key, value if isinstance(value, str) else json.dumps(value)
