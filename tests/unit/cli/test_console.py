"""`iarnet open --console` prints a sign-in link only if it works."""

from tests.unit.cli.conftest import TOKEN, RunningNode


def test_prints_the_sign_in_link(node: RunningNode) -> None:
    assert node.call("open", "--console", COLUMNS="20").stdout == f"{node.url}/ui/#token={TOKEN}\n"


def test_wrong_token_gives_no_link(node: RunningNode) -> None:
    result = node.call("--token", "wrong", "open", "--console")
    assert (result.exit_code, result.stdout, "invalid token" in result.stderr) == (3, "", True)
