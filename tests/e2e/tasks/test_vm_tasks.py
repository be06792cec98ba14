"""Tasks in virtual machines, on a node without Docker. `IARNET_TEST_GUEST=debian` adds the real cloud-init."""

import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import httpx
import psutil
import pytest

from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.tasks import MIB, get_task, read_output, submit, wait_for_end, wait_for_output
from tests.support.providers.guests import GUEST_MEMORY_BYTES, find_guest, needs_x86, reserve_emulator

pytestmark = needs_x86

# An MBR whose code is `jmp $`.
_ENDLESS_BOOT_SECTOR = b"\xeb\xfe".ljust(510, b"\0") + b"\x55\xaa"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    process = NodeProcess(tmp_path_factory.mktemp("vm"), "unix:///nonexistent/docker.sock")
    images = process.directory / "images"
    images.mkdir()
    shutil.copy(find_guest(), images)
    (images / "endless.raw").write_bytes(_ENDLESS_BOOT_SECTOR.ljust(MIB, b"\0"))
    process.extra.update(
        IARNET_TASKS__VM__ENABLED="true",
        IARNET_TASKS__VM__ACCELERATOR="tcg",
        IARNET_TASKS__VM__IMAGE_DIR=str(images),
        IARNET_DOCKER__PUBLISH_ADDRESS="127.0.0.1",
    )
    try:
        process.up()
        until(lambda: "local-vm" in process.api("GET", "/api/v1/providers").text, "local-vm is attached")
        yield process
    finally:
        process.cleanup()
        for supervisor in _list_supervisors(process):  # after a failure
            supervisor.terminate()


@pytest.fixture(autouse=True)
def emulator() -> Iterator[None]:
    with reserve_emulator():
        yield


def describe_guest(script: str, **fields: Any) -> dict[str, Any]:
    resources = {"memory_bytes": GUEST_MEMORY_BYTES} | fields.pop("resources", {})
    command = ["sh", "-c", script] if script else []
    return {"type": "vm", "image": "minimal", "command": command, "resources": resources} | fields


def test_run_passes_arguments_and_secrets_and_returns_the_exit_code(node: NodeProcess) -> None:
    node.api("PUT", "/api/v1/secrets/vm-token", {"value": "it's-$(very)-secret"}).raise_for_status()
    (node.directory / "user-data").write_text("#!/bin/sh\necho configured >/tmp/state\n")
    script = 'cat /tmp/state; printf "%s\\n" "$0" "$ODD" "${#TOKEN} $TOKEN"; nproc; echo problem >&2; exit 7'
    done = node.cli(
        *("run", "--type", "vm", "--memory", "128Mi", "--cloud-init", "user-data", "--secret", "TOKEN=vm-token"),
        *("--env", "ODD=a'b\"$(c) ä,d", "minimal", "sh", "-c", script, "; poweroff #"),
    )
    assert done.code == 7, done
    state, argument, variable, secret, vcpus = done.out.splitlines()
    assert (state, argument, variable, vcpus) == ("configured", "; poweroff #", "a'b\"$(c) ä,d", "1")
    assert secret.startswith("19 ")
    assert "very" not in secret
    assert "problem" in done.err
    _assert_nothing_is_left(node)


def test_guest_without_command_survives_a_node_crash_and_is_powered_down(node: NodeProcess) -> None:
    api_port = httpx.URL(node.url).port
    script = f"""#!/bin/sh
        cat /proc/sys/kernel/random/boot_id >/tmp/boot; grep MemTotal /proc/meminfo >/tmp/memory
        for host in 10.0.2.2 10.0.2.3; do nc -w 5 $host {api_port} -e true && echo "reached $host"; done >/tmp/host
        httpd -p 80 -h /tmp; echo serving
    """
    spec = describe_guest("", vm={"cloud_init": script}, ports=[{"port": 80}], stop_grace_period_s=120)
    (id,) = submit(node, spec)
    wait_for_output(node, id, "serving")
    (port,) = get_task(node, id)["attempts"][0]["ports"]
    assert f"127.0.0.1:{port['host_port']}" in node.ok("tasks", "show", id).out

    def read(name: str) -> str:
        return HTTP.get(f"http://127.0.0.1:{port['host_port']}/{name}", timeout=60).raise_for_status().text

    assert read("host") == ""
    assert 0 < int(read("memory").split()[1]) * 1024 <= GUEST_MEMORY_BYTES
    (qemu,) = (child for supervisor in _list_supervisors(node) for child in supervisor.children())
    assert 0 not in qemu.uids()
    boot_id = read("boot")

    node.kill()
    assert read("boot") == boot_id
    node.up()
    node.api("POST", f"/api/v1/tasks/{id}/stop").raise_for_status()
    task = wait_for_end(node, id)
    assert (task["state"], task["exit_code"], len(task["attempts"])) == ("stopped", 143, 1)
    assert [read_output(node, id).count(line) for line in ("serving", "power button pressed")] == [1, 1]
    assert not qemu.is_running()
    _assert_nothing_is_left(node)


def test_guest_that_fills_its_disk_and_ignores_the_power_button_is_killed(node: NodeProcess) -> None:
    # The guest's only other `dd` waits for the power button.
    script = "trap '' TERM; killall dd; dd if=/dev/urandom of=/dev/vda bs=1M count=6 conv=fsync; sleep 1000"
    (id,) = submit(node, describe_guest(script, resources={"storage_bytes": 4 * MIB}, stop_grace_period_s=3))
    task = wait_for_end(node, id)
    assert (task["state"], task["error"]["code"], task["exit_code"]) == ("failed", "DiskLimitExceeded", 137)
    assert (node.directory / "images/minimal.qcow2").read_bytes() == find_guest().read_bytes()
    _assert_nothing_is_left(node)


def test_guest_that_never_boots_fails_after_the_boot_timeout(node: NodeProcess) -> None:
    (id,) = submit(node, describe_guest("true", image="endless", vm={"boot_timeout_s": 1}))
    task = wait_for_end(node, id)
    assert (task["state"], task["exit_code"]) == ("failed", 124)
    assert "did not boot within 1 s" in task["error"]["message"]
    _assert_nothing_is_left(node)


@pytest.mark.parametrize("image", ["missing", "/etc/passwd", f"http://127.0.0.1:1/disk#sha256={'0' * 64}"])
def test_unavailable_image_fails_the_task(node: NodeProcess, image: str) -> None:
    task = wait_for_end(node, *submit(node, describe_guest("true", image=image)))
    assert (task["state"], task["error"]["code"]) == ("failed", "ImageUnavailable")
    _assert_nothing_is_left(node)


if os.environ.get("IARNET_TEST_GUEST") == "debian":

    @pytest.mark.timeout(2400)
    def test_real_cloud_init_applies_user_data_and_runs_the_command(node: NodeProcess) -> None:
        (node.directory / "images/debian.qcow2").symlink_to(find_guest("debian"))
        config = "#cloud-config\nwrite_files: [{path: /etc/a, content: 'ä '}]\nruncmd: [echo ran >>/etc/a]\n"
        script = 'cat /etc/a; echo "$NAME" >/dev/stdout; hostname -I; exit 7'
        fields = {"image": "debian", "env": {"NAME": "it's"}, "resources": {"memory_bytes": 384 * MIB}}
        (id,) = submit(
            node, describe_guest(script, vm={"cloud_init": config, "boot_timeout_s": 0}, timeout_s=0, **fields)
        )
        assert wait_for_end(node, id, 1200)["exit_code"] == 7, read_output(node, id)
        lines = node.api("GET", f"/api/v1/tasks/{id}/logs").json()["lines"]
        assert [line["text"] for line in lines if line["stream"] == "stdout"] == ["ä ran", "it's", "10.0.2.15 "]
        _assert_nothing_is_left(node)


def _list_supervisors(node: NodeProcess) -> list[psutil.Process]:
    found = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if any(argument.startswith(str(node.data / "vms")) for argument in process.cmdline()):
                found.append(process)
    return found


def _assert_nothing_is_left(node: NodeProcess) -> None:
    until(lambda: not _list_supervisors(node), "all supervisors have exited")
    assert list(Path(node.data, "vms").glob("*/*")) == []
