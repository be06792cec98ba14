"""Validation of the overrides that remove something: `NAME.remove=true` and `NAME.needs.OTHER=none`.

They stay valid when the component disappears from the repository, so only the application's history can tell a
misspelled name from an outdated one.
"""

from collections.abc import Iterator, Mapping

from iarnet.analysis.component_names import did_you_mean
from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import Revision
from iarnet.store.base import Store


async def check_removals(
    store: Store, app: str, detected: Analysis, values: Mapping[str, str], previous: Revision | None
) -> None:
    """Check that each removal names a component that the application has or has had.

    Args:
        detected: The analysis without overrides.
        values: The values of all overrides.
        previous: The revision that ran last. Its removals were checked before, possibly by another node.

    Raises:
        InvalidInput: A name is unknown. The hint suggests the closest one.
    """
    names = {component.name for component in detected.components}
    names |= {key.partition(".")[0] for key in values if key.partition(".")[2] == "add"}
    known = names | {component.name for component in (previous.components if previous else ())}
    accepted = previous.settings.values if previous else {}
    unknown = [(key, n) for key, n in _list_names(values) if n not in known and accepted.get(key) != values[key]]
    if not unknown:
        return
    known = {c.name for analysis in await store.revisions.list_analyses(app) for c in analysis.components}
    for key, name in unknown:
        if name not in known:
            hint = f"{did_you_mean(name, names)} If the override is stored, clear it with `--set {key}=`."
            raise InvalidInput(f"Component {name!r} does not exist.", where=key, hint=hint.strip())


def _list_names(values: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield the key of each removal with each component that it names."""
    for key, value in values.items():
        name, _, field = key.partition(".")
        if field == "remove":
            yield key, name
        elif field.startswith("needs.") and value == "none":
            yield from ((key, name), (key, field.removeprefix("needs.")))
