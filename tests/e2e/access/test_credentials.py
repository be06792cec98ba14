"""A private repository and its previews, on a server where one token reads every repository."""

from pathlib import Path

from tests.integration.sources.test_git import Repo
from tests.integration.sources.test_git_lfs import BASIC, TOKEN, run_server
from tests.support.node.harness import run_node
from tests.support.ports import find_free_port

DOCKERFILE = 'FROM busybox:stable\nCOPY . /src\nEXPOSE 8080\nCMD ["httpd", "-f", "-p", "8080", "-h", "/src"]\n'
MANIFEST = "components:\n  web: {root: ., ports: 8080, health: none, stop_grace_period: 0s}\n"


def test_preview_gets_only_what_its_policy_names(tmp_path: Path, docker_url: str) -> None:
    """Cases preview-gets-credentials and preview-inherits-jdbc-password."""
    shop = Repo(tmp_path / "shop")
    shop.write(**{"Dockerfile": DOCKERFILE, "iarnet.yaml": MANIFEST})
    for branch, name in (("main", "library"), ("feat", "payroll")):
        (other := Repo(tmp_path / name)).put("file", name)
        other.commit()
        shop.git("checkout", "-q", "-B", branch)
        shop.git("submodule", "--quiet", "add", f"../{name}", name)
        shop.commit()
    settings = {
        "IARNET_GIT__ALLOW_PRIVATE_HOSTS": "true",
        "IARNET_GIT__CA_BUNDLE": str(tmp_path / "ca.pem"),
        **{f"IARNET_GATEWAY__{each}_PORT": str(find_free_port()) for each in ("HTTP", "HTTPS")},
    }
    with (
        run_server(tmp_path, tmp_path / "ca.pem") as git,
        run_node(tmp_path / "node", docker_url, **settings) as node,
    ):
        git.required = BASIC
        node.api("PUT", "/api/v1/secrets/credentials/git", {"value": TOKEN, "urls": [git.origin]}).raise_for_status()
        assert f"git credential for {git.origin}" in node.ok("env", "secrets", "ls").out
        variables = ("--env", "X_JDBC=jdbc:postgresql://h/d?user=u&password=CANARY", "--env", "TITLE=Shop")
        node.ok(
            "deploy", f"{git.origin}/shop", "--name", "scoped", "--ref", "main", "--credential", "git", *variables
        )

        refused = node.cli("environments", "previews", "create", "-a", "scoped", "feat")
        for text in ("Withheld from scoped-br-feat: TITLE, X_JDBC.", "Submodule payroll", "--repository URL"):
            assert text in refused.out + refused.err
        assert {header for path, header in git.requests if "payroll" in path} == {None}

        node.ok(
            "environments",
            "preview-policy",
            "set",
            "scoped",
            "--inherit-variable",
            "TITLE",
            "--repository",
            f"{git.origin}/payroll",
        )
        node.ok("environments", "previews", "create", "-a", "scoped", "feat")
        shown = node.ok(
            "exec", "-a", "scoped-br-feat", "web", "sh", "-c", "cat /src/*/file; echo $TITLE ${X_JDBC-unset}"
        )
        assert shown.out.strip() == "librarypayrollShop unset"
