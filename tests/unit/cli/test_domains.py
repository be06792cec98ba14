import json

import pytest

from iarnet.cli.client import ApiClient
from tests.support.traffic.certificate_signer import Signer


def document(result):
    assert result.exit_code == 0, result.output
    return json.loads(result.stdout)


def error_json(result):
    return json.loads(result.stderr.splitlines()[-1])["error"]


def hosts(call):
    return [d["host"] for d in document(call("domains", "--json"))["domains"]]


@pytest.mark.parametrize(
    ("args", "code", "exit_code"),
    [
        (["ls", "nothing"], "NotFound", 4),
        (["ls", "Shop!"], "InvalidInput", 3),
        (["rm", "nothing", "--yes"], "NotFound", 4),
        (["rm", "nothing"], "InvalidInput", 3),
        (["add", "a.localhost", "-a", "nothing", "web"], "NotFound", 4),
        (["add", "a.localhost", "-a", "shop", "wed"], "InvalidComponent", 3),
        (["add", "no host", "-a", "shop", "web"], "InvalidInput", 3),
        (["add", "a.localhost", "-a", "shop", "web", "--port", "81"], "InvalidComponent", 3),
        (["add", "a.localhost", "-a", "shop", "web", "--acme", "--http-only"], "InvalidInput", 3),
        (
            ["add", "a.localhost", "-a", "shop", "web", "--cert", "nowhere.pem", "--key", "nowhere.pem"],
            "InvalidInput",
            3,
        ),
        (
            ["add", "a.localhost", "-a", "shop", "web", "--http-only", "--redirect-to", "a.localhost"],
            "InvalidInput",
            3,
        ),
        (["add", "a.localhost", "-a", "shop", "web", "--replace"], "NotFound", 4),
    ],
)
def test_errors_have_code_and_create_no_domain(call, args, code, exit_code):
    result = call("domains", *args, "--json")
    assert result.exit_code == exit_code, result.output
    assert error_json(result)["code"] == code
    assert error_json(result)["hint"]
    assert hosts(call) == []


def test_adds_lists_replaces_and_removes_domain(call):
    text = call("domains", "create", "-a", "shop", "Shop.localhost", "web", "--http-only").stdout
    assert text == "http://shop.localhost -> shop/web:80: ready\n"
    assert hosts(call) == ["shop.localhost"]
    assert "http://shop.localhost -> web  ready" in call("status", "shop").stdout
    assert [d["url"] for d in document(call("status", "shop", "--json"))["domains"]] == ["http://shop.localhost"]
    assert "shop/web:80" in call("domains", "ls", "shop").stdout
    again = call("domains", "create", "-a", "shop", "shop.localhost", "web", "--http-only", "--json")
    assert (again.exit_code, error_json(again)["code"]) == (5, "AlreadyExists")
    args = (
        "domains",
        "create",
        "-a",
        "shop",
        "shop.localhost",
        "web",
        "--http-only",
        "--redirect-to",
        "www.localhost",
    )
    assert document(call(*args, "--replace", "--json"))["redirect_to"] == "www.localhost"
    assert "-> www.localhost" in call("status", "shop").stdout
    assert call("domains", "rm", "shop.localhost", "--yes").exit_code == 0
    assert hosts(call) == []


def test_internal_ca_prints_browser_warning(call, monkeypatch):
    args = ("domains", "create", "-a", "shop", "own.localhost", "web", "--http-only")
    added = call(*args, "--json")
    assert "iarnet domains ca" not in added.stderr
    monkeypatch.setattr(ApiClient, "post", lambda *_, **__: document(added) | {"certificate": "internal"})
    assert "`iarnet domains ca > iarnet-ca.pem`" in call(*args).stderr
    call("domains", "rm", "own.localhost", "--yes")


def test_uploads_certificate_from_files(call, tmp_path):
    chain, key = Signer().sign("files.localhost", days=5)
    for name, text in (("chain.pem", chain), ("key.pem", key)):
        (tmp_path / name).write_text(text)
    args = ("--cert", str(tmp_path / "chain.pem"), "--key", str(tmp_path / "key.pem"), "--json")
    wrong = call("domains", "create", "-a", "shop", "other.localhost", "web", *args)
    assert error_json(wrong)["code"] == "InvalidCertificate"
    found = document(call("domains", "create", "-a", "shop", "files.localhost", "web", *args))
    assert (found["certificate"], found["state"], found["url"]) == ("uploaded", "ready", "https://files.localhost")
    assert "Upload a new one" in found["warning"]
    assert key not in json.dumps(found)
    call("domains", "rm", "files.localhost", "--yes")
