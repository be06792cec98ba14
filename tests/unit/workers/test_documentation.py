import sys

import pytest

from workers.process import documentation


@pytest.mark.parametrize(("terminal", "shown"), [(True, "http://here/docs?token=t"), (False, "http://here/docs")])
def test_only_a_terminal_is_told_the_token(monkeypatch: pytest.MonkeyPatch, terminal: bool, shown: str) -> None:
    monkeypatch.setattr(sys.stdout, "isatty", lambda: terminal)
    assert documentation.address("http://here", "t") == shown
