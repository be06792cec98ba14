"""Workloads under the storage guard, and the reporting of their sizes."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass

from iarnet.models.instance import Instance
from iarnet.models.provider import UsageSample
from iarnet.providers.base import StorageControl


@dataclass(frozen=True)
class StorageWorkload:
    """An instance that can be stopped for filling a disk.

    Attributes:
        request_bytes: 0 if it has requested no storage.
        record_stop: Called before it is killed, with its `storage_stop` set.
        borrower: The owner label of another member's instance.
    """

    provider: StorageControl
    name: str
    request_bytes: int
    record_stop: Callable[[Instance], Awaitable[None]]
    borrower: str = ""

    @property
    def key(self) -> str:
        """A name that is unique on the disk."""
        return f"{self.borrower}/{self.name}"


def add_storage_usage(samples: Iterable[UsageSample], sizes: Mapping[str, Mapping[str, int]]) -> list[UsageSample]:
    """Add a result of `measure_storage` to samples. A shared volume is divided, so that a sum counts it once."""
    samples = [*samples]
    running = {each.instance: sizes[each.instance] for each in samples if each.instance in sizes}
    users = Counter(path for each in running.values() for path in each)
    totals = {name: sum(size // users[path] for path, size in each.items()) for name, each in running.items()}
    return [each.model_copy(update={"storage_bytes": totals.get(each.instance)}) for each in samples]
