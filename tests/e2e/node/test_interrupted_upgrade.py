"""`iarnet node upgrade` on a server where builds fail, and the connection, the switch and the power are lost."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from iarnet import __version__
from iarnet.store.schema_upgrade import HEAD_REVISION
from tests.support.node.busybox import render_manifest, server
from tests.support.node.harness import until
from tests.support.node.next_builds import (
    BROKEN_API,
    DATA,
    NEXT_VERSION,
    build_next_wheel,
    read_installation,
    read_version,
)
from tests.support.node.servers import Lab, Server, create_lab
from tests.support.postgres import dump_database, execute_sql, temporary_cluster
from tools.cluster.hosts import ClusterError

pytestmark = [pytest.mark.timeout(1800), pytest.mark.release]

OLD = (__version__, HEAD_REVISION, False)
NEW = (NEXT_VERSION, str(int(HEAD_REVISION[:4]) + 1), False)
# Pauses the trial after the migration, with Temporal running, while a file exists.
PAUSED_TRIAL = {
    "api/app.py": """
def create_app(context, create_app=create_app):
    import os, time
    while os.path.exists("/var/tmp/pause"):
        open("/var/tmp/paused", "w").close()
        time.sleep(0.1)
    return create_app(context)
"""
}
CHANGED_WORKFLOWS = {
    "workflows/runtime/interceptor.py": """
class WorkflowFailureInterceptor(Interceptor):
    def workflow_interceptor_class(self, input):
        class Inbound(WorkflowInboundInterceptor):
            async def execute_workflow(self, input):
                await workflow.start_child_workflow("Added", id="added")
        return Inbound
"""
}
CRASH_AFTER_TRIAL = {"workers/node.py": '\ndef main(*arguments):\n    raise RuntimeError("too late")\n'}
# While a file is leased, opening it blocks; see fcntl(2).
HOLD_LEASE = """
import fcntl, signal, sys, time
signal.signal(signal.SIGIO, signal.SIG_IGN)
fcntl.fcntl(file := open(sys.argv[1]), fcntl.F_SETLEASE, fcntl.F_WRLCK)
open("/run/leased", "w").close()
time.sleep(600)
"""


@dataclass
class Site:
    """A server with one application."""

    lab: Lab
    box: Server
    url: str

    def upgrade(self, wheel: str, *options: str, fails: bool = True) -> str:
        return self.lab.iarnet("node", "upgrade", f"--package={wheel}", "--yes", *options, fails=fails)

    def interrupt(self, wheel: str, is_due: Callable[[], object], fault: Callable[[], object]) -> None:
        """Upgrade until a condition holds, kill the SSH session and the installer, and cause a fault."""

        def strike() -> None:
            until(is_due, "the fault is due", 180)
            self.box.run("pkill", "--signal=KILL", "-f", "^sshd: root|server.sh$")

        words = ("node", "upgrade", f"--package={wheel}", "--yes")
        output = self.lab.iarnet(*words, on={"Stop the node": strike}, fails=True)
        assert "connection was lost" in output
        assert "unknown" in output
        fault()

    def has_file(self, path: str) -> bool:
        with suppress(ClusterError):
            return not self.box.run("test", "-e", path)
        return False

    def wait_until_working(self) -> None:
        def is_up() -> bool:
            with suppress(ClusterError):
                return bool(self.box.run("runuser", "-u", "iarnet", "--", "iarnet", "apps", "ls"))
            return False

        until(lambda: self.has_file(f"{DATA}/address") and is_up(), "the node is up", 180)
        until(lambda: self.lab.fetch(self.url) == "ok\n", "the application answers", 120)


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with create_lab(tmp_path) as lab:
        box = lab.install_server("box")
        (project := tmp_path / "site").mkdir()
        (project / "iarnet.yaml").write_text(render_manifest(server()))
        (url,) = re.findall(r"web  (http\S+)", lab.iarnet("deploy", cwd=project))
        yield Site(lab, box, url)


def test_every_failure_leaves_one_working_version(site: Site) -> None:
    lab, box = site.lab, site.box
    paused = build_next_wheel(lab, "paused", PAUSED_TRIAL)

    def is_on_trial() -> bool:
        return site.has_file("/var/tmp/paused")

    def pause() -> None:
        box.run("sh", "-c", "rm -f /var/tmp/paused; touch /var/tmp/pause")

    def kill_switch() -> None:
        box.run("pkill", "--signal=KILL", "-f", "release_switch.py$")

    def cut_power() -> None:
        box.power_off()
        box.boot()

    def cut_power_during_rollback() -> None:
        store = f"/var/lib/iarnet/upgrade-snapshot{DATA}/iarnet.db"
        box.run("systemd-run", "--unit=lease", "python3", "-c", HOLD_LEASE, store)
        until(lambda: site.has_file("/run/leased"), "the snapshot is leased")
        kill_switch()
        until(lambda: not site.has_file(f"{DATA}/temporal/temporal.db"), "the rollback is halfway")
        cut_power()

    for fault in (kill_switch, cut_power, cut_power_during_rollback):
        pause()
        site.interrupt(paused, is_on_trial, fault)
        site.wait_until_working()
        assert read_installation(box) == OLD, fault

    failed = site.upgrade(build_next_wheel(lab, "changed", CHANGED_WORKFLOWS))
    assert re.search(r"cannot continue \d+ of \d+ open workflows", failed), failed
    assert read_installation(box) == OLD
    lab.iarnet("apps", "restart", "site")

    late = build_next_wheel(lab, "late", CRASH_AFTER_TRIAL)
    assert "It was not rolled back" in site.upgrade(late)
    assert "but is not running" in site.upgrade(late, f"root@{box.name}")
    box.run("python3", "/opt/iarnet/release_switch.py", "revert")
    box.run("systemctl", "restart", "iarnet@iarnet")
    site.wait_until_working()
    assert read_installation(box) == OLD

    # Without the client and the installer, the server completes the upgrade.
    pause()
    site.interrupt(paused, is_on_trial, lambda: box.run("rm", "/var/tmp/pause"))
    site.wait_until_working()
    assert read_installation(box) == NEW
    assert box.run("systemctl", "cat", "iarnet@iarnet").count("# paused") == 1
    assert len(box.run("ls", "/opt/iarnet/releases").split()) == 2

    assert "cannot be downgraded" in lab.iarnet("node", "upgrade", "--yes", fails=True)
    assert f"Keep IARNet {NEXT_VERSION}" in lab.iarnet("node", "install", f"root@{box.name}", "--yes")
    assert read_installation(box) == NEW

    # A node whose server is not known is not reported as upgraded, until it has been named once.
    (file,) = lab.home.glob(".config/iarnet/contexts.json")
    file.write_text(json.dumps(json.loads(file.read_text()) | {"servers": {}}))
    assert "1 of 1 nodes were left out" in site.upgrade(paused)
    site.upgrade(paused, f"root@{box.name}", fails=False)
    assert "already has" in site.upgrade(paused, fails=False)

    lab.iarnet("node", "uninstall", f"root@{box.name}", "--yes")
    assert "iarnet" not in box.run("ls", "/opt", "/etc/systemd/system")


def test_guide_undoes_an_upgrade_that_has_succeeded(site: Site) -> None:
    lab, box, destination = site.lab, site.box, f"root@{site.box.name}"
    backup = ("runuser", "-u", "iarnet", "--", "iarnet", "node", "backup")
    repository = ("/var/tmp/backups", "--key-file=/var/tmp/key")
    box.run("sh", "-c", "echo a-key-for-this-test-and-nothing-else >/var/tmp/key")
    box.run(*backup, "create", *repository, "--init")
    containers = box.run("docker", "ps", "--quiet")
    site.upgrade(build_next_wheel(lab, "next"), fails=False)

    lab.iarnet("node", "uninstall", destination, "--yes")
    refused = lab.iarnet("node", "install", destination, "--yes", fails=True)
    assert "written by a newer version" in refused
    assert '"level": "info"' not in refused, "the lines of earlier runs hide the cause"

    box.run("mv", DATA, f"{DATA}.newer")
    lab.iarnet("node", "install", destination, "--yes")
    box.run("systemctl", "stop", "iarnet@iarnet")
    box.run("find", DATA, "-mindepth", "1", "-delete")
    box.run("cp", "-p", f"{DATA}.newer/config.yaml", DATA)
    box.run(*backup, "restore", *repository)
    lab.iarnet("node", "install", destination, "--yes")

    site.wait_until_working()
    assert read_installation(box) == OLD
    assert box.run("docker", "ps", "--quiet") == containers
    lab.iarnet("apps", "restart", "site")


def test_postgresql_is_never_restored(tmp_path: Path) -> None:
    with create_lab(tmp_path) as lab, lab.host.enter(), temporary_cluster(lab.host.ip) as cluster:
        database = f"{cluster}/postgres"
        box = lab.install_server("box", f"-odatabase_url={database}")
        site, incompatible = Site(lab, box, ""), build_next_wheel(lab, "incompatible")

        def has_migration() -> bool:
            return any("added text" in line for line in dump_database(database))

        assert "--backed-up" in site.upgrade(incompatible)
        assert not has_migration()

        failed = site.upgrade(build_next_wheel(lab, "broken", BROKEN_API, is_compatible=True))
        assert "PostgreSQL keeps what a migration has added" in failed
        assert (read_version(box), has_migration()) == (__version__, True)
        lab.iarnet("apps", "ls")

        box.run("systemctl", "stop", "iarnet@iarnet")
        execute_sql(
            cluster, f"ALTER TABLE apps DROP added; UPDATE alembic_version SET version_num = '{HEAD_REVISION}'"
        )
        site.upgrade(incompatible, f"root@{box.name}", "--backed-up", fails=False)
        assert (read_version(box), has_migration()) == (NEXT_VERSION, True)
        lab.iarnet("apps", "ls")
