"""The names by which the placement constraints of an adopted application select providers."""

from collections.abc import Iterable

from iarnet.models.provider import ProviderInfo


def list_provider_aliases(providers: Iterable[ProviderInfo]) -> dict[str, str]:
    """Return an adopter's provider IDs by their unambiguous names without the hash, such as `rack`."""
    ids: dict[str, list[str]] = {}
    for provider in (each for each in providers if not each.is_revoked):
        ids.setdefault(provider.id.rpartition("-")[0], []).append(provider.id)
    return {name: found[0] for name, found in ids.items() if len(found) == 1}
