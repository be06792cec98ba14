"""The reported state of instances and their application after the loss of a provider."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from iarnet.models.app import Revision
from iarnet.models.instance import Instance, InstanceRecord
from iarnet.models.problem import Problem
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.scheduling.placement.affinity import get_failure_domain
from iarnet.store.base import Store


def select_lost_providers(states: Iterable[ProviderState]) -> frozenset[str]:
    """Return the IDs of the unreachable providers."""
    return frozenset(state.info.id for state in states if state.status == "unreachable")


def mark_unknown(instance: Instance, lost: Collection[str]) -> Instance:
    """Return an instance as users see it: `unknown` if its provider is among `lost`, unless it had ended before."""
    is_unknown = instance.provider_id in lost and instance.state in ("pending", "created", "running")
    return instance.model_copy(update={"state": "unknown"}) if is_unknown else instance


async def load_reported_records(store: Store, app: str | None = None) -> list[InstanceRecord]:
    """Load the instances of one or all applications as users see them. See `mark_unknown`."""
    lost = select_lost_providers(await store.providers.list_states())
    records = await store.instances.list_records(app)
    return [each._replace(instance=mark_unknown(each.instance, lost)) for each in records] if lost else records


def explain_lost_providers(instances: Iterable[Instance], providers: Mapping[str, ProviderInfo]) -> Iterator[Problem]:
    """Yield a problem for each provider that has `unknown` instances."""
    components: dict[str, set[str]] = {}
    for instance in instances:
        if instance.state == "unknown":
            components.setdefault(instance.provider_id, set()).add(instance.component)
    for id, names in sorted(components.items()):
        remedy = "Start its machine, or restore the connection. `iarnet providers ls` shows the reason."
        if (info := providers.get(id)) and info.is_revoked:
            remedy = f"{info.node_name} was revoked. Join a machine with that name, or place them elsewhere."
        yield Problem(
            code="provider-lost",
            component="",
            message=f"The provider {id} is unreachable. It is unknown whether {', '.join(sorted(names))} still "
            f"{'runs' if len(names) == 1 else 'run'} there.",
            remedy=remedy,
        )


def explain_unspread(
    revision: Revision, instances: Sequence[Instance], providers: Mapping[str, ProviderInfo]
) -> Iterator[Problem]:
    """Yield a problem for each component that is to be spread, but whose running replicas share a failure domain."""
    for component in revision.components:
        if component.replicas < 2 or not (level := component.placement and component.placement.spread_domain):
            continue
        running = [i.provider_id for i in instances if i.component == component.name and i.state == "running"]
        infos = [providers[id] for id in sorted({*running}) if id in providers]
        is_failure_point = revision.high_availability and len({info.node_key for info in infos}) == 1
        if len({get_failure_domain(info, level) for info in infos}) == 1 and not is_failure_point:
            yield Problem(
                code="not-spread",
                component=component.name,
                message=f"Spreading is not satisfied: it runs in only one {level}, on "
                f"{', '.join(info.id for info in infos)}.",
                remedy=f"Restore or add a provider in another {level}, and run `iarnet deploy {revision.app} "
                "--no-fetch`.",
            )
