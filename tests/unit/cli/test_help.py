"""Layout and content of `--help`."""

import re

import pytest
from typer.main import get_command
from typer.testing import CliRunner

from iarnet.analysis import overrides
from iarnet.analysis.declarations.schedules import SCHEDULE_KEYS
from iarnet.cli.command_tree import HELP_SECTIONS
from tests.support.cli import GROUPS, LEAVES, app

COMMANDS = get_command(app).commands


def help_text(*path: str) -> str:
    result = CliRunner().invoke(app, [*path, "--help"], prog_name="iarnet", env={"COLUMNS": "80"})
    assert result.exit_code == 0, result.output
    return result.stdout


def test_every_command_is_in_exactly_one_section() -> None:
    assert sorted(name for names in HELP_SECTIONS.values() for name in names) == sorted(COMMANDS)
    assert all(f"\n{title}:\n" in help_text() for title in HELP_SECTIONS)


@pytest.mark.parametrize("group", [(), *GROUPS], ids=" ".join)
def test_summaries_fit_on_one_line_at_80_columns(group: tuple[str, ...]) -> None:
    text = help_text(*group)
    assert max(map(len, text.splitlines())) <= 80
    for name, command in (GROUPS[group].commands if group else COMMANDS).items():
        summary = command.help.splitlines()[0]
        assert summary.endswith(".")
        assert re.search(rf"^  {name} +{re.escape(summary)}$", text, re.MULTILINE), name


def test_help_has_no_parser_notation() -> None:
    for path in (*GROUPS, *LEAVES):
        assert re.findall(r"[{}]|\[\[|<\w[\w ]*>|x[<>]=", help_text(*path)) == [], path
    assert "Usage: iarnet logs [OPTIONS] [APP]\n" in help_text("logs")


def test_set_help_lists_every_override_key() -> None:
    text = " ".join(help_text("deploy").split())
    listed = re.search(r"one of: (.*?)\. --secret", text)
    assert listed
    fields, *groups = (part.split(", ") for part in listed[1].split("; "))
    assert set(fields) == set(overrides._FIELD_SETTERS)
    assert {group[0].partition(".")[0]: tuple(key.partition(".")[2] for key in group) for group in groups} == {
        "health": overrides.HEALTH_FIELDS,
        "limits": overrides.LIMIT_FIELDS,
        "build": ("args.NAME",),
        "ejection": overrides.EJECTION_FIELDS,
        "placement": overrides.PLACEMENT_KEYS,
        "schedules": (f"NAME.{SCHEDULE_KEYS[0]}", *SCHEDULE_KEYS[1:]),
        "rollout": overrides.ROLLOUT_KEYS,
    }
