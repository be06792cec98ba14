"""`iarnet node install` on a server that has faults, and lacks Docker. Each is corrected in turn."""

import re
from pathlib import Path

import pytest

from tests.support.node.busybox import render_manifest, server
from tests.support.node.harness import until
from tests.support.node.servers import ACME_OPTIONS, DOMAIN, create_lab
from tests.support.providers.sshd import make_key

pytestmark = [pytest.mark.timeout(1800), pytest.mark.release]

DATA = "/var/lib/iarnet/.local/share/iarnet"


def test_each_fault_is_explained_and_the_next_run_completes(tmp_path: Path) -> None:
    with create_lab(tmp_path) as lab:
        box = lab.add_server("box")
        box.run("systemctl", "stop", "docker.socket", "docker.service")
        box.run("dpkg", "--remove", "docker.io", "restic")

        def install(*options: str, user: str = "grace", fails: bool = True, **answers: str) -> str:
            return lab.iarnet("node", "install", f"{user}@{box.host.ip}", "-y", *options, fails=fails, on={**answers})

        (tmp_path / "known_hosts").write_text(f"{box.host.ip} {make_key(tmp_path / 'other')}")
        config = (tmp_path / "ssh_config").read_text()
        for checking in ("no", "ask"):
            (tmp_path / "ssh_config").write_text(f"{config}StrictHostKeyChecking {checking}\n")
            assert f"ssh-keygen -R {box.host.ip}" in install()
        (tmp_path / "known_hosts").unlink()
        assert "is not known" in install(fingerprint="no")
        assert "cannot become root" in install(user="guest", fingerprint="yes", password="")
        assert "cannot become root" in install(user="ada", password="wrong")

        box.run("sed", "-i.real", "s/^ID=.*/ID=fedora/", "/etc/os-release")
        assert "fedora 12 on" in install()
        box.run("mv", "/etc/os-release.real", "/etc/os-release")
        box.run("systemd-run", "--socket-property=ListenStream=8083", "--unit=other", "true")
        assert "-o listen_addr=:PORT" in install()
        assert box.run("ls", "/opt") == ""

        box.host.run("iptables", "-A", "INPUT", "-i", "eth0", "-p", "tcp", "--dport", "8090", "-j", "REJECT")
        blocked = install("-olisten_addr=:8090")
        assert "Install with apt: docker.io" in blocked
        assert "Open TCP port 8090" in blocked
        box.host.accept_all_packets()
        assert f"https://{box.host.ip}:8090/ui/#token=" in install(fails=False)

        assert "sandboxed\n" in lab.iarnet("run", "--type=process", "--", "echo", "sandboxed")
        (site := tmp_path / "site").mkdir()
        (site / "iarnet.yaml").write_text(render_manifest(server(publish="80")))
        (url,) = re.findall(r"web  (http\S+)", lab.iarnet("deploy", cwd=site))
        assert lab.fetch(url) == "ok\n"
        assert "configuration was restored" in install("-odatabase_url=sqlite:////etc/iarnet.db")
        assert url in lab.iarnet("open", "site")

        remedy = "deploy site --set web.publish=auto"
        assert remedy in install(f"--domain={DOMAIN}", *ACME_OPTIONS)
        moved = lab.iarnet(*remedy.split())
        assert f"https://site.{DOMAIN} is not ready" in moved
        (url,) = re.findall(r"web  (http\S+)", moved)
        assert f"Point *.{DOMAIN} at the server" in install()
        lab.add_name("*", box.host)

        lab.iarnet("node", "uninstall", f"grace@{box.host.ip}", "-y")
        assert lab.fetch(url) == ""
        assert f"https://console.{DOMAIN}:8090/ui/" in install(fails=False)
        until(lambda: lab.fetch(url) == "ok\n", "the application is back")
        lab.iarnet("deploy", cwd=site)
        until(lambda: lab.fetch(f"https://site.{DOMAIN}") == "ok\n", "it has its name")

        lab.iarnet("context", "set", "other", f"--server=https://other.{DOMAIN}:8090")
        box.run("sed", "-i", f"s/^public_host:.*/public_host: other.{DOMAIN}/", f"{DATA}/config.yaml")
        assert "claims the address of the context other" in install()
