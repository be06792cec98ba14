"""The interface between the dispatcher of a member's calls and the node that owns the provider."""

import asyncio
from collections.abc import Mapping
from typing import IO, Protocol

from iarnet.models.devices import DeviceGrant, DeviceNeeds
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.network import Member
from iarnet.models.resources import Resources
from iarnet.models.task_files import FileStorage
from iarnet.providers.base import Provider


class ProviderScope(Protocol):
    """The part of one provider that one borrower may see and change.

    The dispatcher checks only the size and the types of arguments. The scope decides whether they are allowed.
    """

    @property
    def owner(self) -> str:
        """The owner label of the borrower's instances. It replaces every owner that the borrower names."""

    @property
    def provider(self) -> Provider:
        """The provider, restricted to the borrower's objects. Its `deploy` is called only by the scope."""

    @property
    def file_storage(self) -> FileStorage:
        """Where the owner keeps the inputs of an instance until it has started."""

    @property
    def transfer_slots(self) -> asyncio.Semaphore:
        """Limits how many archives of the borrower's files the owner transfers at a time."""

    async def deploy(
        self, spec: InstanceSpec, secrets: Mapping[str, str], inputs: IO[bytes] | None = None
    ) -> Instance:
        """Deploy as `Provider.deploy` does, after staging `inputs`, which is a trusted archive.

        `secrets` has the values of exactly the secrets that the spec refers to, by the borrower's names. No other
        call carries any, so the scope keeps those that a health check needs. The spec's hash must not change.
        """
        ...

    async def reserve_task(
        self,
        name: str,
        resources: Resources,
        needs: DeviceNeeds,
        max_price: float | None,
        *,
        priority: int,
        preemptible: bool,
    ) -> tuple[DeviceGrant, ...]:
        """Hold resources for a task's instance for 60 s, or until it is deployed or removed. Idempotent.

        Returns:
            The devices that the owner has picked.

        Raises:
            InsufficientCapacity: They exceed a limit, or the owner's own tasks or a nominated one wait for them.
            ProviderRefused: The borrower's tasks were evicted, or the quote exceeds `max_price`.
        """

    async def hold_allocation(self, name: str, duration_s: float) -> float:
        """Let what `reserve_task` holds for an allocation last for a duration from now, or release it with zero.

        Returns:
            The seconds granted: at most `sharing.max_allocation_s`, and zero if nothing is held under that name.

        Raises:
            InsufficientCapacity: It was preempted.
        """
        ...

    async def preempt(
        self,
        name: str,
        resources: Resources,
        needs: DeviceNeeds,
        max_price: float | None,
        *,
        priority: int,
        task_id: str,
    ) -> bool:
        """Stop borrowers' tasks of lower priorities if this one then fits, and nominate it for what they free.

        Returns:
            Whether the task is nominated. The call must be repeated within `NOMINATION_S` for it to remain so.

        Raises:
            InsufficientCapacity: Other work comes first.
            ProviderRefused: As `reserve_task`.
        """
        ...

    async def wait_for_capacity(self, resources: Resources, needs: DeviceNeeds, *, priority: int, count: int) -> None:
        """Return once `reserve_task` would succeed `count` times, or after `CAPACITY_WAIT_S`."""


class ProviderScopes(Protocol):
    """Lookup of the scopes that this node grants to members."""

    async def get_scope(self, member: Member, provider_id: str) -> ProviderScope:
        """Return the scope of an authenticated member on one of this node's providers. Called for every request.

        Raises:
            NotFound: This node does not offer the provider.
            Forbidden: The member may not use it.
        """
        ...
