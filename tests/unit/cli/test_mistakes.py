"""Ordinary mistakes, and the habits of other tools, either work or lead to the right command."""

import pytest

WORKING = {
    "apps list": "shop",
    "apps show shop": "web",
    "apps get shop": "web",
    "-h": "Every day:",
    "help": "Every day:",
    "help deploy": "Usage: iarnet deploy",
    "help env set": "Usage: iarnet env set",
    "env help": "Usage: iarnet env [",
    "env -h": "Usage: iarnet env [",
    "db": "No resources",
    "status -a shop": "web",
    "-a shop status": "web",
    "env -a idle": "",
    "env list idle": "",
    "volumes list": "No volumes",
    "backups list": "No backups",
    "domains list": "",
}
REFUSED = {
    "deplyo": "iarnet deploy",
    "plan .": "iarnet apps import",
    "ps": "iarnet status",
    "status shp": "shop",
    "logs shop apu": "-c web",
    "logs shop -c wbe": "web",
    "scale shop 3": "-a APP",
    "scale -a shop 3": "web=3",
    "env set shop FOO bar": "-a APP",
    "env set -a shop FOO bar": "NAME=VALUE",
    "env set FOO=bar": "-a APP",
    "env get shop X": "iarnet env ls",
    "ls": "iarnet apps",
    "fork shop": "iarnet retry --set",
    "history shop": "iarnet deployments revisions",
    "logs": "-a APP",
    "exec shop api": "-a APP",
    "exec -a shop api": "iarnet exec -a shop web sh",
    "exec -it web -a nothing -- sh": "nothing not found",
    "domains add shop shop.example.com": "[-a APP] DOMAIN COMPONENT",
    "resources create postgres": "iarnet resources create postgres main",
    "apps rm shop": "--yes",
    "apps -o json": "--json",
    "scale shop --replicas 3": "iarnet scale COMPONENT=N",
    "config set A=1": "iarnet env set",
    "volumes create": "iarnet volumes create corpus",
    "deploy -i nginx": "--image IMAGE",
    "secrets set API_KEY=abc123": "iarnet env set --sensitive",
    "env secrets set API_KEY=abc123": "iarnet env set --sensitive",
    "postgres": "iarnet resources create",
    "volumes shop": "iarnet volumes -a APP",
    # Commands at another depth
    "users add ada": "iarnet admin users create",
    "firewal": "iarnet services firewall",
    "apps logs": "iarnet logs",
    "node gpus": "iarnet providers gpus",
    "env unset X": "iarnet env rm",
    "delete shop": "iarnet apps rm",
    # Fly
    "launch": "iarnet deploy URL",
    "ssh console": "iarnet exec",
    "certs add example.com": "iarnet domains create",
    "postgres attach main": "iarnet resources bind",
    "apps destroy shop": "iarnet apps rm",
    "auth login": "iarnet login",
    "machine list": "iarnet status",
    "proxy 5432": "iarnet apps port-forward",
    "scale memory 512 -a shop": "COMPONENT.memory",
    "scale count 3 -a shop": "web=3",
    "scale show -a shop": "iarnet status",
    # Heroku
    "config:set A=abc123 -a shop": "iarnet env set",
    "config:unset A": "iarnet env rm",
    "ps:scale web=2": "iarnet scale",
    "addons:create heroku-postgresql": "iarnet resources create",
    "pg:backups:capture": "iarnet backups create",
    "releases": "iarnet deployments ls",
    "pipelines:promote": "iarnet environments promote",
    "logs --tail": "--follow",
    "logs --tail -a shop": "--follow",
    "run -a shop rake": "iarnet tasks jobs run",
    "rollback v3 -a shop": "--revision",
    # kubectl
    "get pods": "iarnet status",
    "get events": "iarnet apps events",
    "create cronjob report": "iarnet tasks jobs",
    "logs web": "--component",
    "rollback v3": "--revision",
    "get svc": "iarnet services ls",
    "describe pod/web": "iarnet status",
    "delete secret key": "iarnet env secrets rm",
    "create namespace lab": "iarnet admin projects create",
    "apply -f app.yaml": "iarnet deploy",
    "rollout undo deployment/web": "iarnet rollback",
    "rollout restart deployment/web": "iarnet apps restart",
    "config use-context lab": "iarnet context use",
    "drain rack": "iarnet providers drain",
    "-n lab apps": "--project",
}


@pytest.fixture(autouse=True)
def outside_any_checkout(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("line", WORKING)
def test_works(call, line):
    result = call(*line.split())
    assert result.exit_code == 0, result.output
    assert WORKING[line] in result.stdout


@pytest.mark.parametrize("line", REFUSED)
def test_leads_to_the_right_command(call, line):
    result = call(*line.split())
    assert result.exit_code in (2, 3, 4), result.output
    assert REFUSED[line] in " ".join(result.stderr.split())
    assert "abc123" not in result.output


@pytest.mark.parametrize(
    "group",
    [
        *("volumes", "volumes files", "volumes moves", "backups", "domains", "domains routes", "env", "alerts"),
        *("deployments", "deployments rollouts", "tasks jobs", "services firewall", "apps autoscale", "environments"),
    ],
)
def test_unknown_application_is_not_an_empty_list(call, group):
    result = call(*group.split(), "list", "-a", "nothing")
    assert (result.exit_code, result.stdout) == (4, "")
