"""docs/cli.md covers every command, option and exit code."""

from dataclasses import fields
from pathlib import Path

import typer

from iarnet.cli import exit_codes
from iarnet.cli.main import app
from iarnet.cli.program import GLOBAL_OPTIONS
from iarnet.cli.workload_options import WorkloadOptions

TEXT = (Path(__file__).parents[3] / "docs" / "cli.md").read_text()
SAME_AS_UP = {"iarnet node config"}
SAME_AS_RUN = {("iarnet claims create", field.name) for field in fields(WorkloadOptions)}


def commands(group=None, prefix="iarnet"):
    for name, command in (group or typer.main.get_command(app)).commands.items():
        if hasattr(command, "commands"):
            yield from commands(command, f"{prefix} {name}")
        else:
            yield f"{prefix} {name}", command


def row_of(name):
    rows = [line for line in TEXT.splitlines() if line.startswith((f"| `{name}`", f"| `{name} "))]
    assert len(rows) == 1, f"{name} has {len(rows)} rows"
    return rows[0]


def test_every_command_has_a_row_with_all_its_options():
    missing = [
        f"{name} {option}"
        for name, command in commands()
        for parameter in command.params
        if (name, parameter.name) not in SAME_AS_RUN and parameter.name not in ("app_option", "all_apps")
        for option in parameter.opts
        if option.startswith("--") and option != "--help" and name not in SAME_AS_UP and option not in row_of(name)
    ]
    assert missing == []


def test_no_row_describes_removed_command():
    known = {name for name, _ in commands()}
    rows = [line.split("`")[1] for line in TEXT.splitlines() if line.startswith("| `iarnet ")]
    assert [row for row in rows if not any(row == k or row.startswith(f"{k} ") for k in known)] == []
    assert len(rows) == len(known)


def test_global_options_are_documented():
    assert all(f"| `{option}" in TEXT for option in GLOBAL_OPTIONS)


def test_exit_codes_are_documented():
    codes = [value for name, value in vars(exit_codes).items() if name.isupper() and isinstance(value, int)]
    assert [code for code in codes if f"| {code} |" not in TEXT] == []
    assert len(codes) == 13
