"""A claim as a workstation: exec, SSH with stock clients, idleness, and a home that outlives its containers."""

import os
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from io import BytesIO
from pathlib import Path
from typing import Any

import docker
import pytest

from tests.support.node.cluster import create_cluster, start_network
from tests.support.node.harness import PROGRAMS, NodeProcess, until
from tests.support.node.tasks import IMAGE, describe_script, submit, wait_for_output
from tests.support.providers.devices import configure_gpus
from tests.support.providers.sshd import make_key

_DEBIAN = "debian:bookworm-slim"
_SSH_DOCKERFILE = f"""FROM {_DEBIAN}
RUN apt-get update && apt-get install -y --no-install-recommends openssh-server && useradd -m ada \\
    && cd /opt && apt-get download hello && mv hello*.deb hello.deb && rm -r /var/lib/apt/lists/*
ENV PATH=/opt/conda/bin:$PATH
"""
_SHELL_SERVER = ("nc", "-ll", "-p", "2000", "-e", "/bin/sh")


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.DockerClient]:
    with closing(docker.DockerClient(docker_url, timeout=300)) as client:
        yield client


@pytest.fixture(scope="module")
def ssh_image(engine: docker.DockerClient) -> str:
    """Return an image with sshd, the user `ada` and a package file. It is kept, as a cache for the next run."""
    engine.images.build(fileobj=BytesIO(_SSH_DOCKERFILE.encode()), tag="iarnet-test-workstation:1", rm=True)
    return "iarnet-test-workstation:1"


@pytest.fixture
def key(tmp_path: Path) -> str:
    make_key(path := tmp_path / "my key")
    return str(path)


@pytest.fixture
def node(running: NodeProcess) -> Iterator[NodeProcess]:
    yield running
    if ids := [claim["id"] for claim in running.ok("--json", "claims", "ls").json["claims"]]:
        running.ok("claims", "rm", "--yes", *ids)


def test_home_and_port_survive_a_crash_and_a_stop(node: NodeProcess, engine: docker.DockerClient, key: str) -> None:
    id = create_claim(node, "-p", "2000", IMAGE)
    before = get_status(node, id)
    shell = run_program(node, PROGRAMS / "iarnet", "claims", "exec", id, input="echo work > notes; exit 3")
    assert shell.returncode == 3, shell.stderr
    read_notes = ("claims", "exec", id, "sh", "-c", "cat ~/notes")

    engine.api.stop(before["container_id"], timeout=0)
    until(lambda: get_status(node, id)["container_id"] not in ("", before["container_id"]), "it is replaced")
    assert node.ok(*read_notes).out == "work\n"
    no_server = node.cli("claims", "ssh", id, "--key", key, "true")
    assert ("no package manager" in no_server.err, f"claims exec {id}" in no_server.err) == (True, True), (
        no_server.err
    )

    assert node.ok("claims", "stop", id).out.strip() == f"{id} Stopped"
    assert node.api("GET", "/api/v1/providers/local-docker").json()["reserved"]["memory_bytes"] == 0
    assert f"iarnet claims start {id}" in node.cli(*read_notes).err
    port = before["endpoints"][0]["host_port"]
    assert "belongs to another claim" in node.cli("claims", "create", "-p", f"{port}:80", IMAGE).err

    started = node.ok("--json", "claims", "start", id).json["status"]
    assert (started["endpoints"], started["restarts"]) == (before["endpoints"], 0)
    assert node.ok("--json", *read_notes).json["output"] == "work\n"


def test_claim_of_a_directory_idles_and_outgrows_its_disk_limit(node: NodeProcess, tmp_path: Path) -> None:
    (tmp_path / "train.py").write_text("")
    id = create_claim(node, "--storage", "10Mi", str(tmp_path))
    assert node.ok("claims", "exec", id, "pwd").out == "/root\n"
    assert "Only the home directory" in node.ok("claims", "stop", id).err
    (tmp_path / "big").write_bytes(os.urandom(20 << 20))
    node.ok("volumes", "cp", str(tmp_path / "big"), f"iarnet-tasks/{id}/home-1:")
    node.ok("claims", "start", "--detach", id)
    until(lambda: get_status(node, id)["phase"] == "Failed", "it exceeds its limit", 120)
    assert f"claims start {id} --storage" in get_status(node, id)["error"]["hint"]
    node.ok("claims", "start", id, "--storage", "100Mi")
    node.ok("claims", "exec", id, "rm", "big")


def test_named_volume_has_a_size_and_a_failed_one_frees_its_name(node: NodeProcess) -> None:
    node.ok("admin", "projects", "create", "small")
    node.ok("admin", "quotas", "set", "small", "--storage", "20Mi")
    create = ("--project", "small", "volumes", "create", "sized")
    assert "--storage" in node.cli(*create).err
    assert node.cli(*create, "--storage", "10Mi", "--provider", "absent").code != 0
    node.ok(*create, "--storage", "10Mi")
    assert node.api("GET", "/api/v1/projects/small/quota").json()["used"]["storage_bytes"] == 10 << 20
    node.ok("--project", "small", "volumes", "rm", "sized", "--yes")


def test_exec_enters_a_running_task(node: NodeProcess) -> None:
    (task,) = submit(node, describe_script("echo ready; sleep 600", stop_grace_period_s=0))
    wait_for_output(node, task, "ready")
    assert node.ok("claims", "exec", task, "sh", "-c", "echo $IARNET_TASK_ID").out == f"{task}\n"
    node.ok("tasks", "stop", task)


def test_typing_keeps_a_claim_and_keepalives_do_not(node: NodeProcess, ssh_image: str, key: str) -> None:
    """The claims in use have the shorter timeout, and are older."""
    with ExitStack() as stack:
        by_exec = create_claim(node, "-d", "--idle-timeout", "25s", IMAGE)
        by_port = create_claim(node, "--idle-timeout", "25s", "-p", "2000", IMAGE, *_SHELL_SERVER)
        address = ("127.0.0.1", get_status(node, by_port)["endpoints"][0]["host_port"])
        connection = stack.enter_context(socket.create_connection(address))
        until(lambda: get_status(node, by_exec)["phase"] == "Running", "both run")
        shell = start_cli(stack, node, "claims", "exec", by_exec)
        silent = create_claim(node, "-d", "--idle-timeout", "30s", ssh_image)
        ssh, deadline = None, time.monotonic() + 150
        while (status := get_status(node, silent))["phase"] != "Stopped":
            assert time.monotonic() < deadline, status
            if status["phase"] == "Running" and not ssh:
                arguments = ("--key", key, "--", "-oServerAliveInterval=1", "echo connected; sleep 600")
                ssh = start_cli(stack, node, "claims", "ssh", silent, *arguments)
            connection.sendall(b":\n")
            assert shell.stdin
            os.write(shell.stdin.fileno(), b":\n")
            time.sleep(2)  # the pace of a typist, far below the threshold for network traffic
        assert ssh
        assert (ssh.communicate(timeout=60)[0], "idle for" in status["reason"]) == (b"connected\n", True)
        assert [get_status(node, id)["phase"] for id in (by_exec, by_port)] == ["Running", "Running"]
    assert node.ok("--json", "claims", "start", silent).json["status"]["phase"] == "Running"


def test_ssh_installs_a_missing_server(node: NodeProcess, key: str) -> None:
    id = create_claim(node, "--cpu", "1", _DEBIAN)
    done = node.ok("claims", "ssh", id, "--key", key, "echo $IARNET_TASK_ID")
    assert (done.out, "Installing the OpenSSH server" in done.err) == (f"{id}\n", True)


def test_ssh_works_as_the_images_user_with_the_agents_key(node: NodeProcess, ssh_image: str, key: str) -> None:
    id = create_claim(node, "--user", "ada", "-e", 'NOTE=it\'s\n"$quoted"', ssh_image)
    script = 'ssh-add -q "$1" && exec "$2" claims ssh "$3" -- -tt \'id -un; pwd; test -t 0 && echo "$NOTE"\''
    done = run_program(node, "ssh-agent", "sh", "-c", script, "-", key, PROGRAMS / "iarnet", id)
    assert done.stdout.splitlines() == ["ada", "/home/ada", "it's", '"$quoted"'], done.stderr


def test_own_sshd_serves_a_published_port(node: NodeProcess, ssh_image: str, key: str) -> None:
    serve = 'mkdir -p /run/sshd ~/.ssh && echo "$KEY" > ~/.ssh/authorized_keys && exec /usr/sbin/sshd -D -e'
    id = create_claim(node, "-p", "22", "-e", f"KEY={Path(f'{key}.pub').read_text()}", ssh_image, "sh", "-c", serve)
    port = get_status(node, id)["endpoints"][0]["host_port"]
    options = ("-F", "none", "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null", "-oBatchMode=yes")
    login = ("ssh", *options, "-i", key, "-p", str(port), "root@127.0.0.1", "echo in")
    until(lambda: run_program(node, *login).stdout == "in\n", "sshd admits the key")


def test_stock_ssh_and_scp_reach_a_claim_behind_nat(tmp_path: Path, ssh_image: str, key: str) -> None:
    with create_cluster(tmp_path) as cluster:
        node = cluster.add_node()
        settings = {"IARNET_GATEWAY__ENABLED": "false", "IARNET_NETWORK__ADVERTISE_ADDR": "none"}
        hidden = cluster.add_node_with_engine(cluster.internet.add_host_behind_nat(), [ssh_image], **settings)
        hidden.extra |= configure_gpus(tmp_path / "devices", 1) | {"IARNET_SHARING__IMAGES": ssh_image}
        start_network(node, hidden)
        until(lambda: "gpu0" in node.api("GET", "/api/v1/gpus").text, "the GPU is offered", 90)
        id = create_claim(node, "--gpus", "1", "--cpu", "0.5", ssh_image)
        host, config = f"iarnet-{id}", tmp_path / "ssh_config"
        config.write_text(node.ok("claims", "ssh", id, "--key", key, "--print-config").out)

        def run(program: str, *arguments: str | Path) -> str:
            """Run a client as an editor does, without the variables that select the node."""
            line, environment = [program, "-F", config, "-oBatchMode=yes", *arguments], {"PATH": os.defpath}
            environment |= {"IARNET_CONTEXTS_FILE": node.environment["IARNET_CONTEXTS_FILE"]}
            with node.host.enter():
                done = subprocess.run(line, env=environment, input="", capture_output=True, text=True, check=False)
            assert done.returncode == 0, f"{arguments}\n{done.stdout}\n{done.stderr}\n{hidden.tail(10)}"
            return done.stdout

        (data := tmp_path / "data").write_bytes(os.urandom(8 << 20))
        run("scp", f"{host}:/opt/hello.deb", tmp_path)
        run("scp", tmp_path / "hello.deb", data, f"{host}:")
        script = "apt-get install -y ./hello.deb >&2 && hello && echo $IARNET_DEVICES ${PATH%%:*}"
        assert run("ssh", host, script) == "Hello, world!\ngpu0 /opt/conda/bin\n"
        run("ssh", host, "mkdir -p /run/sshd && /usr/sbin/sshd -oListenAddress=127.0.0.1:2222")
        assert run("ssh", "-W", "localhost:2222", host).startswith("SSH-2.0-")
        host_key = (known_hosts := node.directory / "known_hosts" / id).read_text()

        node.ok("claims", "stop", id)
        assert hidden.list_containers(stopped=True) == []
        node.ok("claims", "start", id)
        run("scp", f"{host}:data", copy := tmp_path / "copy")
        assert (copy.read_bytes() == data.read_bytes(), known_hosts.read_text()) == (True, host_key)


def create_claim(node: NodeProcess, *arguments: str) -> str:
    options = ("--cpu", "0.3", "--stop-grace-period", "0")
    return str(node.ok("--json", "claims", "create", *options, *arguments).json["id"])


def get_status(node: NodeProcess, claim_id: str) -> Any:
    return node.api("GET", f"/api/v1/claims/{claim_id}").raise_for_status().json()["status"]


def run_program(node: NodeProcess, *line: str | Path, input: str = "") -> "subprocess.CompletedProcess[str]":
    environment = node.environment
    return subprocess.run(line, env=environment, input=input, capture_output=True, text=True, timeout=90, check=False)


def start_cli(stack: ExitStack, node: NodeProcess, *words: str) -> "subprocess.Popen[bytes]":
    line = [str(PROGRAMS / "iarnet"), *words]
    process = stack.enter_context(
        subprocess.Popen(line, env=node.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    )
    stack.callback(process.kill)
    return process
