import json
import os
import signal
import subprocess
import sys
import threading
from contextlib import nullcontext

import httpx
import pytest
from typer.testing import CliRunner

from iarnet.cli.arguments import is_app_name, parse_key_values, parse_replica_counts, to_repository_url
from iarnet.cli.client import ApiClient
from iarnet.cli.output import prefix_with_component_name
from iarnet.errors import InvalidInput
from iarnet.runtime.address_file import publish_address
from tests.support.cli import app
from tests.support.providers.registries import REJECTED_PASSWORD
from workers.process.data_directory import lock_data_directory


def document(result):
    return json.loads(result.stdout)


def error_json(result):
    return json.loads(result.stderr.splitlines()[-1])["error"]


@pytest.mark.parametrize(
    ("args", "code", "exit_code"),
    [
        (["status", "nothing"], "NotFound", 4),
        (["logs", "nothing"], "NotFound", 4),
        (["logs", "shop", "-c", "nothing"], "NotFound", 4),
        (["apps", "events", "nothing"], "NotFound", 4),
        (["deployments", "why", "shop", "-c", "nothing"], "NotFound", 4),
        (["deploy", "nothing"], "NotFound", 4),
        (["rollback", "shop", "--revision", "9"], "NotFound", 4),
        (["env", "secrets", "rm", "nothing", "--yes"], "NotFound", 4),
        (["providers", "rm", "nothing", "--yes"], "NotFound", 4),
        (["deployments", "replay", "change.gone"], "NotFound", 4),
        (["apps", "start", "idle"], "Conflict", 5),
        (["retry", "idle"], "Conflict", 5),
        (["deployments", "cancel", "shop"], "Conflict", 5),
        (["status", "Shop!"], "InvalidInput", 3),
        (["deploy", "shop", "--set", "web"], "InvalidInput", 3),
        (["deploy", "shop", "--set", "a=1", "--set", "a=2"], "InvalidInput", 3),
        (["deploy", "shop", "--set", "bad key=1"], "InvalidInput", 3),
        (["deploy", "shop", "--on-failure", "panic"], "InvalidInput", 3),
        (["deploy", "shop", "--name", "other"], "InvalidInput", 3),
        (["deploy", "ext::sh -c id"], "InvalidUrl", 3),
        (["apps", "import", "https://ann:hunter2@example.org/x.git"], "InvalidUrl", 3),
        (["deploy", "shop", "--set", "web.memory=512"], "InvalidInput", 3),
        (["admin", "quotas", "set", "default", "--memory", "16"], "InvalidInput", 3),
        (["admin", "quotas", "set", "default", "--storage", "100"], "InvalidInput", 3),
        (["admin", "quotas", "set", "default", "--bandwidth", "100"], "InvalidInput", 3),
        (["scale", "-a", "shop", "web=many"], "InvalidInput", 3),
        (["scale", "-a", "shop", "web"], "InvalidInput", 3),
        (["apps", "rm", "shop"], "InvalidInput", 3),
        (["env", "secrets", "set", "empty"], "InvalidInput", 3),
        (["logs", "shop", "--build"], "InvalidInput", 3),
        (["logs", "shop", "-c", "web", "--build", "--search", "step"], "InvalidInput", 3),
        (["logs", "shop", "--since", "yesterday"], "InvalidInput", 3),
        (["apps", "availability", "nothing"], "NotFound", 4),
        (["analyze", "idle"], "NothingToRun", 3),
        (["analyze", "./not-there"], "InvalidUrl", 3),
        (["providers", "create", "x", "tcp://h:1", "--config-value", "ca_cert=@/not/there"], "InvalidInput", 3),
        (["providers", "create", "x"], "InvalidInput", 3),
        (["providers", "create", "x", "--kubeconfig", "/not/there"], "InvalidInput", 3),
        (["providers", "create", "x", "--kube-context", "production"], "InvalidInput", 3),
        (["providers", "create", "x", "tcp://h:1", "--limit", "ram=1Gi"], "InvalidInput", 3),
        (["providers", "create", "x", "tcp://h:1", "--limit", "memory=lots"], "InvalidInput", 3),
    ],
)
def test_errors_have_code_and_exit_code_without_traceback(call, args, code, exit_code):
    result = call(*args, "--json", stdin="")
    assert (error_json(result)["code"], result.exit_code) == (code, exit_code)
    assert "hunter2" not in result.output
    as_text = call(*args, stdin="")
    assert as_text.exit_code == exit_code
    assert f"[{code}]" in as_text.stderr
    assert "Traceback" not in as_text.output


def test_exec_passes_arguments_and_exit_code(call, monkeypatch):
    assert call("exec", "-a", "shop", "web", "ls").exit_code == 5, "the component is not running"
    rejected = call("exec", "-a", "shop", "--component", "web", "ls")
    assert (rejected.exit_code, "iarnet exec COMPONENT COMMAND" in rejected.stderr) == (2, True)
    request = []

    def post(_node, *path, body, **_):
        request.append((path[-2:], body["command"]))
        return {"exit_code": 3, "output": "no\n"}

    monkeypatch.setattr(ApiClient, "post", post)
    ran = call("--json", "exec", "-a", "shop", "web", "echo", "-i", "--json", "--", "hello")
    assert (ran.exit_code, document(ran)) == (3, {"exit_code": 3, "output": "no\n"})
    assert request == [(("web", "exec"), ["echo", "-i", "--json", "--", "hello"])]
    call("--json", "exec", "-a", "shop", "web", "--", "ls", "-l")
    assert request[-1] == (("web", "exec"), ["ls", "-l"])


@pytest.mark.parametrize(
    "args", [["rollback"], ["frobnicate"], ["status", "shop", "--frob"], ["logs", "shop", "--tail", "x"]]
)
def test_usage_error_exits_with_2(call, args):
    assert call(*args).exit_code == 2


def test_groups_default_to_ls(call):
    for group in ("apps", "env secrets", "providers", "domains routes", "domains"):
        assert call(*group.split()).output == call(*group.split(), "ls").output, group
    assert call("status").stdout == call("apps").stdout
    assert call("deployments", "revisions").exit_code == 2


@pytest.mark.parametrize(("typed", "offered"), [("env", "secrets"), ("domains", "create"), ("ps", "")])
def test_shell_completes_subcommands(monkeypatch, typed, offered):
    request = {"_IARNET_COMPLETE": "complete_bash", "COMP_WORDS": f"iarnet {typed} ", "COMP_CWORD": "2"}
    for name, value in request.items():
        monkeypatch.setenv(name, value)
    result = CliRunner().invoke(app, [], prog_name="iarnet")
    assert result.exit_code == 0, result.output
    assert offered in result.stdout


def test_reports_missing_dead_and_invalid_server(node, tmp_path, free_port):
    nowhere = node.call("status", "shop", "--data-dir", str(tmp_path))
    assert (nowhere.exit_code, "iarnet up" in nowhere.stderr) == (6, True)
    dead = node.call("status", "shop", "--server", f"http://127.0.0.1:{free_port}", "--token", "t")
    assert (dead.exit_code, "node is unreachable" in dead.stderr) == (6, True)
    odd = node.call("status", "shop", "--server", "gopher://x", "--token", "t", "--json")
    assert (odd.exit_code, error_json(odd)["code"]) == (3, "InvalidInput")
    elsewhere = node.call("status", "shop", "--server", f"{node.url}/elsewhere", "--token", "correct-horse", "--json")
    assert elsewhere.exit_code in (3, 4)


def test_local_token_is_not_sent_to_other_server(node):
    result = node.call("status", "shop", "--server", "http://localhost:1", "--json")
    assert (result.exit_code, error_json(result)["code"]) == (3, "Unauthorized")
    assert node.call("status", "shop", "--server", node.url).exit_code == 0


@pytest.mark.parametrize("restarting", [False, True])
def test_stale_address_is_not_contacted(node, tmp_path, restarting):
    (tmp_path / "token").touch(mode=0o600)
    (tmp_path / "token").write_text("correct-horse")
    (tmp_path / "address").write_text(node.url)  # the server would accept the token
    with lock_data_directory(tmp_path) if restarting else nullcontext():
        stale = node.call("status", "shop", "--data-dir", str(tmp_path))
        assert (stale.exit_code, "No local node is running" in stale.stderr) == (6, True)
        named = node.call("status", "shop", "--data-dir", str(tmp_path), "--server", node.url, "--json")
        assert (named.exit_code, error_json(named)["code"]) == (3, "Unauthorized")
        with publish_address(tmp_path / "address", node.url):
            assert node.call("status", "shop", "--data-dir", str(tmp_path)).exit_code == 0


def test_rejects_world_readable_or_wrong_token(node, tmp_path):
    (tmp_path / "token").write_text("correct-horse")
    (tmp_path / "token").chmod(0o644)
    with publish_address(tmp_path / "address", node.url):
        loose = node.call("status", "shop", "--data-dir", str(tmp_path))
    assert (loose.exit_code, "chmod 600" in loose.stderr) == (3, True)
    wrong = node.call("status", "shop", "--json", IARNET_TOKEN="wrong")
    assert (wrong.exit_code, error_json(wrong)["code"]) == (3, "Unauthorized")


def test_ignores_unrelated_config_file(node, tmp_path, monkeypatch):
    (tmp_path / "config.yaml").write_text("theirs: 1")
    monkeypatch.chdir(tmp_path)
    assert node.call("status", "shop").exit_code == 0
    assert node.call("node", "config").exit_code == 0
    assert node.call("status", "shop", "--config", "config.yaml").exit_code == 3


def test_deploy_follows_run_and_prints_addresses(call):
    assert call("env", "secrets", "set", "shop/t", stdin="x").exit_code == 0
    result = call(
        "deploy", "shop", "--set", "web.env.X=a=b", "--secret", "web.env.T=shop/t", "-c", "web", "--no-fetch"
    )
    assert result.exit_code == 0
    assert "shop: deploy succeeded in 1.5 s" in result.stdout
    assert "http://localhost:20080" in result.stdout
    request = json.loads(next(line for line in result.stdout.splitlines() if line.startswith("note: "))[6:])
    assert request["settings"] == {"web.env.X": "a=b"}
    assert request["secrets"] == {"web.env.T": "shop/t"}
    assert request["components"] == ["web"]
    assert request["fetch"] is False


def test_deploy_json_is_one_document(call):
    found = document(call("deploy", "shop", "--json"))
    assert found["workflow_id"] == "change.shop"
    assert found["progress"]["status"] == "succeeded"
    assert found["result"]["addresses"] == {"web": "http://localhost:20080"}


def test_deploy_url_imports_first(call):
    result = call("deploy", "https://example.org/brand-new.git", "--json")
    assert result.exit_code == 0
    assert document(result)["workflow_id"] == "change.brand-new"
    assert [a["name"] for a in document(call("apps", "ls", "--json"))["apps"]].count("brand-new") == 1


def test_warns_about_uncommitted_changes(call, tmp_path):
    directory = tmp_path / "forgetful"
    git = ["git", "-C", str(directory), "-c", "user.name=x", "-c", "user.email=x@example.org"]
    for words in (["init", "-q"], ["commit", "-q", "--allow-empty", "-m", "first"]):
        directory.mkdir(exist_ok=True)
        subprocess.run([*git, *words], check=True)
    assert "committed" not in call("apps", "import", directory.as_uri()).stderr
    (directory / "page.html").touch()
    head = subprocess.run([*git, "rev-parse", "HEAD"], check=True, capture_output=True, text=True).stdout[:12]
    for command in ("deploy", "plan", "retry"):
        stderr = call(command, "forgetful").stderr
        assert f"1 file has uncommitted changes; only {head} is deployed." in stderr, command
    assert "committed" not in call("deploy", "forgetful", "--no-fetch").stderr


def test_failed_deployment_prints_component_hint_and_log(call):
    result = call("deploy", "shop", "--set", "web.env.HOW=fail")
    assert result.exit_code == 1
    assert "error: web: exited with 3  [InstanceExited]" in result.stderr
    assert "hint:  read its log" in result.stderr
    assert "| Traceback" in result.stderr
    assert "\x1b" not in result.output
    as_json = call("deploy", "shop", "--set", "web.env.HOW=fail", "--json")
    assert document(as_json)["progress"]["failure"]["code"] == "InstanceExited"
    assert error_json(as_json)["component"] == "web"


@pytest.mark.parametrize(
    ("args", "hint"),
    [
        (["deploy", "shop", "--secret", "TOKEN=shop/mail"], "Use `--secret web.env.TOKEN=shop/mail`."),
        (
            ["plan", "shop", "--set", "GREETING=good day"],
            "Use `--set 'web.env.GREETING=good day'`. For the whole application, use `--env GREETING=VALUE`.",
        ),
        (["retry", "shop", "--set", "api.DEBUG=1"], "Use `--set api.env.DEBUG=1`."),
        (["deploy", "shop", "--set", "replicas=2"], "Use `--set web.replicas=2`."),
        (["deploy", "shop", "--set", "web.memory=512"], "Use `--set web.memory=512Mi`."),
        (
            ["deploy", "https://example.org/x.git", "--set", "DEBUG=1"],
            "Use `--set COMPONENT.env.DEBUG=1`. For the whole application, use `--env DEBUG=VALUE`.",
        ),
        (["deploy", "shop", "--secret", "TOKEN"], "Use --secret web.env.TOKEN=name."),
        (["scale", "-a", "shop", "web", "2"], "Use web=2."),
    ],
)
def test_malformed_override_gets_corrected_hint(call, args, hint):
    rejected = error_json(call(*args, "--json"))
    assert (rejected["code"], rejected["hint"]) == ("InvalidInput", hint)


def test_failed_deployment_lists_stored_overrides(node):
    def store_port(port):
        headers = {"Authorization": f"Bearer {(node.data_dir / 'token').read_text()}"}
        settings = f"{node.url}/api/v1/apps/shop/settings"
        httpx.patch(settings, json={"values": {"web.port": port}}, headers=headers).raise_for_status()

    expected = "which the next deployment applies: web.port. Remove one with `iarnet deploy shop --set web.port=`."
    store_port("9999")
    assert expected in node.call("deploy", "shop", "--set", "web.env.HOW=fail").stderr
    store_port(None)
    assert "Overrides still" not in node.call("deploy", "shop", "--set", "web.env.HOW=fail").stderr


def test_detached_deployment_blocks_changes_until_cancelled(call):
    started = document(call("deploy", "shop", "--set", "web.env.HOW=hang", "--detach", "--json"))
    assert started["workflow_id"] == "change.shop"
    second = call("apps", "stop", "shop", "--json")
    assert (second.exit_code, error_json(second)["code"]) == (5, "ChangeInProgress")
    assert call("deployments", "cancel", "shop").exit_code == 0


def test_cancelled_deployment_exits_with_7(node):
    follower = CliProcess(node, "deploy", "shop", "--set", "web.env.HOW=hang")
    assert follower.wait_for("shop/web: starting (waiting for port 80)")
    assert node.call("deployments", "cancel", "shop").exit_code == 0
    assert follower.wait_for_exit() == 7


def test_ctrl_c_detaches_from_run(node):
    follower = CliProcess(node, "deploy", "shop", "--set", "web.env.HOW=hang")
    assert follower.wait_for("shop/web: starting")
    follower.process.send_signal(signal.SIGINT)
    assert follower.wait_for_exit() == 130
    text = "\n".join(follower.lines)
    assert "continues in the background" in text
    assert "iarnet deployments cancel shop" in text
    assert "Traceback" not in text
    assert node.call("deployments", "cancel", "shop").exit_code == 0


@pytest.mark.parametrize(
    ("args", "cause"),
    [
        (["apps", "stop", "shop"], "stop"),
        (["apps", "start", "shop"], "start"),
        (["retry", "shop"], "retry"),
        (["retry", "shop", "--set", "web.env.A=1"], "retry"),
        (["rollback", "shop", "--revision", "1"], "rollback"),
        (["scale", "-a", "shop", "web=3"], "scale"),
        (["apps", "rm", "idle", "--yes", "--delete-data"], "delete"),
    ],
)
def test_each_command_requests_its_change(call, args, cause):
    result = call(*args, "--json")
    assert result.exit_code == 0, result.stderr
    request = json.loads(document(result)["result"]["notes"][0])
    assert request["cause"] == cause
    assert request.get("keep_data", True) is (cause != "delete")


def test_removal_keeps_volumes(call):
    result = call("apps", "rm", "idle", "--yes", "--json")
    request = json.loads(document(result)["result"]["notes"][0])
    assert (request["cause"], request.get("keep_data", True)) == ("delete", True)


def test_retry_says_what_it_repeats(call):
    assert "Retrying deployment shop." in call("retry", "shop").stderr


def test_retry_fetches_by_default_only_without_overrides(call):
    def fetches(*args):
        return json.loads(document(call("retry", "shop", *args, "--json"))["result"]["notes"][0]).get("fetch", True)

    assert (fetches(), fetches("--no-fetch")) == (True, False)
    assert (fetches("--set", "web.env.A=1"), fetches("--set", "web.env.A=1", "--fetch")) == (False, True)


def test_retry_with_override_deploys_app_that_was_never_deployed(call):
    assert call("apps", "import", "https://example.org/unplanned.git").exit_code == 0
    assert call("retry", "unplanned").exit_code == 5
    assert call("retry", "unplanned", "--set", "web.memory=64Mi").exit_code == 0


@pytest.mark.parametrize("revision", ["r1", "1"])
def test_revision_is_accepted_with_and_without_prefix(call, revision):
    result = document(call("rollback", "shop", "--revision", revision, "--json"))["result"]
    assert json.loads(result["notes"][0])["revision"] == 1
    route = document(
        call("domains", "routes", "create", "-a", "shop", "web", "--path", "/r", "--to", f"web@{revision}", "--json")
    )
    assert call("domains", "routes", "rm", route["id"], "--yes").exit_code == 0
    assert route["to"][0]["revision"] == 1


@pytest.mark.parametrize("revision", ["r0", "0", "r", "rr1", "latest"])
def test_malformed_revision_is_usage_error(call, revision):
    assert call("rollback", "shop", "--revision", revision).exit_code == 2


def test_status_shows_only_tail_of_failure_log(call, monkeypatch):
    status = document(call("status", "shop", "--json"))
    log = [f"line {number}" for number in range(30)]
    failure = {"code": "InstanceExited", "message": "exited", "component": "web", "hint": "", "log": log}
    status["deployment"]["failure"] = failure
    monkeypatch.setattr(ApiClient, "get", lambda _, *path, **__: status["usage"] if "usage" in path else status)

    shown = [line for line in call("status", "shop").stdout.splitlines() if line.startswith("  | ")]

    assert shown == ["  | (22 earlier lines omitted; see `iarnet logs shop`)", *(f"  | {line}" for line in log[22:])]


def test_status_lists_each_provider_of_a_component_once(call, monkeypatch):
    status = document(call("status", "shop", "--json"))
    status["components"][0]["instances"] = [{"provider_id": id, "state": "running"} for id in ("a", "b", "a")]
    monkeypatch.setattr(ApiClient, "get", lambda _, *path, **__: status["usage"] if "usage" in path else status)

    assert "  a, b  " in call("status", "shop").stdout


def test_restart_requires_running_instance(call):
    result = call("apps", "restart", "shop", "-c", "web", "--json")
    assert (result.exit_code, error_json(result)["code"]) == (5, "Conflict")


def test_import_prints_commit(call):
    result = call("apps", "import", "https://example.org/fresh.git")
    assert "Imported fresh at eeeeeeeeeeee. Deploy it with `iarnet deploy fresh`" in result.stdout


def test_status_apps_plan_and_why_print_text(call):
    assert "https://example.org/shop.git" in call("apps", "ls").stdout
    assert "deploy succeeded" in call("apps", "ls").stdout
    status = call("status", "shop").stdout
    assert "last deployment: deploy succeeded" in status
    assert all(word in status for word in ("shop", "web", "0/1"))
    assert all(word in status for word in ("requests", "12.5/s", "0.4%", "8.2 ms", "20 ms"))
    assert "requests" not in call("status", "idle").stdout
    assert "r1        running  cccccccccccc" in call("deployments", "revisions", "shop").stdout
    assert "shop.1" in call("deployments", "ls", "shop").stdout
    assert "shop.1" in call("deployments", "ls").stdout
    plan = call("plan", "shop", "--set", "web.replicas=2").stdout
    assert all(word in plan for word in ("r1 -> r2", "iarnet-shop-web-r2-0", "new image", "keep", "stopped first"))
    assert "No changes." in call("plan", "shop", "--set", "web.env.HOW=same").stdout
    why = call("deployments", "why", "shop", "-c", "web").stdout
    assert all(word in why for word in ("most capacity", "fit 0.750", "far", "it does not answer"))


def test_read_commands_support_json(call):
    commands = [
        ["apps", "ls"],
        ["status", "shop"],
        ["plan", "shop"],
        ["deployments", "why", "shop", "-c", "web"],
        ["providers", "ls"],
    ]
    commands += [
        ["env", "secrets", "ls"],
        ["node", "config"],
        ["deployments", "revisions", "shop"],
        ["analyze", "shop"],
    ]
    commands += [
        ["deployments", "ls", "shop"],
        ["logs", "shop", "-c", "web", "--build"],
        ["deployments", "replay", "change.same"],
    ]
    for args in commands:
        assert isinstance(document(call(*args, "--json")), dict), args
        assert isinstance(document(call("--json", *args)), dict), args


def test_events_print_json_lines_without_escape_sequences(call):
    lines = [json.loads(line) for line in call("apps", "events", "shop", "--json").stdout.splitlines()]
    assert [line["message"][-9:] for line in lines] == ["attempt 0", "attempt 1", "attempt 2"]
    assert len(call("apps", "events", "shop", "--after", str(lines[1]["id"])).stdout.splitlines()) == 1
    assert "\x1b" not in call("apps", "events", "shop").stdout


def test_events_are_followed(node):
    follower = CliProcess(node, "apps", "events", "shop", "-f", "--json")
    assert follower.wait_for("attempt 2")
    follower.process.send_signal(signal.SIGINT)
    assert follower.wait_for_exit() == 130
    assert "Traceback" not in "\n".join(follower.lines)


def test_build_log(call):
    assert call("logs", "shop", "-c", "web", "--build").stdout == "step 1\nstep 2\n"


def test_replay_reports_divergence(call):
    assert call("deployments", "replay", "change.same").exit_code == 0
    differs = call("deployments", "replay", "change.other")
    assert (differs.exit_code, "activity 3 differs" in differs.stdout) == (1, True)
    assert call("deployments", "replay", "same").exit_code == 0


def test_secrets_are_read_from_stdin_and_never_printed(call):
    assert call("env", "secrets", "set", "shop/api-key", stdin="hunter2\n").exit_code == 0
    listed = call("env", "secrets", "ls")
    assert "shop/api-key" in listed.stdout
    assert "hunter2" not in listed.output
    assert call("env", "secrets", "rm", "shop/api-key", "--yes", "--force").exit_code == 0
    assert "shop/api-key" not in call("env", "secrets", "ls").stdout


def test_registry_passwords_are_read_from_stdin_and_never_printed(call):
    login = ("admin", "registries", "set", "Registry.LAN:5000", "--username")
    rejected = call("--json", *login, "ada", stdin=REJECTED_PASSWORD)
    assert (error_json(rejected)["code"], REJECTED_PASSWORD in rejected.output) == ("InvalidInput", False)
    assert document(call("--json", "admin", "registries")) == {"registries": []}

    assert call(*login, "ada", "--no-verify", stdin=REJECTED_PASSWORD).exit_code == 0
    stored = call(*login, "robot$ci/push", stdin="hunter2\n")
    listed = call("--json", "admin", "registries", "ls")
    expected = {"registry": "registry.lan:5000", "username": "robot$ci/push", "pull_only": False}
    assert document(listed) == {"registries": [expected]}
    assert call(*login, "reader", "--pull-only", stdin="hunter3").exit_code == 0
    reader = expected | {"username": "reader", "pull_only": True}
    assert document(call("--json", "admin", "registries")) == {"registries": [expected, reader]}
    assert call("admin", "registries", "rm", "registry.lan:5000", "--pull-only").exit_code == 0
    assert document(call("--json", "admin", "registries")) == {"registries": [expected]}
    assert "hunter2" not in stored.output + listed.output + call("admin", "registries").output

    assert call("admin", "registries", "rm", "registry.lan:5000").exit_code == 0
    assert error_json(call("--json", "admin", "registries", "rm", "registry.lan:5000"))["code"] == "NotFound"
    url = call(
        "--json", "admin", "registries", "set", "https://ada:hunter2@registry.lan", "--username", "ada", stdin="x"
    )
    assert (error_json(url)["code"], "hunter2" in url.output) == ("InvalidInput", False)


def test_adds_tests_and_removes_providers(call, tmp_path):
    (tmp_path / "ca.pem").write_text("CERTIFICATE")
    add = ["providers", "create", "box", "tcp://box:2376", "--config-value", f"ca_cert=@{tmp_path}/ca.pem"]
    added = call(*add, "--secret", "client_key=keys/box", "--label", "zone=a")
    assert (added.exit_code, "reachable in 2 ms, version 27.0" in added.stdout) == (0, True)
    twice = call(*add, "--json")
    assert (twice.exit_code, error_json(twice)["code"]) == (5, "AlreadyExists")
    assert "1.5" in call("providers", "ls").stdout
    assert call("providers", "rm", "box", "--yes").exit_code == 0
    assert call("providers", "test", "memory").exit_code == 0


def test_environment_disables_color_and_live_output(call):
    plain = call("deploy", "shop", NO_COLOR="1", CI="true")
    assert "\x1b" not in plain.output


def test_component_prefix_is_not_repeated():
    assert prefix_with_component_name("web", "exited with 3") == "web: exited with 3"
    assert prefix_with_component_name("web", "web exited with 3") == "web exited with 3"
    assert prefix_with_component_name("", "no capacity") == "no capacity"


def test_parses_key_values_and_replica_counts_strictly():
    assert parse_key_values(["a=1", "b=x=y", "c="], "--set") == {"a": "1", "b": "x=y", "c": ""}
    assert parse_replica_counts(["web=0", "api=12"]) == {"web": 0, "api": 12}
    for bad in ("web=-1", "web=1.5", "web=1000", "web=", "=3"):
        with pytest.raises(InvalidInput):
            parse_replica_counts([bad])
    with pytest.raises(InvalidInput) as rejected:
        parse_replica_counts(["api", "3"])
    assert rejected.value.hint == "Use api=3."


def test_distinguishes_names_paths_and_urls(tmp_path):
    (tmp_path / "shop").mkdir()
    assert is_app_name("shop")
    assert not any(map(is_app_name, ["./shop", "shop.git", "git@host:x", "https://x/y", "Shop", "-x", "", "a" * 41]))
    assert to_repository_url("./shop", tmp_path) == f"file://{tmp_path}/shop"
    assert to_repository_url("./none", tmp_path) == "./none"
    assert to_repository_url("https://example.org/x.git", tmp_path) == "https://example.org/x.git"
    assert to_repository_url("git@example.org:x.git", tmp_path) == "git@example.org:x.git"


class CliProcess:
    """Runs the CLI in a subprocess and reads its output line by line."""

    def __init__(self, node, *args: str) -> None:
        environ = {k: v for k, v in os.environ.items() if not k.startswith("IARNET_")}
        environ |= {"HOME": str(node.home), "IARNET_DATA_DIR": str(node.data_dir)}
        code = "from iarnet.cli.main import main; main()"
        self.process = subprocess.Popen(
            [sys.executable, "-c", code, *args],
            env=environ,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.lines: list[str] = []
        self._new = threading.Condition()
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def wait_for(self, text: str) -> bool:
        with self._new:
            return self._new.wait_for(lambda: any(text in line for line in self.lines), timeout=30)

    def wait_for_exit(self) -> int:
        code = self.process.wait(30)
        self._reader.join(30)
        return code

    def _read(self) -> None:
        for line in self.process.stdout:
            with self._new:
                self.lines.append(line.rstrip("\n"))
                self._new.notify_all()
