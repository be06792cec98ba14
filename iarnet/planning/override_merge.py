"""Merging of a change request into an application's overrides."""

from collections.abc import Mapping

from iarnet.models.app import AppOverrides, Revision
from iarnet.models.variables import get_analysis_variables
from iarnet.models.workflow_io import AnalyzeRequest, ChangeRequest


def merge_overrides(overrides: AppOverrides, request: ChangeRequest) -> AppOverrides:
    """Merge the request into the overrides. An explicit override replaces an observed value for good.

    A key is either a value or a secret, so setting one removes the other.
    """
    named = {*request.settings, *request.secrets}

    def overlay(old: Mapping[str, str], new: Mapping[str, str]) -> dict[str, str]:
        kept = {key: value for key, value in {**old, **new}.items() if key in new or key not in named}
        return {key: value for key, value in kept.items() if value or key not in new or key in request.empty_settings}

    observed = {k: v for k, v in overrides.observed.items() if k not in request.settings} | request.observed
    return AppOverrides(
        values=overlay(overrides.values, request.settings),
        secrets=overlay(overrides.secrets, request.secrets),
        observed=observed,
        inherited=tuple(key for key in overrides.inherited if key not in named),
    )


def get_requested_variables(overrides: AppOverrides, request: AnalyzeRequest) -> dict[str, str]:
    """Return the application variables of an analysis: the stored ones, changed by the request."""
    return get_analysis_variables(merge_overrides(overrides, ChangeRequest(**request.model_dump())))


def with_added_volumes(request: ChangeRequest, stored: AppOverrides, target: Revision) -> ChangeRequest:
    """Return a rollback extended by the volumes that overrides have added since its target, so their files stay."""
    prefixes = tuple(f"{component.name}.volumes." for component in target.components)
    added = {k: v for k, v in stored.values.items() if k.startswith(prefixes) and k not in target.settings.values}
    return request.model_copy(update={"settings": added | request.settings})


def with_pending_overrides(request: ChangeRequest, stored: AppOverrides) -> ChangeRequest:
    """Return the request extended by the overrides that were stored while the application was stopped."""
    keys = [key for key in stored.pending if key not in request.settings and key not in request.secrets]
    # The removal of an environment's own value brings back the inherited one.
    values = {key: value for key, value in stored.values.items() if key not in stored.inherited}
    secrets = {key: name for key, name in stored.secrets.items() if key not in stored.inherited}
    settings = {key: values.get(key, "") for key in keys if key not in secrets}
    return request.model_copy(
        update={
            "settings": settings | request.settings,
            "secrets": {key: secrets[key] for key in keys if key in secrets} | request.secrets,
            "empty_settings": (*request.empty_settings, *(key for key in keys if values.get(key) == "")),
        }
    )
