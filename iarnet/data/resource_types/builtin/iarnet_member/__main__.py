"""The entry point of `iarnet-member`."""

import argparse
import json
import logging
import os
import sys

from . import commands
from .settings import MemberError, Settings
from .status import build_status


def main(argv: list[str]) -> int:
    """Run a command and return its exit status. The reason for a failure is the last line on stderr."""
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s: iarnet-member: %(message)s")
    try:
        settings = Settings.from_environment(os.environ)  # noqa: TID251
        if argv[:1] == ["postgres"]:
            from .postgres import execute_server

            execute_server(settings, argv[1:])
        _run_command(settings, _build_parser().parse_args(argv))
    except MemberError as error:
        print(error, file=sys.stderr)
        return 1
    return 0


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="iarnet-member", description="Run a member of a replicated PostgreSQL.")
    parsers = parser.add_subparsers(dest="command", required=True)
    parsers.add_parser("run", help="run etcd and Patroni")
    parsers.add_parser("status", help="print the state of the cluster as JSON")
    for name, timeout_s, summary in (
        ("wait", 600, "wait until writes are accepted and every member is current"),
        ("step-down", 45, "prepare this member to stop while the others go on"),
        ("leave", 45, "step down and give up this member's vote"),
        ("promote", 45, "switch over to this member"),
    ):
        command = parsers.add_parser(name, help=summary)
        command.add_argument("--timeout", type=float, default=timeout_s, help="seconds to wait without progress")
        if name == "wait":
            command.add_argument("members", nargs="*", help="wait only for these members")
    return parser


def _run_command(settings: Settings, arguments: argparse.Namespace) -> None:
    if arguments.command == "run":
        from .supervisor import run_member

        run_member(settings)
    elif arguments.command == "status":
        print(json.dumps(build_status(commands.survey_cluster(settings))))
    elif arguments.command == "wait":
        commands.wait_until_current(settings, arguments.timeout, arguments.members)
    else:
        actions = {
            "step-down": commands.step_down,
            "leave": commands.leave_cluster,
            "promote": commands.promote_member,
        }
        actions[arguments.command](settings, arguments.timeout)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
