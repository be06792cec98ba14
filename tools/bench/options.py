"""Workload size options for the benchmarks."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Options:
    """Benchmark sizing. A `scale` of 1 is the workload that the goals refer to; smaller values are smoke tests."""

    scale: float = 1.0

    @property
    def rounds(self) -> int:
        return 7 if self.scale >= 1 else 3 if self.scale >= 0.5 else 1

    @property
    def round_s(self) -> float:
        """The duration of one round of requests."""
        return max(1.0, 5 * self.scale)

    @property
    def idle_timeout_s(self) -> float:
        """The maximum time to wait for an idle machine before a round."""
        return 20 * self.scale

    def scaled(self, full_size: int) -> int:
        return max(1, int(full_size * self.scale))

    def log(self, line: str) -> None:
        print(f"  {line}", flush=True)
