"""The names by which the placement constraints of an adopted application select providers."""

from collections.abc import Iterable, Mapping

from iarnet.models.provider import ProviderInfo


def list_provider_aliases(providers: Iterable[ProviderInfo], recorded: Mapping[str, str] = {}) -> dict[str, str]:
    """Return an adopter's provider IDs by their unambiguous names without the hash, such as `rack`.

    `recorded` adds the names that earlier controllers used. A revoked provider's names pass to its successor.
    """
    ids: dict[str, list[str]] = {}
    for provider in (each for each in providers if not each.is_revoked):
        ids.setdefault(provider.id.rpartition("-")[0], []).append(provider.id)
    plain = {name: found[0] for name, found in ids.items() if len(found) == 1}
    return plain | {name: plain.get(id.rpartition("-")[0], id) for name, id in recorded.items()}
