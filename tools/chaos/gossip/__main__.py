"""`python -m tools.chaos.gossip [HISTORIES] [--seed FIRST] [--processes N]`: run simulated gossip histories."""

import argparse
import os
import statistics
import sys
import time
from concurrent.futures import ProcessPoolExecutor

from tools.chaos.gossip.history import run_history
from tools.chaos.gossip.world import Violation


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tools.chaos.gossip", description=__doc__)
    parser.add_argument("histories", nargs="?", type=int, default=10_000)
    parser.add_argument("--seed", type=int, default=0, help="the first seed")
    parser.add_argument("--processes", type=int, default=os.cpu_count())
    args = parser.parse_args()
    started_at = time.monotonic()
    times_s: list[float] = []
    with ProcessPoolExecutor(args.processes) as pool:
        for number, outcome in enumerate(pool.map(try_history, range(args.seed, args.seed + args.histories)), 1):
            if isinstance(outcome, str):
                print(outcome, flush=True)
            else:
                times_s.append(outcome)
            if number % 500 == 0:
                print(f"{number} histories, {number - len(times_s)} violations", flush=True)
    violations = args.histories - len(times_s)
    print(f"{args.histories} histories, {violations} violations, {time.monotonic() - started_at:.0f} s")
    if times_s:
        print(f"simulated time to converge: median {statistics.median(times_s):.1f} s, max {max(times_s):.1f} s")
    sys.exit(1 if violations else 0)


def try_history(seed: int) -> float | str:
    try:
        return run_history(seed)
    except Violation as violation:
        return str(violation)


if __name__ == "__main__":
    main()
