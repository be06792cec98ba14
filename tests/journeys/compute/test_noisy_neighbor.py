"""One project's builds and containers take all they can get. The node and another project's shop keep working."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from iarnet.models.resources import GIB, MIB
from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_nodes
from tests.support.node.harness import until
from tests.support.node.repository import repository
from tests.support.node.small_host import build_writer, create_small_host, quote_script

# The ledger counts in memory, so its entries show a restart as well as a failed write. It is above its request.
LEDGER = """
dd if=/dev/zero of=/data/archive bs=1M count=20
(n=0; while :; do n=$((n + 1)); echo $n >> /data/entries; sleep 0.2; done) &
exec httpd -f -p 8080 -h /data
"""
FILLER = f"""
[ -e /data/note ] && rm /data/junk && exec sleep 1000000
mkdir /results; echo volume > /data/note; echo layer > /results/note
{build_writer("/data/junk", "/results/junk")}
"""
ALLOCATE = """awk 'BEGIN { s = sprintf("%1048576s", ""); for (;;) { a[++n] = s n; print "MiB", n; fflush() } }'"""


@pytest.fixture
def node(tmp_path: Path) -> Iterator[ClusterNode]:
    # The defaults are sized for the whole machine, which this engine shares with other tests.
    limits = {"IARNET_BUILDS__MEMORY": "200Mi", "IARNET_BUILDS__PROCESSES": "100"}
    with create_cluster(tmp_path) as cluster, create_small_host(cluster, 4 * GIB, **limits) as made:
        start_nodes(made)
        yield made


def test_noisy_neighbor(node: ClusterNode, tmp_path: Path) -> None:
    options = {"resources": "{memory: 128Mi, storage: 8Mi}", "volumes": "{data: /data}"}
    shop = application(tmp_path / "shop", server("web", quote_script(LEDGER), **options))
    node.ok("deploy", shop.url)
    node.ok("admin", "projects", "create", "lab")
    assert "200Mi of memory" in node.cli("--json", "doctor").out

    def fail_build(name: str, step: str) -> str:
        source = repository(tmp_path / name, Dockerfile=f'FROM busybox:stable\nRUN {step}\nCMD ["sleep", "1000"]\n')
        failed = node.cli("--project", "lab", "deploy", source.url)
        assert failed.code != 0
        return " ".join((failed.out + failed.err).split())

    # Each build fails at its limit, and names it.
    output = fail_build("allocator", ALLOCATE)
    assert "share a limit of 200Mi" in output
    assert 50 < max(map(int, re.findall(r"MiB (\d+)", output))) < 200 + psutil.swap_memory().total / 2 / MIB
    assert "raise builds.processes" in fail_build("forker", "for i in $(seq 300); do sleep 60 & done")

    # The container is stopped while there is still space for builds and deployments, and its owner learns why.
    filler = application(tmp_path / "filler", worker("writer", quote_script(FILLER), **options))
    node.ok("--project", "lab", "deploy", filler.url)
    until(lambda: not node.list_containers("filler"), "the writer is stopped", 120)
    assert shutil.disk_usage(node.data).free > 2 * GIB
    status = " ".join(node.ok("status", "filler").out.split())
    assert re.search("degraded.*filling the disk.*request is 8Mi.*iarnet apps restart filler", status), status
    assert "storage-stopped" in node.ok("--json", "apps", "events", "filler").out
    (container,) = node.containers("filler")["writer"]

    # The shop is above its request on a disk that is nearly full, but hardly grows. It only gets an alert.
    node.down()
    start_nodes(node)
    until(lambda: "it uses 20" in node.api("GET", "/api/v1/alerts").text, "storage-exceeded fires", 120)
    until(lambda: node.api("GET", "/api/v1/apps/shop").json()["components"][0]["storage_bytes"], "it is measured")
    assert re.search(r"2\d[.\d]*Mi? of 8Mi", node.ok("status", "shop").out)

    # Neither healing nor the node's restart has started the writer. Its owner does, and finds all of its data.
    assert node.list_containers("filler") == []
    refusal = node.cli("apps", "restart", "filler")
    assert "--keep-containers" in refusal.out + refusal.err
    node.ok("retry", "filler", "--keep-containers")
    assert node.ok("exec", "-a", "filler", "writer", "cat", "/data/note").out == "volume\n"
    node.engine.docker("cp", f"{container}:/results/note", str(tmp_path))
    assert (tmp_path / "note").read_text() == "layer\n"
    assert node.ok("--json", "status", "filler").json["status"] == "running"

    def read_entries() -> list[str]:
        return node.get(f"{node.address('shop')}/entries").text.split()

    entries = read_entries()
    assert entries == [str(number + 1) for number in range(len(entries))]
    until(lambda: len(read_entries()) > len(entries), "the shop still writes")
