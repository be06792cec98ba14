"""Every way to install a node: the wheel, `make install`, the image, Compose, the manifests and the Helm chart."""

import base64
import json
import os
import re
import secrets
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import httpx
import pytest
import yaml

from iarnet.config.settings import load_settings
from tests.conftest import skip_missing
from tests.support.node.busybox import render_manifest, server
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import repository
from tests.support.node.temporal_cli import Workstation
from tests.support.node.topology import FILE, ROOT, build_temporal_image
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import IMAGE, sweeping_client
from tests.support.providers.kubernetes_cluster import KubernetesCluster

# The first test that needs the image builds it, which installs all dependencies.
pytestmark = [pytest.mark.timeout(1500), pytest.mark.release]

CHART = str(ROOT / "deploy" / "helm" / "iarnet")
WAIT_S = 300
APP = f"""
components:
  back:
    kind: web
    image: {IMAGE}
    command: sh -c "until [ -z \\"$GATE\\" ] || [ -e /tmp/open ]; do sleep 0.2; done; mkdir -p /tmp/www;
      echo back > /tmp/www/index.html; exec httpd -f -p 8080 -h /tmp/www"
    ports: [8080]
    health: {{path: /, start_period: 10m}}
    resources: {{memory: 32Mi}}
  front:
    kind: web
    image: {IMAGE}
    command: sh -c "mkdir -p /tmp/www; wget -O /tmp/www/index.html http://back:8080/
      && exec httpd -f -p 8080 -h /tmp/www"
    ports: [8080]
    needs: [back]
    health: {{path: /}}
    resources: {{memory: 32Mi}}
"""
# From the user's document (IAR-73).
DOCUMENTED_CONFIG = """
mode: "standalone"
listen_addr: ":8083"
peer_listen_addr: ":50051"
initial_peers: []
resource_limits: {cpu: "8", memory: "16Gi", gpu: "4"}
workspace_dir: "/workspaces"
"""


def run(*argv: str | Path, env: Mapping[str, str] | None = None, cwd: Path | None = None) -> str:
    done = subprocess.run(argv, env=env, cwd=cwd, capture_output=True, text=True, timeout=1200, check=False)
    assert done.returncode == 0, f"{argv}:\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
    return done.stdout


def fetch(url: str, **headers: str) -> str:
    try:
        response = httpx.get(url, headers=headers, trust_env=False)
    except httpx.TransportError:
        return ""
    return response.text if response.is_success else ""


def assert_serves_console(url: str) -> None:
    script = re.search(r'src="(/ui/assets/[^"]+\.js)"', fetch(f"{url}/ui/"))
    assert script, "the console's page is served"
    assert fetch(url + script[1])


def find_url(cli: Callable[..., str], app: str) -> str:
    [url] = [
        word for line in cli("status", app).splitlines() if "front" in line for word in line.split() if "://" in word
    ]
    return url


@pytest.fixture
def node_name(docker_url: str) -> Iterator[str]:
    """Yield a node name whose Docker objects are removed afterwards."""
    name = f"t{secrets.token_hex(4)}"
    with sweeping_client(docker_url, name):
        yield name


@pytest.fixture(scope="module")
def image(docker_url: str) -> str:
    name = "iarnet-test:installation"
    run("make", "-C", ROOT, "docker-build", f"IMAGE={name}", env=os.environ | {"DOCKER_HOST": docker_url})
    return name


def deploy_with(program: Path, node: NodeProcess, app: str) -> None:
    """Start an installed node outside the repository, and deploy an application through its gateway."""
    env = {key: value for key, value in node.environment.items() if key not in ("PYTHONPATH", "VIRTUAL_ENV")}

    def cli(*words: str) -> str:
        return run(program, *words, env=env, cwd=node.directory)

    with (
        node.log.open("w") as log,
        subprocess.Popen([program, "up"], env=env, cwd=node.directory, stdout=log, stderr=log) as process,
    ):
        try:
            until(lambda: process.poll() is not None or node.is_responding, "the node is up", WAIT_S)
            assert process.poll() is None, node.tail()
            assert_serves_console(node.url)
            cli("deploy", repository(node.directory / app, iarnet_DOT_yaml=APP).url)
            assert fetch(find_url(cli, app)) == "back\n"
            cli("apps", "rm", app, "--yes")
        finally:
            process.terminate()


def test_wheel_works_in_an_empty_environment(docker_url: str, node_name: str, tmp_path: Path) -> None:
    run(sys.executable, ROOT / "tools" / "setup" / "distribution.py", "build", tmp_path)
    run(sys.executable, "-m", "venv", tmp_path / "empty")
    run(tmp_path / "empty" / "bin" / "pip", "install", "--no-compile", *tmp_path.glob("iarnet-*.whl"), cwd=tmp_path)
    deploy_with(tmp_path / "empty" / "bin" / "iarnet", NodeProcess(tmp_path, docker_url, node_name), "from-wheel")


def test_make_install_provides_a_program_and_its_unit(docker_url: str, node_name: str, tmp_path: Path) -> None:
    prefix = tmp_path / "prefix"
    run("make", "-C", ROOT, "install", f"PREFIX={prefix}")
    assert f"ExecStart={prefix}/bin/iarnet up" in (prefix / "lib/systemd/system/iarnet@.service").read_text()
    deploy_with(prefix / "bin" / "iarnet", NodeProcess(tmp_path, docker_url, node_name), "from-prefix")


def test_documented_docker_run_deploys_an_application(
    image: str, docker_url: str, node_name: str, tmp_path: Path
) -> None:
    def docker(*words: str) -> str:
        return run("docker", "--host", docker_url, *words)

    def cli(*words: str) -> str:
        return docker("exec", node_name, "iarnet", *words)

    (tmp_path / "config.yaml").write_text(f"{DOCUMENTED_CONFIG}node_name: {node_name}\ngit: {{allow_file: true}}\n")
    repository(tmp_path / "workspaces" / "from-image", iarnet_DOT_yaml=APP)
    docker(
        *("run", "-d", "--name", node_name, "-p", "127.0.0.1::8083", "-p", "127.0.0.1::50051"),
        *("-v", f"{tmp_path}/config.yaml:/config.yaml", "-v", f"{tmp_path}/workspaces:/workspaces"),
        *("-v", f"{docker_url.removeprefix('unix://')}:/var/run/docker.sock", image),
    )
    try:
        api = f"http://{docker('port', node_name, '8083').strip()}"
        until(lambda: fetch(f"{api}/api/health"), "the API answers on its published port", WAIT_S)
        assert httpx.get(f"{api}/api/v1/apps", trust_env=False).status_code == 401
        assert_serves_console(api)
        assert '"loopback"' in docker("exec", node_name, "cat", "/var/lib/iarnet/temporal/temporal.json")
        cli("deploy", "file:///workspaces/from-image")
        url = find_url(cli, "from-image")
        assert fetch(url) == "back\n"
        assert docker("ps", "--quiet", f"--filter=name=gateway.*{node_name}"), "the gateway is a container"

        docker("stop", "--time=60", node_name)
        assert docker("inspect", "--format={{.State.ExitCode}}", node_name) == "0\n"
        assert fetch(url) == "back\n"
        docker("start", node_name)
        api = f"http://{docker('port', node_name, '8083').strip()}"
        until(lambda: fetch(f"{api}/api/health"), "the node is up again", WAIT_S)
        cli("apps", "rm", "from-image", "--yes")
        assert not fetch(url)
    finally:
        docker("rm", "--force", "--volumes", node_name)


@pytest.mark.parametrize(
    ("option", "reason"),
    [("--network=host", "a host's network"), ("--env=IARNET_TASKS__PROCESS__ENABLED=true", "process tasks")],
)
def test_image_refuses_to_share_temporals_loopback(image: str, docker_url: str, option: str, reason: str) -> None:
    command = [
        "docker",
        "--host",
        docker_url,
        "run",
        "--rm",
        option,
        "--entrypoint=timeout",
        image,
        "90",
        "iarnet",
        "up",
    ]
    output = " ".join(subprocess.run(command, capture_output=True, text=True, check=False).stderr.split())
    assert ("cannot be isolated" in output, reason in output) == (True, True), output


def find_compose() -> Path:
    setup = [sys.executable, ROOT / "tools" / "setup" / "machine.py", "docker-compose"]
    if (done := subprocess.run(setup, capture_output=True, text=True, check=False)).returncode:
        skip_missing(f"Docker Compose 5 ({done.stderr.strip()[-300:]})")
    return Path(done.stdout.splitlines()[-1]) / "docker-compose"


def test_compose_file_honors_the_log_level(image: str, docker_url: str, node_name: str, tmp_path: Path) -> None:
    program = find_compose()
    (override := tmp_path / "override.yaml").write_text(json.dumps({"services": {"iarnet": {"image": image}}}))
    variables = {"LOG_LEVEL": "warning", "API_PORT": "0", "DOCKER_SOCKET": docker_url.removeprefix("unix://")}
    variables |= {key: str(find_free_port()) for key in ("TEMPORAL_PORT", "TEMPORAL_UI_PORT")}

    def compose(*words: str) -> str:
        files = ("--file", ROOT / "compose.yaml", "--file", override, "--project-name", node_name)
        return run(program, *files, *words, env=os.environ | variables | {"DOCKER_HOST": docker_url})

    try:
        compose("up", "--no-build", "--wait")
        assert fetch(f"http://{compose('port', 'iarnet', '8083').strip()}/api/health")
        assert '"level": "info"' not in compose("logs"), "the request is logged at the default level"
        until(
            lambda: "active" in compose("exec", "-T", "iarnet", "iarnet", "providers", "ls"), "the engine is active"
        )
        token = compose("exec", "-T", "iarnet", "cat", "/var/lib/iarnet/token").strip()
        Workstation(tmp_path).set_up(f"http://{compose('port', 'iarnet', '8083').strip()}", token)
        Workstation(tmp_path).temporal("workflow", "list")
        link = urlsplit(compose("exec", "-T", "iarnet", "iarnet", "node", "temporal", "ui").strip())
        runs, key = f"http://{link.netloc}/api/v1/namespaces/iarnet/workflows", link.fragment.partition("key=")[2]
        assert [httpx.get(runs, auth=("", each), trust_env=False).status_code for each in ("", key)] == [403, 200]
    finally:
        compose("down", "--volumes")


def test_temporal_compose_file_serves_a_base_domain_through_a_takeover(
    image: str, docker_url: str, node_name: str, tmp_path: Path
) -> None:
    """Only the images and the host's ports differ from the guide. It starts without the domain, and then adds it."""
    program, temporal = find_compose(), {"image": build_temporal_image(tmp_path / "temporal", docker_url)}
    ports, ca = {port: find_free_port() for port in (80, 443, 8083, 8233)}, tmp_path / "ca.pem"
    gateway = {"IARNET_GATEWAY__HTTP_PORT": ports[80], "IARNET_GATEWAY__HTTPS_PORT": ports[443]}
    services = {
        **dict.fromkeys(("temporal-schema", "temporal", "temporal-ui"), temporal),
        "credentials": {"image": image},
        "api": {"image": image, "environment": gateway, "volumes": [f"{tmp_path}/composed:/composed"], "ports": 0},
        "worker": {"image": image, "environment": gateway | {"IARNET_DOCKER__PUBLISH_ADDRESS": "127.0.0.1"}},
    }
    published = json.dumps([f"127.0.0.1:{ports[port]}:{port}" for port in (8083, 8233)])
    text = json.dumps({"services": services}).replace('"ports": 0', f'"ports": !override {published}')
    (override := tmp_path / "override.yaml").write_text(text)
    (tmp_path / "composed").mkdir()
    variables = {"BASE_DOMAIN": "lab.test", "IARNET_NODE_NAME": node_name, "DOCKER_HOST": docker_url}
    env, files = os.environ | variables | {"DOCKER_SOCKET": docker_url.removeprefix("unix://")}, [FILE, override]

    def compose(*words: str) -> str:
        return run(program, *(f"--file={each}" for each in files), "--project-name", node_name, *words, env=env)

    def cli(*words: str) -> str:
        return compose("exec", "-T", "api", "iarnet", *words)

    def curl(url: str, *options: str) -> str:
        targets = (*(f":{port}:127.0.0.1:{bound}" for port, bound in ports.items()), "::127.0.0.1:")
        routes = (word for each in targets for word in ("--connect-to", each))
        argv = ["curl", "-fsLm10", "--noproxy", "*", *routes, *options, url]
        argv += ["--cacert", str(ca)] if ca.exists() else []
        return subprocess.run(argv, capture_output=True, text=True, check=False).stdout

    def find_leader() -> str:
        query = "SELECT process::json->>'name' FROM node_processes JOIN leader_lease ON holder = id"
        return compose("exec", "-T", "postgresql", "psql", "-qXAt", "--username=iarnet", "-c", query).strip()

    def wait_until_healthy(url: str, *options: str) -> None:
        health = f"{url}/api/health"
        until(lambda: json.loads(curl(health, *options) or "{}").get("status") == "ok", f"{url} is healthy", 90)

    def deploy(*names: str) -> str:
        (tmp_path / "composed" / "iarnet.yaml").write_text(render_manifest(*map(server, names)))
        return cli("deploy", "/composed")

    try:
        compose("up", "--no-build", "--detach")
        wait_until_healthy("http://localhost:8083")
        assert_serves_console(f"http://127.0.0.1:{ports[8083]}")

        files.insert(1, ROOT / "deploy" / "temporal" / "base-domain.yml")
        compose("up", "--no-build", "--detach")
        wait_until_healthy("https://localhost:8083", "--insecure")
        ca.write_text(cli("domains", "ca"))
        wait_until_healthy("http://console.lab.test")  # the gateway redirects, before it has any service
        assert (url := f"https://composed.lab.test:{ports[443]}") in deploy("web")
        assert curl(url) == "ok\n"
        link = urlsplit(cli("node", "temporal", "ui").strip())
        runs, key = f"https://{link.netloc}/api/v1/namespaces/iarnet/workflows", link.fragment.partition("key=")[2]
        assert "change.composed" in curl(runs, "--user", f":{key}")

        # A worker is named after its container.
        run("docker", "--host", docker_url, "kill", lost := find_leader())
        assert curl(url) == "ok\n"
        until(lambda: find_leader() not in ("", lost), "the other worker takes over")
        wait_until_healthy("http://console.lab.test")
        deploy("web", "admin")
        assert curl("https://admin.composed.lab.test") == "ok\n"
        cli("apps", "rm", "composed", "--yes")
        assert not curl(url)
    finally:
        print(compose("ps", "--all"), compose("logs", "--tail=40"))
        compose("down", "--volumes", "--timeout=1")


@dataclass(frozen=True)
class Installation:
    """Nodes in one namespace. `image` is their image in the cluster's registry."""

    kube: KubernetesCluster
    namespace: str
    image: str

    def kubectl(self, *words: str, stdin: str = "") -> str:
        return self.kube.kubectl(f"--namespace={self.namespace}", *words, stdin=stdin)

    def helm_upgrade(self, **values: Any) -> None:
        name, _, tag = self.image.rpartition(":")
        values["image"] = {"repository": name, "tag": tag, "pullPolicy": "Always"}
        options = [f"--set-json={key}={json.dumps(value)}" for key, value in values.items()]
        self.kube.delete_later("clusterrole,clusterrolebinding", f"iarnet.{self.namespace}")
        self.kube.helm("upgrade", "--install", "iarnet", CHART, f"--namespace={self.namespace}", *options)
        self.kubectl("rollout", "status", "statefulset/iarnet")

    def connect(self, pod: str) -> Callable[..., str]:
        return lambda *words: self.kubectl("exec", pod, "--container=iarnet", "--", "iarnet", *words)

    def create_repository(self, pod: str, app: str) -> str:
        """Commit the application in a pod, which cannot reach any Git server here, and return its URL."""
        path, execute = f"/var/lib/iarnet/{app}", ("exec", "--stdin", pod, "--container=iarnet", "--")
        self.kubectl(*execute, "git", "init", "--initial-branch=main", path)
        self.kubectl(*execute, "tee", f"{path}/iarnet.yaml", stdin=APP)
        self.kubectl(*execute, "git", "-C", path, "add", ".")
        dates = (f"GIT_{role}_DATE=2020-01-01T00:00:00Z" for role in ("AUTHOR", "COMMITTER"))
        author = ("-c", "user.name=tests", "-c", "user.email=tests@example.com")
        self.kubectl(*execute, "env", *dates, "git", "-C", path, *author, "commit", "--message=first")
        return f"file://{path}"

    def list_app_pods(self) -> dict[str, str]:
        """Return the running pods of applications, by component."""
        pods = json.loads(self.kubectl("get", "pods", "--field-selector=status.phase=Running", "-o=json"))["items"]
        labeled = [(pod["metadata"].get("labels", {}), pod["metadata"]["name"]) for pod in pods]
        found = [
            (labels["iarnet.component"], name)
            for labels, name in labeled
            if labels.get("app.kubernetes.io/managed-by") == "iarnet"
        ]
        assert len(found) == len(dict(found)), f"a component runs twice: {found}"
        return dict(found)


@pytest.fixture
def installation(kube: KubernetesCluster, image: str) -> Installation:
    kube.push_image(IMAGE)
    return Installation(kube, kube.create_namespace(), kube.push_image(image))


def wait_for_cluster(cli: Callable[..., str]) -> None:
    until(lambda: "active" in cli("providers", "ls"), "the node has connected to its cluster", WAIT_S)


def test_helm_upgrade_during_a_deployment_loses_nothing(installation: Installation) -> None:
    storage = {"storageClass": installation.kube.create_volumes()}
    config = {"settings": {"git": {"allow_file": True}}, "resourceLimits": {"memory": "1Gi"}}
    installation.helm_upgrade(persistence=storage, config=config)
    cli = installation.connect("iarnet-0")
    wait_for_cluster(cli)
    cli("deploy", installation.create_repository("iarnet-0", "in-cluster"), "--set=back.env.GATE=1", "--detach")
    back = until(lambda: installation.list_app_pods().get("back"), "the first component waits", WAIT_S)

    node = installation.kubectl("get", "pod/iarnet-0", "-o=jsonpath={.metadata.uid}")
    installation.helm_upgrade(persistence=storage, config=config | {"resourceLimits": {"memory": "2Gi"}})
    assert installation.kubectl("get", "pod/iarnet-0", "-o=jsonpath={.metadata.uid}") != node
    assert installation.list_app_pods() == {"back": back}

    installation.kubectl("exec", back, "--", "touch", "/tmp/open")
    until(lambda: json.loads(cli("--json", "status", "in-cluster"))["status"] == "running", "it resumes", WAIT_S)
    assert installation.list_app_pods()["back"] == back
    assert until(lambda: fetch(find_url(cli, "in-cluster")), "the node port answers") == "back\n"
    cli("apps", "rm", "in-cluster", "--yes")
    until(lambda: not installation.list_app_pods(), "the pods are gone", WAIT_S)


def test_replicas_share_an_external_temporal_and_postgresql(installation: Installation) -> None:
    temporal = ["temporal", "server", "start-dev", "--ip=0.0.0.0", "--headless"]
    installation.kubectl(
        "run", "temporal", f"--image={installation.image}", "--port=7233", "--expose", "--command", "--", *temporal
    )
    postgres = (f"--image={installation.kube.push_image('postgres:15')}", "--env=POSTGRES_PASSWORD=secret")
    installation.kubectl("run", "database", *postgres, "--port=5432", "--expose")
    installation.kubectl("wait", "--for=condition=Ready", "pod/temporal", "pod/database", "--timeout=220s")
    keys = {
        "database-url": "postgresql://postgres:secret@database/postgres",
        "secrets.key": base64.b64encode(secrets.token_bytes(32)).decode(),
        "token": (token := secrets.token_urlsafe(32)),
    }
    installation.kubectl("create", "secret", "generic", "keys", *(f"--from-literal={k}={v}" for k, v in keys.items()))
    values = {
        "replicaCount": 2,
        "persistence": {"storageClass": installation.kube.create_volumes(2)},
        "service": {"type": "NodePort"},
        "external": {"temporalAddress": "temporal:7233", "existingSecret": "keys", "temporalUiImage": ""},
        "config": {"settings": {"temporal": {"allow_unauthenticated": True}, "git": {"allow_file": True}}},
    }
    installation.helm_upgrade(**values)
    first, second = map(installation.connect, pods := ("iarnet-0", "iarnet-1"))
    wait_for_cluster(second)
    [url] = {installation.create_repository(pod, "replicated") for pod in pods}
    second("deploy", url)
    running = installation.list_app_pods()
    for cli in (first, second):
        assert "index.html" in cli("logs", "replicated", "-c", "front")

    # The data directories are new afterward, and each pod has led in turn.
    first("network", "create")
    member = json.loads(second("--json", "network", "show"))
    installation.helm_upgrade(**values, resources={"limits": {"memory": "3Gi"}})
    for cli in (first, second):
        shown = json.loads(cli("--json", "network", "show"))
        assert (shown["node_id"], shown["role"]) == (member["node_id"], "admin")
    port = installation.kubectl("get", "service/iarnet", "-o=jsonpath={.spec.ports[0].nodePort}")
    apps = f"http://{installation.kube.node_address}:{port}/api/v1/apps"
    assert "replicated" in until(
        lambda: fetch(apps, host="iarnet", authorization=f"Bearer {token}"), "the API answers"
    )
    assert installation.list_app_pods() == running
    wait_for_cluster(second)
    second("apps", "rm", "replicated", "--yes")
    until(lambda: not installation.list_app_pods(), "the pods are gone", WAIT_S)


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("replicaCount=3", "Several replicas need a shared Temporal"),
        ("external.temporalAddress=temporal:7233", "Set both"),
        ("external.temporalAddress=temporal:7233,external.existingSecret=keys", "Set external.temporalSecret"),
        ("ingress.enabled=true", "An Ingress needs a host"),
        ("config.settings.listen_addr=:1", "The chart sets listen_addr itself"),
        ("replicacount=3", "replicacount"),
    ],
)
def test_chart_refuses_invalid_values(kube: KubernetesCluster, value: str, message: str) -> None:
    with pytest.raises(AssertionError, match=f"Error: (?s:.*){message}"):
        kube.helm("template", CHART, f"--set={value}")


def test_manifests_run_a_node_with_only_their_role(installation: Installation, tmp_path: Path) -> None:
    directory = Path(shutil.copytree(ROOT / "deploy" / "kubernetes", tmp_path / "manifests"))
    installation.kube.kubectl("apply", "--dry-run=server", "-f", str(optional := directory / "11-capacity-rbac.yaml"))
    optional.unlink()
    storage_class = installation.kube.create_volumes()
    for file in directory.iterdir():
        text = file.read_text().replace("iarnet-system", installation.namespace)
        manifests = list(yaml.safe_load_all(text.replace("iarnet:latest", installation.image)))
        for manifest in manifests:
            if manifest["kind"] == "PersistentVolumeClaim":
                manifest["spec"]["storageClassName"] = storage_class
            elif manifest["kind"] == "ConfigMap":
                manifest["data"]["config.yaml"] += "git: {allow_file: true}\n"
        file.write_text(yaml.safe_dump_all(manifests))
    installation.kube.kubectl("apply", "-f", str(directory))
    installation.kubectl("rollout", "status", "deployment/iarnet")
    cli = installation.connect("deployment/iarnet")
    wait_for_cluster(cli)
    cli("deploy", installation.create_repository("deployment/iarnet", "from-manifests"))
    assert until(lambda: fetch(find_url(cli, "from-manifests")), "the node port answers") == "back\n"
    cli("apps", "rm", "from-manifests", "--yes")


def test_chart_routes_its_ingress_to_the_service() -> None:
    programs = run(sys.executable, ROOT / "tools" / "setup" / "machine.py", "kubernetes-helm").splitlines()[-1]
    hosts = [{"host": "iarnet.example.com", "paths": [{"path": "/"}]}]
    values = ("--set=ingress.enabled=true,service.port=80", f"--set-json=ingress.hosts={json.dumps(hosts)}")

    rendered = list(yaml.safe_load_all(run(Path(programs) / "helm", "template", CHART, *values)))

    ((rule,),) = (each["spec"]["rules"] for each in rendered if each and each["kind"] == "Ingress")
    backend = rule["http"]["paths"][0]["backend"]["service"]
    services = {each["metadata"]["name"]: each["spec"] for each in rendered if each and each["kind"] == "Service"}
    ports = {port["name"]: port["port"] for port in services[backend["name"]]["ports"]}
    assert (rule["host"], ports[backend["port"]["name"]]) == ("iarnet.example.com", 80)


@pytest.mark.parametrize("claim", ["", "shared"])
def test_chart_keeps_task_files_and_backups_on_a_volume_beside_an_external_database(claim: str) -> None:
    programs = run(sys.executable, ROOT / "tools" / "setup" / "machine.py", "kubernetes-helm").splitlines()[-1]
    external = {"temporalAddress": "t:7233", "existingSecret": "keys", "temporalSecret": "t", "sharedClaim": claim}

    text = run(Path(programs) / "helm", "template", CHART, f"--set-json=external={json.dumps(external)}")

    (spec,) = (each["spec"] for each in yaml.safe_load_all(text) if each and each["kind"] == "StatefulSet")
    pod = spec["template"]["spec"]
    environ = {each["name"]: each.get("value") for each in pod["containers"][0]["env"]}
    mounts = {Path(each["mountPath"]): each["name"] for each in pod["containers"][0]["volumeMounts"]}
    (volume,) = {mounts[Path(environ[f"IARNET_{key}__DIRECTORY"]).parent] for key in ("TASKS", "BACKUPS")}
    shared = [each["persistentVolumeClaim"]["claimName"] for each in pod["volumes"] if each["name"] == volume]
    own = [each["metadata"]["name"] for each in spec.get("volumeClaimTemplates", ())]
    assert (shared, own) == (([claim], []) if claim else ([], [volume]))


@pytest.mark.parametrize(("method", "file"), [("mtls", "tls.key"), ("apiKey", "api-key")])
def test_chart_gives_only_the_node_credentials_for_temporal(method: str, file: str, tmp_path: Path) -> None:
    programs = run(sys.executable, ROOT / "tools" / "setup" / "machine.py", "kubernetes-helm").splitlines()[-1]
    external = {"temporalAddress": "t:7233", "existingSecret": "keys", "temporalSecret": "t", "temporalAuth": method}
    hosts = [{"host": "iarnet.example", "paths": [{"path": "/"}]}]
    ingress = {"enabled": True, "hosts": hosts, "temporalUiHost": "runs.example", "tls": [{"secretName": "tls"}]}
    (values := tmp_path / "values.yaml").write_text(json.dumps({"external": external, "ingress": ingress}))

    text = run(Path(programs) / "helm", "template", CHART, "--values", values)

    rendered = {each["kind"]: each for each in yaml.safe_load_all(text) if each}
    node, ui = rendered["StatefulSet"]["spec"]["template"]["spec"]["containers"]
    (tmp_path / "config.yaml").write_text(rendered["ConfigMap"]["data"]["config.yaml"])
    environ = {each["name"]: each["value"] for each in node["env"] if "value" in each}
    temporal = load_settings(tmp_path / "config.yaml", environ, {}).settings.temporal
    (mount,) = (each["mountPath"] for each in node["volumeMounts"] if each["name"] == "temporal")
    assert (temporal.api_key_file or temporal.tls.key_file) == Path(mount, file)
    assert temporal.ui_url == f"https://{rendered['Ingress']['spec']['rules'][-1]['host']}" == "https://runs.example"
    assert {"name": "TEMPORAL_ADDRESS", "value": f"127.0.0.1:{temporal.port}"} in ui["env"]
    assert "volumeMounts" not in ui
