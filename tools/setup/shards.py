"""Divide the test files into shards of similar duration. As a program, update the durations from the last runs."""

import json
import re
import sys
from collections.abc import Mapping
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DURATIONS = ROOT / "tests" / "durations.json"
"""Seconds per test file, including fixtures. Its slow tests have a key of their own, `FILE slow`."""
MEASUREMENTS = Path("build", "durations")
"""Each shard writes here, because a change to `DURATIONS` would move files between the shards that follow."""


def parse_shard(text: str) -> tuple[int, int]:
    """Return the number and the count in `i/n`. Raises `ValueError` unless 1 <= i <= n."""
    found = re.fullmatch(r"([0-9]{1,3})/([0-9]{1,3})", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise ValueError(f"Invalid shard {text!r}. Use i/n with 1 <= i <= n <= 999, for example SHARD=3/10.")
    return int(found[1]), int(found[2])


def split_files(seconds: Mapping[str, float], count: int) -> list[list[str]]:
    """Assign each file, longest first, to the shortest of `count` shards (Graham's LPT rule, 1969)."""
    shards: list[list[str]] = [[] for _ in range(count)]
    for file in sorted(seconds, key=lambda file: (-seconds[file], file)):
        min(shards, key=lambda shard: sum(seconds[each] for each in shard)).append(file)
    return shards


def update_durations() -> None:
    """Merge the measurements into the committed durations, and drop the files that no longer exist."""
    measurements = sorted((ROOT / MEASUREMENTS).glob("*.json"), key=lambda path: path.stat().st_mtime)
    if not measurements:
        sys.exit(f"{MEASUREMENTS} has no measurements. Run `make test-all SHARD=i/n` first.")
    merged = {
        key: value for path in (DURATIONS, *measurements) for key, value in json.loads(path.read_text()).items()
    }
    kept = {key: max(1, round(value)) for key, value in merged.items() if (ROOT / key.split()[0]).exists()}
    DURATIONS.write_text(json.dumps(kept, indent=2, sort_keys=True) + "\n")


if __name__ == "__main__":
    update_durations()
