"""`iarnet providers policies`, and the options for policies, bids and provider attributes."""

import json
from collections.abc import Callable

import pytest
from typer.testing import Result

from iarnet.cli.placement_options import parse_attributes
from iarnet.errors import InvalidInput
from tests.unit.cli.test_tasks import submit

Call = Callable[..., Result]


def test_policy_is_set_and_reset(call: Call) -> None:
    assert "is energy, instead of the configured default" in call("providers", "policies", "set", "energy").stdout
    refused = call("providers", "policies", "set", "cheapest")
    assert (refused.exit_code, "first-fit, bin-pack" in refused.stderr) == (3, True)
    assert json.loads(call("providers", "policies", "--json").stdout)["policy"] == "energy"
    assert "is default, as configured" in call("providers", "policies", "reset").stdout
    assert "lowest quote" in call("providers", "policies", "ls").stdout


def test_options_and_task_files_set_the_placement(call: Call) -> None:
    options = "--policy cost --max-price 0.5 --affinity a=b --anti-affinity db --data coco --count 2 --spread region"
    expected = {"policy": "cost", "max_price": 0.5, "affinity": ["a=b"], "anti_affinity": ["db"], "data": ["coco"]}
    expected["spread"] = "region"
    assert expected.items() <= submit(call, *options.split(), "busybox")["spec"]["placement"].items()
    text = json.dumps({"tasks": [{"image": "busybox", "count": 2, "placement": expected}]})
    done = call("tasks", "create", "-", "--detach", "--json", stdin=text)
    assert expected.items() <= json.loads(done.stdout)["tasks"][0]["spec"]["placement"].items()


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ("--policy cheapest", "Unknown policy"),
        ("--max-price -1", "not a price"),
        ("--max-price nan", "not a price"),
        ("--spread node", "only to an array"),
        ("--count 2 --spread rack", "node, datacenter, region"),
    ],
)
def test_bad_placement_is_refused(call: Call, options: str, text: str) -> None:
    done = call("run", *options.split(), "busybox")
    assert (done.exit_code, text in done.stderr) == (125, True), done.stderr


def test_attributes_are_changed_one_by_one() -> None:
    changed = parse_attributes(["core_price=0.5", "weight=", "datasets=a,b"], {"weight": 3, "gpu_price": 2})
    assert changed == {"core_price": 0.5, "gpu_price": 2, "datasets": ["a", "b"]}
    for text, message in {"price=1": "Unknown attribute", "weight=nan": "weight", "latitude=1": "together"}.items():
        with pytest.raises(InvalidInput, match=message):
            parse_attributes([text])
