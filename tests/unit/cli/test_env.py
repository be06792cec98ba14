"""Reading of env files and variable options."""

from pathlib import Path

import pytest

from iarnet.cli.output import ConsoleOutput
from iarnet.cli.session import CliSession
from iarnet.cli.variables import parse_variable_options, read_env_files
from iarnet.errors import InvalidInput


@pytest.fixture
def session(tmp_path: Path) -> CliSession:
    output = ConsoleOutput(as_json=False, environ={})
    return CliSession(output=output, environ={}, cwd=tmp_path, config=None, data_dir=None, server=None, token=None)


def test_env_file_follows_the_compose_syntax(session: CliSession) -> None:
    text = "\ufeff# note\r\nexport A=1 # note\r\nB=\nC='$A'\nD=\"${A}\ntwo\"\nE=\"x='$A'\"\n"
    (session.cwd / "a.env").write_text(text)
    assert read_env_files(session, ["a.env"]) == {"A": "1", "B": "", "C": "$A", "D": "1\ntwo", "E": "x='1'"}


@pytest.mark.parametrize("line", ["hunter2", "A='hunter2", "1hunter2=x", "A=pa$hunter2", "A hunter2"])
def test_invalid_line_is_located_but_not_quoted(session: CliSession, line: str) -> None:
    (session.cwd / "a.env").write_text(f"OK=1\n\n\n{line}\n")
    with pytest.raises(InvalidInput) as refused:
        read_env_files(session, ["a.env"])
    assert refused.value.where == "a.env:4"
    assert "hunter2" not in str(refused.value.details())


def test_options_take_precedence_over_files(session: CliSession) -> None:
    (session.cwd / "plain.env").write_text("A=1\nB=1\nC=1\n")
    (session.cwd / "secret.env").write_text("B=2\nC=2\n")
    assert parse_variable_options(session, ["C=3"], ["plain.env"], ["secret.env"], None) == {
        "env": {"A": "1", "C": "3"},
        "secret_env": {"B": "2"},
    }
