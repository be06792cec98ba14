"""`python -m tools.chaos [FAULTS] [--scenario NAME] [--seed N]`: inject faults during deployments.

The default scenario is `kills`. It runs three fifths of the faults against the `memory` provider, whose instances
cost nothing, and the rest against a Docker engine, concurrently. The exit status is 1 if any change was lost or
failed, or if there are duplicates, orphans or wrong final states. SIGTERM or Ctrl-C stops the run after the changes
in progress, and the report is marked as unfinished. A finished run with enough faults writes its report to
docs/reports/.
"""

import argparse
import secrets
import shutil
import signal
import tempfile
import time
from concurrent.futures import Future, ThreadPoolExecutor, wait
from pathlib import Path
from threading import Event

from tools.chaos.report import progress_line, render_report
from tools.chaos.runner import ChaosResult, run_chaos
from tools.chaos.scenarios import ENVIRONMENTS, SCENARIOS, Scenario

REPORTS = Path(__file__).parents[2] / "docs" / "reports"
PROGRESS_INTERVAL_S = 15.0


def main() -> None:
    parser = argparse.ArgumentParser(prog="make chaos", description=__doc__)
    parser.add_argument(
        "faults", nargs="?", type=int, help="number of faults to inject (default: the minimum for a report)"
    )
    parser.add_argument("--scenario", choices=SCENARIOS, default="kills", help="default: kills")
    parser.add_argument("--seed", type=int, default=secrets.randbelow(1_000_000), help="default: random")
    args = parser.parse_args()
    scenario = SCENARIOS[args.scenario]
    fault_count = args.faults or scenario.min_faults
    print(f"{args.scenario}: {fault_count} faults, seed {args.seed} …", flush=True)
    outcomes = [
        ChaosResult(environment, args.seed, int(fault_count * share))
        for environment, share in scenario.shares.items()
    ]
    _run_all(scenario, outcomes)
    text = render_report(scenario.description, outcomes)
    print(text)
    if fault_count >= scenario.min_faults and all(outcome.finished for outcome in outcomes):
        REPORTS.mkdir(exist_ok=True)
        (REPORTS / scenario.report).write_text(text)
    raise SystemExit(any(outcome.violations or not outcome.finished for outcome in outcomes))


def _run_all(scenario: Scenario, outcomes: list[ChaosResult]) -> None:
    """Run all environments concurrently until they finish or a signal arrives, printing progress periodically."""
    stop, started = Event(), time.monotonic()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    with ThreadPoolExecutor(len(outcomes)) as pool:
        futures: list[Future[None]] = [pool.submit(_run_environment, scenario, outcome, stop) for outcome in outcomes]
        while wait(futures, PROGRESS_INTERVAL_S).not_done:
            for outcome in outcomes:
                print(f"{time.monotonic() - started:5.0f} s  {progress_line(outcome)}", flush=True)
    for future in futures:
        future.result()


def _run_environment(scenario: Scenario, outcome: ChaosResult, stop: Event) -> None:
    """Run one environment. Its logs and data are kept if there are violations."""
    directory = Path(tempfile.mkdtemp(prefix="iarnet-chaos-"))
    with ENVIRONMENTS[outcome.environment](directory) as environment:
        run_chaos(environment, outcome, apps=scenario.apps, stop=stop)
    if outcome.violations:
        print(f"{outcome.environment}: logs and data kept in {directory}", flush=True)
    else:
        shutil.rmtree(directory)


if __name__ == "__main__":
    main()
