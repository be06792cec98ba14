"""Components that cannot leave an unreachable provider: those with volumes, and singletons.

Containers outlive the node that started them, so silence never proves that an instance has stopped.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from iarnet.errors import Conflict, StopUnconfirmed, VolumeUnavailable
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.volume import VolumeRecord
from iarnet.planning.data_location import find_data_locations


@dataclass(frozen=True)
class WaitingComponent:
    """A component that waits for a provider: for its `volume` or, without one, for its `instance` to stop.

    With `node`, it is missing from the provider instead, and waits until that node shows whether it runs there.
    With `is_revoked`, the provider will not return. With `is_member`, it belongs to a replicated resource.
    """

    app: str
    component: str
    provider_id: str
    volume: str = ""
    instance: str = ""
    node: str = ""
    is_revoked: bool = False
    is_member: bool = False

    @property
    def description(self) -> str:
        """A phrase that says what the component waits for, and how to stop waiting."""
        if self.is_member:
            return (
                f"{self.component} is on unreachable provider {self.provider_id}; it rejoins when that returns, or "
                "is replaced on a spare machine after `replace_after` if the others have a primary"
            )
        if self.node:
            return (
                f"{self.component} waits for unreachable node {self.node}, where the previous controller may have "
                f"started it; to risk a second instance, {self._force_remedy}"
            )
        subject = f"has its volume {self.volume}" if self.volume else f"may still run {self.instance}"
        if self.is_revoked:
            return f"{self.component} waits, because revoked provider {self.provider_id} {subject}. {self._remedy}"
        return (
            f"{self.component} waits for unreachable provider {self.provider_id}, which {subject}; to replace it "
            f"{'without its data' if self.volume else 'anyway'}, {self._force_remedy}"
        )

    @property
    def _force_command(self) -> str:
        return f"iarnet deploy {self.app} --no-fetch --force"

    @property
    def _force_remedy(self) -> str:
        """The command and its cost. It replaces all waiting components, not only this one."""
        return (
            f"run `{self._force_command}`, which abandons the volumes and written files of every component that waits"
        )

    @property
    def _remedy(self) -> str:
        if not self.volume:
            return f"Once that machine is off or wiped, run `{self._force_command}`."
        return (
            f"To abandon the data in {self.volume} and start with an empty volume, run `{self._force_command}`. If "
            f"`iarnet backups ls {self.app}` lists a backup, then run `iarnet backups restore ID --component "
            f"{self.component}`."
        )

    def to_error(self) -> Conflict:
        """Return the error for a change that cannot proceed without the component."""
        if self.is_member:
            return VolumeUnavailable(
                f"The change needs {self.component}, whose provider {self.provider_id} is unavailable.",
                where=self.provider_id,
                component=self.component,
                hint=f"Restore {self.provider_id}. If a majority is lost for good, run `iarnet resources set "
                f"{self.app} --replicas 1 --force`, which continues from a surviving member and may lose the latest "
                "commits.",
            )
        if self.node:
            return StopUnconfirmed(
                f"{self.component} must not run twice, and the previous controller may have started it on node "
                f"{self.node}, which is unreachable.",
                where=self.node,
                component=self.component,
                hint=f"Restore {self.node}. If it is gone for good, with any data that was moved there, run "
                f"`iarnet network revoke {self.node}` and `iarnet retry {self.app}`.",
            )
        if self.is_revoked:
            kind = VolumeUnavailable if self.volume else StopUnconfirmed
            subject = f"The data of {self.component} (volume {self.volume})" if self.volume else self.instance
            message = f"{subject} is on provider {self.provider_id}, whose node was revoked."
            return kind(message, where=self.provider_id, component=self.component, hint=self._remedy)
        if self.volume:
            return VolumeUnavailable(
                f"The data of {self.component} (volume {self.volume}) is on provider {self.provider_id}, which is "
                "unavailable.",
                where=self.provider_id,
                component=self.component,
                hint=f"Restore {self.provider_id}. To continue with an empty volume instead, {self._force_remedy}.",
            )
        return StopUnconfirmed(
            f"{self.component} must not run twice, and provider {self.provider_id}, which is unavailable, may still "
            f"run {self.instance}.",
            where=self.provider_id,
            component=self.component,
            hint=f"Restore {self.provider_id}. If the instance has certainly stopped, {self._force_remedy}.",
        )


def find_waiting_components(
    revision: Revision,
    instances: Sequence[Instance],
    volumes: Sequence[VolumeRecord],
    usable: Collection[str],
    previous: Revision | None = None,
    revoked: Collection[str] = (),
) -> list[WaitingComponent]:
    """Return the components of `revision` that must not start anywhere while only `usable` providers respond.

    An instance that has a successor no longer counts, because only a forced change can have created that. The
    exception is a component that is not yet a singleton in `previous`. `revoked` providers will not return.
    """
    waiting: list[WaitingComponent] = []
    for component in (c for c in revision.components if c.replicas):
        before = previous.get_component(component.name) if previous else None
        is_new_singleton = component.singleton and before is not None and not before.singleton
        locations = find_data_locations(component, volumes, instances, usable).values()
        unconfirmed = (
            instance
            for instance in instances
            if instance.component == component.name
            and instance.provider_id not in usable
            and (component.singleton or component.volumes or instance.volumes)
            and not is_finished_job(component, instance)
            and (is_new_singleton or not has_successor(instance, instances))
        )
        if data := next((record for record in locations if record.provider_id not in usable), None):
            waiting.append(WaitingComponent(revision.app, component.name, data.provider_id, volume=data.key))
        elif instance := next(unconfirmed, None):
            waiting.append(
                WaitingComponent(revision.app, component.name, instance.provider_id, instance=instance.name)
            )
    members = {each.name for each in (previous or revision).members}
    return [replace(w, is_revoked=w.provider_id in revoked, is_member=w.component in members) for w in waiting]


@dataclass(frozen=True)
class Takeover:
    """An adopter's knowledge of the components that must not run twice (decision 0297).

    The previous controller may have moved one after its last record. But it removed the old instance first, so an
    instance that still exists proves that there is no other.

    Attributes:
        located: The components of which this node has found an instance, or has placed one itself.
        silent_nodes: The names of the members that cannot show their instances now.
    """

    located: frozenset[str] = frozenset()
    silent_nodes: tuple[str, ...] = ()

    def list_unlocated(self, revision: Revision, volumes: Sequence[VolumeRecord]) -> list[Component]:
        """Return the singletons and the components with data that may run on any member."""
        return [
            c
            for c in revision.components
            if c.replicas and c.kind != "job" and c.name not in self.located
            if c.singleton or find_data_locations(c, volumes, (), ())
        ]

    def find_waiting(
        self, revision: Revision, instances: Sequence[Instance], volumes: Sequence[VolumeRecord]
    ) -> list[WaitingComponent]:
        """Return the components that must not start, because they may run on a silent member."""
        recorded = {instance.component: instance.provider_id for instance in instances}
        return [
            WaitingComponent(revision.app, c.name, recorded.get(c.name, ""), node=self.silent_nodes[0])
            for c in (self.list_unlocated(revision, volumes) if self.silent_nodes else ())
        ]


def has_successor(instance: Instance, instances: Sequence[Instance]) -> bool:
    """Return whether a later change created an instance of the same replica on another provider."""
    return any(
        (other.component, other.replica) == (instance.component, instance.replica)
        and other.provider_id != instance.provider_id
        and other.epoch > instance.epoch
        for other in instances
    )


def is_finished_job(component: Component, instance: Instance) -> bool:
    """Return whether the instance is an exited job or a completed one-off service. Nothing restarts it."""
    return (component.kind == "job" and instance.state == "exited") or instance.is_complete(component)
