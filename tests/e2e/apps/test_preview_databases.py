"""The databases of previews, with a real PostgreSQL and its own client."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.e2e.apps.test_environments import commit_page, run_shell
from tests.e2e.data.test_bindings import WITHIN_S
from tests.support.data.backups import require_restic
from tests.support.node.busybox import application, worker
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.kubernetes_node import list_objects, run_cluster_node
from tests.support.node.repository import Repository
from tests.support.providers.kubernetes_cluster import KubernetesCluster

pytestmark = pytest.mark.timeout(600)


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    directory = tmp_path_factory.mktemp("node")
    with run_node(directory, docker_url, IARNET_FAULTS=str(directory)) as made:
        yield made


def query(node: NodeProcess, app: str, statement: str) -> str:
    return run_shell(node, app, f'psql "$SHOP_DATABASE_URL" -Atqc "{statement}"')


def deploy_cashbox(node: NodeProcess, repositories: Path) -> Repository:
    require_restic()
    client = worker("web", image="postgres:15", resources="{memory: 64Mi}", stop_grace_period="0s")
    source = application(repositories / "cashbox", client)
    node.ok("resources", "create", "postgres", "sales")
    node.ok("deploy", source.url, "--name", "cashbox")
    node.ok("resources", "bind", "-a", "cashbox", "sales", "--prefix", "SHOP_")
    query(node, "cashbox", "CREATE TABLE orders AS SELECT 1 AS id")
    commit_page(source, "next", "one")
    node.ok("environments", "preview-policy", "set", "cashbox", "--databases", "backup")
    return source


def list_databases(node: NodeProcess, preview: str) -> list[str]:
    found = node.ok("resources", "ls", "--json").json["resources"]
    return [each["id"] for each in found if each["id"].startswith(preview)]


def wait_until_deleted(node: NodeProcess, database: str) -> None:
    until(lambda: node.api("GET", f"/api/v1/resources/{database}").status_code == 404, "it is deleted", WITHIN_S)
    assert list_engine_objects(node.docker_url, database) == []
    assert database not in node.ok("volumes", "ls", "--json").out


def test_a_preview_has_its_own_copy_of_the_data_until_it_ends(node: NodeProcess, repositories: Path) -> None:
    source, preview = deploy_cashbox(node, repositories), "cashbox-br-next"
    assert "sales has no backup" in node.cli("environments", "previews", "create", "-a", "cashbox", "next").err
    node.ok("backups", "create", "sales")

    (node.directory / "preview.databases_created").touch()
    node.cli("deploy", preview, "--detach")
    until(lambda: node.is_dead, "the node is killed", WITHIN_S)
    node.up()
    until(lambda: node.api("GET", f"/api/v1/apps/{preview}").json()["status"] != "deploying", "it runs", WITHIN_S)
    query(node, preview, "INSERT INTO orders VALUES (2)")
    source.write("index.html", "two").commit()
    node.ok("environments", "previews", "create", "-a", "cashbox", "next")
    assert [query(node, app, "SELECT sum(id) FROM orders") for app in ("cashbox", preview)] == ["1", "3"]
    assert len({run_shell(node, app, "printenv SHOP_PGPASSWORD") for app in ("cashbox", preview)}) == 2
    (database,) = list_databases(node, preview)
    scheduled = {each["app"] for each in node.ok("backups", "schedules", "ls", "--json").json["schedules"]}
    assert scheduled & {"sales", database} == {"sales"}

    node.ok("environments", "previews", "renew", preview, "--ttl", "1s")
    wait_until_deleted(node, database)
    assert query(node, "cashbox", "SELECT sum(id) FROM orders") == "1"


def test_an_empty_resource_counts_toward_the_quota_and_ends_with_its_preview(
    node: NodeProcess, repositories: Path
) -> None:
    source, preview = application(repositories / "album", worker("web", stop_grace_period="0s")), "album-br-next"
    node.ok("resources", "create", "files", "photos")
    node.ok("deploy", source.url, "--name", "album")
    node.ok("resources", "bind", "-a", "album", "photos")
    run_shell(node, "album", "touch /mnt/photos/private")
    commit_page(source, "next", "one")
    node.ok("environments", "preview-policy", "set", "album", "--databases", "empty")

    node.ok("admin", "quotas", "set", "default", "--memory", "1Mi")
    refused = node.cli("environments", "previews", "create", "-a", "album", "next").err
    assert "in place of photos" in refused
    assert "quota" in refused
    (failed,) = list_databases(node, preview)
    node.ok("admin", "quotas", "set", "default", "--memory", "100Gi")
    node.ok("apps", "rm", preview, "--yes")

    node.ok("environments", "previews", "create", "-a", "album", "next")
    wait_until_deleted(node, failed)
    assert run_shell(node, preview, "touch /mnt/photos/draft; ls $FILES_PATH") == "draft"
    (database,) = list_databases(node, preview)
    node.ok("apps", "rm", "album", "--yes")
    wait_until_deleted(node, database)
    assert run_shell(node, "photos", "ls /data", "server") == "private"


def test_an_external_resource_is_refused_until_it_has_a_substitute(node: NodeProcess, repositories: Path) -> None:
    source, preview = application(repositories / "tenant", worker("web", stop_grace_period="0s")), "tenant-br-main"
    for name in ("hosted", "sandbox"):
        body = {"id": name, "type": "external", "url": f"postgresql://app@{name}.invalid/app"}
        node.api("POST", "/api/v1/resources", body).raise_for_status()
    node.ok("deploy", source.url, "--name", "tenant")
    node.ok("resources", "bind", "-a", "tenant", "hosted")
    node.ok("environments", "preview-policy", "set", "tenant", "--databases", "empty")
    assert "hosted runs outside IARNet" in node.cli("environments", "previews", "create", "-a", "tenant", "main").err
    node.ok("resources", "bind", "-a", preview, "sandbox")
    node.ok("deploy", preview)
    assert run_shell(node, preview, "echo $PGHOST") == "sandbox.invalid"


@pytest.mark.timeout(900)  # includes starting the shared cluster
def test_a_preview_has_its_own_database_on_kubernetes(kube: KubernetesCluster, tmp_path: Path) -> None:
    for image in ("postgres:15", HELPER_IMAGE):
        kube.push_image(image)
    # The client's image declares a volume too, and restores use scratch volumes.
    with run_cluster_node(tmp_path / "node", kube, IARNET_KUBERNETES__STORAGE_CLASS=kube.create_volumes(8)) as node:
        source = deploy_cashbox(node, tmp_path)
        (source.path / "index.html").unlink()  # this node has no engine that could build the page
        source.commit()
        node.ok("backups", "create", "sales")
        node.ok("environments", "previews", "create", "-a", "cashbox", "next")
        query(node, preview := "cashbox-br-next", "INSERT INTO orders VALUES (2)")
        assert [query(node, app, "SELECT sum(id) FROM orders") for app in ("cashbox", preview)] == ["1", "3"]
        (database,) = list_databases(node, preview)
        node.ok("environments", "previews", "rm", preview, "--yes")
        until(lambda: not list_objects(kube, node, database, "pods,pvc"), "its data is deleted", WITHIN_S)
