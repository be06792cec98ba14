import json

import pytest


def findings(result):
    [report] = json.loads(result.stdout)["providers"]
    return [(f["action"], f["kind"], f["name"], f["outcome"]) for f in report["findings"]]


def test_dry_run_prints_actions_with_reasons(call):
    shown = call("node", "reconcile", "--dry-run")
    assert shown.exit_code == 0
    assert "memory    instance  iarnet-gone-web-r1-0  gone         remove           gone is gone" in shown.stdout
    assert findings(call("node", "reconcile", "--dry-run", "--remove-volumes", "--json")) == [
        ("remove", "instance", "iarnet-gone-web-r1-0", ""),
        ("remove", "volume", "db/data", ""),
    ]


def test_prints_outcomes(call):
    done = call("node", "reconcile", "--provider", "memory", "--json")
    assert done.exit_code == 0
    assert findings(done)[0] == ("remove", "instance", "iarnet-gone-web-r1-0", "done")
    assert findings(done)[1] == ("keep", "volume", "db/data", "")


def test_volume_removal_needs_confirmation_and_reports_failure(call):
    unconfirmed = call("node", "reconcile", "--remove-volumes")
    assert unconfirmed.exit_code == 3
    assert "--yes" in unconfirmed.stderr
    failed = call("node", "reconcile", "--remove-volumes", "--yes")
    assert failed.exit_code == 1
    assert "in use by another container" in failed.stdout


@pytest.mark.parametrize("how", [["--dry-run"], []])
def test_unknown_provider_is_not_found(call, how):
    rejected = call("node", "reconcile", "--provider", "nowhere", *how, "--json")
    assert rejected.exit_code == 4
    assert json.loads(rejected.stderr)["error"]["code"] == "NotFound"
