"""Run the linters or a test tier: `verify.py check | quick | test | journeys | test-all [pytest arguments]`."""

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from paths import Stopwatch, cache_directory, print_progress
from shards import parse_shard

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = ROOT / ".venv" / "bin"
MACHINE = (sys.executable, str(ROOT / "tools" / "setup" / "machine.py"))
CONSOLE = ("python", "tools/setup/console.py")
CHECKS = (
    # Slowest first. The mypy cache is outside the repository, so a fresh clone benefits from it.
    ("mypy", "--strict", f"--cache-dir={cache_directory() / 'mypy'}"),
    (*CONSOLE, "check"),
    (*CONSOLE, "test"),
    ("ruff", "check"),
    ("ruff", "format", "--check"),
    ("lint-imports", "--no-logo"),
    ("deptry", "--no-ansi", "."),
)
MACHINE_OPTIONS = {"test": ["--tests"], "journeys": ["--journeys"], "test-all": ["--all"]}


def main() -> int:
    """Run the command and return a non-zero status if any step failed."""
    command, arguments = sys.argv[1], sys.argv[2:]
    if command == "check":
        return bool(run_checks())
    needs_checks = _read_shard_number(arguments) == 1 and command != "journeys"
    os.umask(0o022)  # tests run the installed programs as other users too
    # Images take longest on a fresh machine, so they build while the steps that need no engine run.
    options = MACHINE_OPTIONS.get(command)
    machine = subprocess.Popen([*MACHINE, "all", *options]) if options else None
    venv = subprocess.run([sys.executable, ROOT / "tools" / "setup" / "virtualenv.py"], check=False)
    failed = run_checks() if needs_checks and not venv.returncode else []
    # Otherwise the first browser test would build the console within its own timeout.
    if machine and subprocess.run([sys.executable, CONSOLE[1], "build"], cwd=ROOT, check=False).returncode:
        failed.append("console build")
    if machine and machine.wait() and not _allow_missing_engine():
        failed.append("machine")
    status = venv.returncode or _run_tests(command, arguments)
    if failed:
        print_progress(f"failed before the tests: {', '.join(failed)}")
    return status or bool(failed)


def run_checks() -> list[str]:
    """Run the linters and the console's unit tests, two at a time; print and return those that fail."""
    watch = Stopwatch()
    with ThreadPoolExecutor(2) as pool:
        results = dict(zip(CHECKS, pool.map(_run_check, CHECKS), strict=True))
    failed = {" ".join(argv): result.stdout for argv, result in results.items() if result.returncode}
    for name, output in failed.items():
        print_progress(f"--- {name}\n{output.rstrip()}")
    print_progress(f"check   {len(CHECKS) - len(failed)} of {len(CHECKS)} passed ({watch})")
    return list(failed)


def _read_shard_number(arguments: Sequence[str]) -> int:
    """Return i of `--shard=i/n`, by default 1. Exit if it is invalid, before minutes are spent on the setup."""
    text = next((each.removeprefix("--shard=") for each in arguments if each.startswith("--shard=")), "1/1")
    try:
        return parse_shard(text)[0]
    except ValueError as error:
        sys.exit(str(error))


def _run_check(argv: Sequence[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [PROGRAMS / argv[0], *argv[1:]],
        cwd=ROOT,
        env={**os.environ, "NO_COLOR": "1"},
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        check=False,
    )


def _allow_missing_engine() -> bool:
    """Let a developer without Docker run the other tests. In CI a missing prerequisite is a failure."""
    print_progress("machine setup failed: tests with missing prerequisites are skipped")
    return os.environ.get("CI") != "true"


def _run_tests(tier: str, arguments: Sequence[str]) -> int:
    # Without bytecode, every node that a test starts would compile all modules again.
    environment = {k: v for k, v in os.environ.items() if k != "PYTHONDONTWRITEBYTECODE"}
    host = subprocess.run([*MACHINE, "host"], capture_output=True, text=True, check=False)
    if host.returncode == 0:
        environment["DOCKER_HOST"] = host.stdout.strip()
    color = ["--color=no"] if os.environ.get("CI") == "true" else []
    # The tests of a file share a node, so a file stays on one process. Unit tests are CPU-bound; the others wait a
    # lot, so a third process helps on two cores. A fourth causes timeouts. `ARGS="-n 0"` overrides this.
    # A single journey fills two cores.
    parallel = ["-n", {"quick": "2", "journeys": "0"}.get(tier, "3"), "--dist", "loadfile", "--no-loadscope-reorder"]
    options = ["-q", "-ra", "--durations=10", f"--tier={tier}", *parallel, *color]
    argv = [str(PROGRAMS / "python"), "-m", "pytest", *options, *arguments]
    # The tests restore SIGHUP, so under `nohup` only a session of their own protects them from a hangup. They end
    # with this process, because `run` kills its child on an exception.
    is_detached = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    return subprocess.run(argv, cwd=ROOT, env=environment, start_new_session=is_detached, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
