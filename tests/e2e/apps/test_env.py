"""Application variables: `iarnet env`, Compose interpolation and the selection of Compose files."""

from pathlib import Path

from tests.e2e.access.test_secrecy import collect_histories, collect_output, files, find_secrets
from tests.support.node.busybox import application, render_manifest, server, worker
from tests.support.node.harness import NodeProcess
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

PASSWORD, ROTATED, TOKEN = "first pa$$word-51c7", "second-password-93e2", "token-value-7a10"
COMPOSE = f"""\
services:
  web:
    build:
      context: .
      args: [TOKEN, "TITLE=${{TITLE:?name the site}}"]
    init: true
    mem_limit: 32m
    command: [sh, -c, 'echo "$$0" | tee /tmp/argument; exec sleep 1000000', "--password=${{PASSWORD}}"]
    environment:
      URL: db://${{TOKEN}}:${{PASSWORD:?ask the team}}@store/app
    healthcheck:
      test: [CMD, grep, -qF, "${{PASSWORD}}", /tmp/argument]
      interval: 1s
    secrets: [token]
  idle:
    image: {IMAGE.partition(":")[0]}:${{TAG:-missing}}
    init: true
    mem_limit: 32m
    command: sleep 1000000
secrets:
  token: {{environment: TOKEN}}
"""
DOCKERFILE = f'FROM {IMAGE}\nARG TITLE\nARG TOKEN\nRUN echo "$TITLE $TOKEN" | tee /built\n'


def run_shell(node: NodeProcess, app: str, script: str, component: str = "web") -> list[str]:
    return node.ok("exec", "-a", app, component, "sh", "-c", script).out.splitlines()


def list_variables(node: NodeProcess, app: str) -> dict[str, tuple[str | None, str]]:
    return {v["name"]: (v["value"], v["state"]) for v in node.ok("--json", "env", "ls", app).json["variables"]}


def test_variables_apply_to_the_running_commit(running: NodeProcess, repositories: Path) -> None:
    def web(version: str) -> tuple[str, str]:
        return worker("web", env=f"{{VERSION: {version}}}", stop_grace_period="1s")

    def show() -> str:
        return run_shell(running, app, 'echo "$VERSION ${A-unset} ${B-unset}"')[0]

    app = "configured"
    source = application(repositories / app, web("good"))
    running.ok("apps", "import", source.url, "--name", app)
    assert f"iarnet deploy {app}" in running.ok("env", "set", "-a", app, "A=early").out
    running.ok("deploy", app)
    source.write("iarnet.yaml", render_manifest(web("bad"))).commit()
    running.ok("deploy", app)
    running.ok("rollback", app)

    running.ok("env", "set", "-a", app, "A=1", "B=")
    assert show() == "good 1 "
    running.ok("deploy", app, "--no-fetch", "--set", "web.env.B=2")
    assert show() == "good 1 2"

    before = running.api("GET", f"/api/v1/apps/{app}/settings").json(), running.ok("deployments", "ls", app).out
    assert "'wbe' does not exist" in running.cli("env", "set", "-a", app, "--sensitive", "A=refused", "-c", "wbe").err
    assert "C is not set" in running.cli("env", "rm", "-a", app, "A", "C").err
    assert before[0] == running.api("GET", f"/api/v1/apps/{app}/settings").json()
    assert before[1].count("\n") == running.ok("deployments", "ls", app).out.count("\n")

    running.ok("apps", "stop", app)
    (repositories / "more.env").write_text("B='while stopped'\n")
    running.ok("env", "import", "-a", app, str(repositories / "more.env"), "--sensitive", "-c", "web")
    assert f"iarnet apps start {app}" in running.ok("env", "rm", "-a", app, "A").out
    assert list_variables(running, app) == {"A": ("1", "removing"), "B": (None, "pending")}
    assert running.instances(app) == {}
    running.ok("apps", "start", app)
    assert show() == "good unset while stopped"
    assert list_variables(running, app) == {"B": (None, "applied")}

    running.ok("deploy", source.url, "--name", app)
    assert show() == "bad unset while stopped", "a repository URL deploys the commit that it imports"
    running.ok("apps", "rm", app, "--yes")


def test_variables_of_a_rolled_back_change_are_not_kept(running: NodeProcess, repositories: Path) -> None:
    app = "reverted"
    web = server(command="sh -c 'test $MODE = good && exec httpd -f -p 8080'", stop_grace_period="1s")
    running.ok("deploy", application(repositories / app, web).url, "--name", app, "--env", "MODE=good")
    assert "rolled-back" in running.cli("env", "set", "-a", app, "MODE=bad", "OTHER=1").err
    assert list_variables(running, app) == {"MODE": ("good", "applied")}
    running.ok("apps", "rm", app, "--yes")


def test_variables_are_interpolated_and_secrets_stay_secret(running: NodeProcess, repositories: Path) -> None:
    def show() -> list[str]:
        return run_shell(running, app, "cat /built /tmp/argument; echo $URL; cat /run/secrets/token")

    app, tag = "interpolated", f"TAG={IMAGE.partition(':')[2]}"
    source = repository(repositories / app, compose_DOT_yaml=COMPOSE, Dockerfile=DOCKERFILE, _DOT_env="TAG=old\n")
    refused = running.cli("deploy", source.url, "--name", app)
    message = " ".join(refused.err.split())
    assert "TITLE (compose.yaml:5): name the site; PASSWORD (compose.yaml:10): ask the team" in message
    assert f"iarnet deploy {app} --env TITLE=VALUE --secret-env-file FILE" in message

    (secret_file := repositories / "secret.env").write_text(f"PASSWORD='{PASSWORD}'\nTOKEN={TOKEN}\n")
    options = ("--env", "TITLE=Shop", "--env", tag, "--secret-env-file", str(secret_file))
    assert IMAGE in running.ok("analyze", app, *options).out
    running.ok("plan", app, *options)
    assert list_variables(running, app) == {}
    running.ok("deploy", app, *options)
    assert show() == [f"Shop {TOKEN}", f"--password={PASSWORD}", f"db://{TOKEN}:{PASSWORD}@store/app", TOKEN]
    assert run_shell(running, app, "echo ${PASSWORD-unset}", "idle") == ["unset"]
    assert running.ok("--json", "plan", app, *options).json["operations"] == []

    variables, idle = list_variables(running, app), running.containers(app)["idle"]
    assert "compose.yaml:16" in running.cli("env", "set", "-a", app, "--sensitive", tag).err
    assert "ask the team" in " ".join(running.cli("env", "rm", "-a", app, "PASSWORD").err.split())
    assert list_variables(running, app) == variables
    (value_file := repositories / "password").write_text(f"{ROTATED}\n")
    running.ok("env", "set", "-a", app, "--sensitive", "PASSWORD", "--from-file", str(value_file))
    assert show()[1] == f"--password={ROTATED}"
    assert running.containers(app)["idle"] == idle
    running.ok("rollback", app)
    assert show()[1] == f"--password={PASSWORD}"

    visible = collect_output(running, app) | {"env": running.ok("env", "ls", app).out.encode()}
    assert find_secrets(visible | collect_histories(running, app) | files(running), [PASSWORD, ROTATED, TOKEN]) == []
    running.ok("apps", "rm", app, "--yes")


def test_selected_compose_files_are_remembered(running: NodeProcess, repositories: Path) -> None:
    app, idle = "selected", f"{{image: '{IMAGE}', command: sleep 1000000, init: true, mem_limit: 32m}}"
    project = {
        "compose.yml": f"services:\n  web: {idle}\n",
        "compose.override.yml": f"services:\n  debugger: {idle}\n",
        "compose.live.yml": "services:\n  web: {environment: {MODE: live}}\n",
    }
    source = repository(repositories / app, **project)
    assert "compose.override.yml is merged" in running.ok("deploy", source.url, "--name", app).out
    assert running.ok("plan", app).out.count("compose.override.yml is merged") == 1
    assert "'gone.yml' not found" in running.cli("deploy", app, "--compose-file", "gone.yml").err
    running.ok("deploy", app, "--compose-file", "compose.yml", "--compose-file", "compose.live.yml")
    source.write("notes.txt", "A later commit.").commit()
    assert "is merged" not in running.ok("deploy", app).out
    assert list(running.containers(app)) == ["web"]
    assert run_shell(running, app, "echo $MODE ${COMPOSE_FILE-unset}") == ["live unset"]
    running.ok("apps", "rm", app, "--yes")
