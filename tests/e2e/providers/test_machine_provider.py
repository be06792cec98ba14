"""An existing machine, registered over SSH."""

from pathlib import Path

from tests.e2e.providers.test_remote_provider import without_engine
from tests.support.node.tasks import describe_script, read_output, submit, wait_for_end
from tests.support.providers.sshd import Sshd, make_key


def test_machine_says_what_it_lacks_and_then_runs_a_task(tmp_path: Path, docker_url: str) -> None:
    with Sshd(tmp_path / "sshd") as sshd, without_engine(tmp_path / "node", docker_url, "none") as node:
        sshd.allow(make_key(tmp_path / "key"))
        config = {"known_hosts": sshd.known_hosts, "gateway": "false"}
        form = {"name": "cloud", "type": "vm", "token": (tmp_path / "key").read_text(), "config": config}
        host = f"ssh://127.0.0.1:{sshd.port}"

        assert node.api("POST", "/api/resources", form | {"url": "tcp://127.0.0.1:1"}).json()["where"] == "url"
        refused = node.api("POST", "/api/resources", form | {"url": f"{host}/$(id)/missing.sock"}).json()
        assert (refused["code"], "lacks" in refused["detail"]) == ("ProviderRefused", True), refused
        assert "missing.sock" not in "".join(sshd.commands())
        assert "provider-" not in node.ok("env", "secrets", "ls").out

        url = host + docker_url.removeprefix("unix://")
        (node.directory / "known_hosts").write_text(sshd.known_hosts)
        words = ("--json", "providers", "create", "cloud", url, "--type", "vm", "--dry-run")
        words += ("--config-value", "known_hosts=@known_hosts")
        denied = {check["name"]: check["status"] for check in node.cli(*words).json["checks"]}
        assert (denied["connection"], denied["prerequisites"]) == ("failed", "skipped")
        assert node.ok(*words, "--config-value", f"ssh_key=@{tmp_path / 'key'}").json["ok"]

        added = node.api("POST", "/api/resources", form | {"url": url}).json()
        assert (added["type"], added["status"]) == ("vm", "connected"), added
        (id,) = submit(node, describe_script("echo hello"))
        assert (wait_for_end(node, id)["attempts"][0]["provider_id"], read_output(node, id)) == ("cloud", ["hello"])
