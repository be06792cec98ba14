"""Local search for the generalized assignment problem: lower the total cost of items that are in bins.

The moves are shifts and ejection chains of length two, which include swaps (Yagiura, Ibaraki and Glover, "An ejection
chain approach for the generalized assignment problem", 2004).
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from operator import le
from typing import NamedTuple

# Counted in steps rather than seconds, so that the result is the same on every machine.
_MAX_STEPS = 50_000
_MIN_SAVING = 1e-9


class Option(NamedTuple):
    """An item may go to `provider_id`, where it takes room in `bin`."""

    cost: float
    provider_id: str
    bin: str


@dataclass(eq=False)
class Item:
    """Something that has the place `chosen`. Its `options` are sorted by cost."""

    size: Sequence[int]
    options: Sequence[Option]
    chosen: Option


def reduce_cost(items: Sequence[Item], room: Mapping[str, Sequence[float]]) -> None:
    """Change the `chosen` options of items for as long as that saves cost. `room` is what each bin has left."""
    search = _Search(items, room)
    while sum(search.improve(item) for item in items):
        pass


class _Search:
    def __init__(self, items: Sequence[Item], room: Mapping[str, Sequence[float]]) -> None:
        self._room = {bin: list(amounts) for bin, amounts in room.items()}
        self._contents: defaultdict[str, list[Item]] = defaultdict(list)
        self._steps = 0
        for item in items:
            self._contents[item.chosen.bin].append(item)

    def improve(self, item: Item) -> bool:
        """Move an item to a cheaper option, if need be in place of another item. Return whether it has moved."""
        before = item.chosen
        if self._steps > _MAX_STEPS or item.options[0].cost >= before.cost:
            return False
        self._take_out(item)
        for option in item.options:
            if (saving := before.cost - option.cost) < _MIN_SAVING:
                break
            if self._fits(item, option) or self._eject(item, option, saving):
                self._put_in(item, option)
                return True
        self._put_in(item, before)
        return False

    def _eject(self, item: Item, option: Option, saving: float) -> bool:
        """Make room for an item by the cheapest move of another one, unless that costs all of the saving."""
        best: tuple[Item, Option] | None = None
        room = self._room[option.bin]
        for other in self._contents[option.bin]:
            self._steps += 1
            if any(need > left + held for need, left, held in zip(item.size, room, other.size, strict=True)):
                continue
            for target in other.options:
                if (extra := target.cost - other.chosen.cost) > saving - _MIN_SAVING:
                    break
                if target.bin != option.bin and self._fits(other, target):
                    best, saving = (other, target), extra
                    break
        if best:
            self._take_out(best[0])
            self._put_in(*best)
        return best is not None

    def _fits(self, item: Item, option: Option) -> bool:
        self._steps += 1
        return all(map(le, item.size, self._room[option.bin]))

    def _take_out(self, item: Item) -> None:
        bin = item.chosen.bin
        self._contents[bin].remove(item)
        self._room[bin] = [left + need for left, need in zip(self._room[bin], item.size, strict=True)]

    def _put_in(self, item: Item, option: Option) -> None:
        item.chosen = option
        self._contents[option.bin].append(item)
        self._room[option.bin] = [left - need for left, need in zip(self._room[option.bin], item.size, strict=True)]
