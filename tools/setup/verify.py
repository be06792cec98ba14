"""Run the linters, or set up and run a tier of tests. CONTRIBUTING.md describes the tiers."""

import argparse
import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from paths import Stopwatch, cache_directory, print_progress
from tiers import PROCESSES, ROOT, STAGES, TESTS, find_domain_paths, list_domains, select_journey_groups

PROGRAMS = ROOT / ".venv" / "bin"
SETUP = ROOT / "tools" / "setup"
MACHINE = (sys.executable, str(SETUP / "machine.py"))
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
# Exit statuses of pytest
TESTS_FAILED = 1
NO_TESTS_SELECTED = 5


def main() -> int:
    """Run the command and return a non-zero status if any step failed."""
    parser = argparse.ArgumentParser(description=__doc__, add_help=False, allow_abbrev=False)
    parser.add_argument("command", choices=["check", *STAGES])
    parser.add_argument("--group", default="")
    options, arguments = parser.parse_known_args()
    os.umask(0o022)  # tests run the installed programs as other users too

    if options.group and options.command != "journeys":
        sys.exit("A group can be selected only for `make journeys`.")
    if options.command == "check":
        return run_checks()
    if options.command == "journeys":
        return run_journeys(options.group, arguments)

    arguments = _expand_domains(arguments)
    status = _set_up(options.command, [options.command])
    if status:
        return status
    status = _run_tier(options.command, arguments)
    if options.command == "release" and status in (0, NO_TESTS_SELECTED) and not _names_paths(arguments):
        return _combine_statuses([status, run_journeys("all", _append_coverage(arguments))])
    return status


def run_checks() -> int:
    """Run the linters and the console's unit tests, two at a time. Print any failures, and then return 1."""
    watch = Stopwatch()
    with ThreadPoolExecutor(2) as pool:
        results = dict(zip(CHECKS, pool.map(_run_check, CHECKS), strict=True))
    failed = {" ".join(argv): result.stdout for argv, result in results.items() if result.returncode}
    for name, output in failed.items():
        print_progress(f"--- {name}\n{output.rstrip()}")
    print_progress(f"check   {len(CHECKS) - len(failed)} of {len(CHECKS)} passed ({watch})")
    return 1 if failed else 0


def run_journeys(group: str, arguments: Sequence[str]) -> int:
    """Set up and run a group of journeys. Without a name, run the core group and the one that the commit selects."""
    if _names_paths(arguments):
        sys.exit("For journeys, ARGS takes only options of pytest. Select with GROUP=name, or ARGS='-k word'.")
    try:
        groups = select_journey_groups(group)
    except ValueError as error:
        sys.exit(str(error))
    for name in groups:
        print_progress(f"group   {name} (to run it alone: make journeys GROUP={name})")
    directories = [f"tests/journeys/{name}" for name in groups]
    return _set_up("journeys", groups) or _run_tier("journeys", [*directories, *arguments])


def _names_paths(arguments: Sequence[str]) -> bool:
    """Return whether the arguments begin with a path or a domain, and not with an option."""
    return bool(arguments) and not arguments[0].startswith("-")


def _expand_domains(arguments: Sequence[str]) -> list[str]:
    """Replace the leading names of domains with their directories. Exit if a name is unknown."""
    paths: list[str] = []
    for position, argument in enumerate(arguments):
        if argument.startswith("-"):
            return [*paths, *arguments[position:]]
        path = (ROOT / argument.partition("::")[0]).resolve()
        if path.exists() and path.is_relative_to(TESTS):
            paths.append(argument)
        elif argument.isidentifier() and find_domain_paths(argument):
            paths += find_domain_paths(argument)
        else:
            domains = ", ".join(list_domains())
            sys.exit(f"{argument!r} is neither a path in tests/ nor a domain. The domains include {domains}.")
    return paths


def _set_up(tier: str, prerequisites: Sequence[str]) -> int:
    """Install what the tests need, and return a non-zero status if they should not start."""
    if tier != "test" and os.geteuid() != 0:
        print_progress(f"the tier {tier} needs root, on a disposable machine; `make test` does not")
        return 1

    # Images take longest on a fresh machine, so they build while the steps that need no engine run.
    machine = subprocess.Popen([*MACHINE, "tests", *prerequisites])
    status = _run_script("virtualenv.py")
    if not status and tier == "test":
        status = run_checks()
    elif not status:
        # Otherwise the first browser test would install axe-core and build the console within its own timeout.
        status = _run_script("console.py", "install") or _run_script("console.py", "build")

    # The installation is not interrupted, because that would leave apt's database locked or incomplete.
    is_machine_ready = machine.wait() == 0
    if status:
        print_progress("stopped before the tests: fix the failure above")
        return status
    if is_machine_ready:
        return 0
    if tier != "test" or os.environ.get("CI") == "true":
        print_progress("stopped before the tests: this machine lacks the prerequisite above")
        return 1
    print_progress("continuing without Docker: the one real deployment is skipped")
    return 0


def _run_script(name: str, *arguments: str) -> int:
    return subprocess.run([sys.executable, SETUP / name, *arguments], check=False).returncode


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


def _run_tier(tier: str, arguments: Sequence[str]) -> int:
    """Run the stages of a tier in order. After a failed unit test, the later stage does not start."""
    statuses = []
    for stage in STAGES[tier]:
        print_progress(f"tests   tier {tier}, stage {stage}")
        status = _run_stage(tier, stage, arguments)
        statuses.append(status)
        is_aborted = status not in (0, TESTS_FAILED, NO_TESTS_SELECTED)
        if is_aborted or (stage == "unit" and status == TESTS_FAILED):
            break
    status = _combine_statuses(statuses)
    if status == NO_TESTS_SELECTED:
        print_progress(f"no test of the tier {tier} matches; CONTRIBUTING.md says which tier has which tests")
    return status


def _combine_statuses(statuses: Sequence[int]) -> int:
    """Return the first failure of several runs. A run without tests is a failure only if no other run had any."""
    with_tests = [status for status in statuses if status != NO_TESTS_SELECTED]
    if not with_tests:
        return NO_TESTS_SELECTED
    return next((status for status in with_tests if status), 0)


def _run_stage(tier: str, stage: str, arguments: Sequence[str]) -> int:
    # Without bytecode, every node that a test starts would compile all modules again.
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    host = subprocess.run([*MACHINE, "host"], capture_output=True, text=True, check=False)
    if host.returncode == 0:
        environment["DOCKER_HOST"] = host.stdout.strip()

    options = ["-q", "-ra", "--durations=10", f"--tier={tier}", f"--stage={stage}"]
    # The tests of a file share fixtures, so a file stays on one process.
    options += ["-n", str(PROCESSES[stage]), "--dist=loadfile", "--no-loadscope-reorder"]
    if os.environ.get("CI") == "true":
        options.append("--color=no")
    if stage != STAGES[tier][0]:
        arguments = _append_coverage(arguments)
    argv = [str(PROGRAMS / "python"), "-m", "pytest", *options, *arguments]

    # The tests restore SIGHUP, so under `nohup` only a session of their own protects them from a hangup. They end
    # with this process, because `run` kills its child on an exception.
    is_detached = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    return subprocess.run(argv, cwd=ROOT, env=environment, start_new_session=is_detached, check=False).returncode


def _append_coverage(arguments: Sequence[str]) -> Sequence[str]:
    """Return the arguments for a later run of pytest, which adds its coverage to that of the earlier one."""
    measures_coverage = any(argument.startswith("--cov") for argument in arguments)
    return [*arguments, "--cov-append"] if measures_coverage else arguments


if __name__ == "__main__":
    sys.exit(main())
