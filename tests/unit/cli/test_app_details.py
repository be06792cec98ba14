"""Commands that search and describe applications, and compare revisions."""

import json


def test_description_is_set_and_searched(call) -> None:
    assert call("apps", "set", "idle", "--description", "Nightly reports").exit_code == 0
    found = json.loads(call("apps", "--search", "nightly", "--json").stdout)
    assert [app["name"] for app in found["apps"]] == ["idle"]
    assert "No applications match" in call("apps", "--search", "nightly", "--status", "running").stdout
    assert "InvalidInput" in call("apps", "set", "idle").output


def test_revisions_are_compared(call) -> None:
    assert "same configuration" in call("deployments", "diff", "-a", "shop", "r1", "1").stdout
    assert "has no revision r99" in call("deployments", "diff", "-a", "shop", "r1", "r99").output
