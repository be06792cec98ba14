"""The pages for GPUs, claims, pools, allocations, groups and placement, on a node with configured GPUs."""

import re
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path

import httpx
import pytest
from playwright.sync_api import Locator, Page, expect

from tests.console.test_network import run_listening_node
from tests.console.test_tasks import (
    ENDLESS,
    WAIT_MS,
    confirm,
    expect_state,
    fill_form,
    read_command,
    run_form,
    wait_for,
)
from tests.support.console.browser import DESKTOP, PHONE, BrowserErrors, assert_accessible
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import describe_script, get_task, submit, wait_for_end
from tests.support.ports import find_free_address
from tests.support.providers.cloud import CREDENTIAL, KEY_ID, REGION, SECRET_KEY, get_pool, run_ec2
from tests.support.providers.devices import configure_devices, create_device

OpenPage = Callable[..., Page]
Inspect = Callable[[Page, str, str], None]


@pytest.fixture(scope="module")
def dev(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("dev")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str, dev: Path) -> Iterator[NodeProcess]:
    gpus = create_device(dev, "gpu0", model="T4", memory="16Gi"), create_device(dev, "gpu1")
    settings = configure_devices(*gpus, create_device(dev, "fpga0", "fpga", "U250"))
    settings |= {key: find_free_address() for key in ("IARNET_PEER_LISTEN_ADDR", "IARNET_NETWORK__JOIN_LISTEN_ADDR")}
    settings["IARNET_GATEWAY__ENABLED"] = "false"
    with run_node(tmp_path_factory.mktemp("node"), docker_url, kind=NodeProcess, **settings) as made:
        yield made


@pytest.fixture
def second(tmp_path: Path, docker_url: str) -> Iterator[NodeProcess]:
    with run_listening_node(tmp_path / "second", docker_url) as made:
        yield made


@pytest.fixture(autouse=True)
def release_capacity(node: NodeProcess) -> Iterator[None]:
    """End each test's work, so that the next one finds all devices free."""
    yield
    for claim in node.api("GET", "/api/v1/claims").json()["claims"]:
        node.api("DELETE", f"/api/v1/claims/{claim['id']}").raise_for_status()
    for task in node.api("GET", "/api/v1/tasks").json()["tasks"]:
        node.api("POST", f"/api/v1/tasks/{task['id']}/stop")
        wait_for_end(node, task["id"])
    for allocation in node.api("GET", "/api/v1/allocations?ended=false").json()["allocations"]:
        node.api("POST", f"/api/v1/allocations/{allocation['allocation_id']}/release").raise_for_status()


@pytest.fixture
def inspect(take_screenshots: Callable[..., None]) -> Inspect:
    """Return a function that checks a page's accessibility and its width on a phone, and saves its screenshots."""

    def inspect_page(page: Page, name: str, selector: str) -> None:
        wait_for(selector)(page, "en")
        assert_accessible(page)
        page.set_viewport_size({"width": PHONE, "height": 844})
        until(lambda: page.evaluate("document.documentElement.scrollWidth") == PHONE, f"{name} fits a phone")
        page.set_viewport_size({"width": DESKTOP, "height": 900})
        take_screenshots(name, page.url, wait_for(selector))

    return inspect_page


def allocate(node: NodeProcess, name: str, gpus: float, *models: str) -> str:
    """Request an allocation, which holds GPUs without the cost of a container, and return its ID."""
    needs = {"cpu_cores": 0.1, "memory_mb": 32, "gpus": gpus, "gpu_models": models}
    body = {"name": name, "required_resources": needs, "timeout_secs": 600}
    return str(node.api("POST", "/api/v1/allocations", body).raise_for_status().json()["allocation_id"])


def find_region(page: Page, name: str) -> Locator:
    return page.get_by_role("region", name=name, exact=True)


def test_devices_show_their_holders_and_health_without_a_reload(
    node: NodeProcess, open_page: OpenPage, inspect: Inspect, dev: Path
) -> None:
    page = open_page("/ui/gpus")
    free = page.get_by_role("group", name="Free GPUs")
    expect(page.locator("[data-device=gpu0]")).to_contain_text(re.compile("T4.*16 GiB.*Healthy.*Not measured"))
    expect(page.get_by_text("Shares are accounted, not enforced.")).to_be_visible()
    expect(free).to_have_text("Free GPUs2")

    allocate(node, "half", 0.5, "A100")
    expect(page.locator("[data-device=gpu1]")).to_contain_text("50%Allocation half (0.5)")
    expect(free).to_have_text("Free GPUs1.5")
    (dev / "fpga0").unlink()
    expect(page.locator("[data-device=fpga0]")).to_contain_text("Unhealthy", timeout=WAIT_MS)
    inspect(page, "gpus", "[data-device]")
    page.get_by_role("link", name="half").click()
    expect(page.get_by_role("dialog", name="half")).to_contain_text("gpu1 (0.5)")


def test_claim_waits_runs_serves_its_port_and_is_deleted(
    node: NodeProcess, open_page: OpenPage, inspect: Inspect, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(409, "/api/v1/claims")
    browser_errors.allow_status(404, "/api/v1/claims/")
    blocker = allocate(node, "blocker", 1, "A100")
    page = open_page("/ui/gpus/claims")
    expect(page.get_by_text("No claims yet")).to_be_visible()
    page.get_by_role("link", name="New claim").first.click()
    page.get_by_role("button", name="Create claim").click()
    expect(page.get_by_label("Image", exact=True)).to_be_focused()
    serve = "echo has $IARNET_DEVICES | tee /tmp/index.html; httpd -h /tmp -p 8888"
    fill_form(page, "notebook", f"{serve}; {ENDLESS}")
    page.get_by_label("Forwarded ports").fill("8888")
    page.get_by_label("Time to live (hours)").fill("2")
    page.get_by_text("GPU models and other devices").click()
    page.get_by_label("GPU models").fill("H100")
    page.get_by_role("button", name="Create claim").click()
    expect(page.get_by_role("alert")).to_contain_text("InsufficientCapacity")
    inspect(page, "claim-new", "main form")
    page.get_by_label("GPU models").fill("A100")
    page.keyboard.press("Enter")

    expect_state(page, "Pending")
    claim_id = page.url.rpartition("/")[2]
    page.get_by_role("link", name="Why is it waiting?").click()
    expect(find_region(page, "Why it waits")).to_contain_text("Number 1 of 1 in the queue")
    page.get_by_role("link", name="Open the claim").click()
    node.api("POST", f"/api/v1/allocations/{blocker}/release").raise_for_status()
    expect_state(page, "Running")
    expect(page.get_by_role("log")).to_contain_text("has gpu1")
    expect(find_region(page, "Placement")).to_contain_text("gpu1")
    address = find_region(page, "Forwarded ports").get_by_role("link").get_attribute("href") or ""
    until(lambda: fetch_text(address) == "has gpu1\n", "the link leads to the container")
    inspect(page, "claim", "[role=log]")
    expect(find_region(page, "SSH")).to_contain_text(f"iarnet claims ssh {claim_id}")
    terminal = find_region(page, "Terminal")
    terminal.get_by_role("button", name="Connect").click()
    expect(terminal.get_by_role("status")).to_have_text("Connected")
    page.keyboard.type("echo shell has $IARNET_DEVICES\n")
    expect(terminal).to_contain_text("shell has gpu1")

    command = read_command(find_region(page, "Specification"))
    copy_id = node.ok(*command[:2], "--detach", *command[2:]).out.strip()
    original, copy = (node.api("GET", f"/api/v1/claims/{id}").json()["spec"] for id in (claim_id, copy_id))
    assert (copy, original["ttl_s"]) == (original, 7200)

    page.goto("/ui/gpus/claims")
    inspect(page, "claims", "[data-claim]")
    row = page.locator(f"[data-claim='{copy_id}']")
    row.get_by_role("button", name="Stop").click()
    confirm(page, "Stop notebook?", "Stop")
    expect(row.locator("[data-status]")).to_have_text("Stopped")
    page.goto(f"/ui/tasks/{claim_id}")
    page.get_by_role("button", name="Delete").click()
    confirm(page, "Delete notebook?", "Delete")
    expect(page.locator("[data-claim] [data-status]")).to_have_text(["Stopped"])
    row.get_by_role("button", name="Start").click()
    confirm(page, "Start notebook?", "Start")
    expect(row.locator("[data-status]")).to_have_text("Running")


def fetch_text(url: str) -> str:
    try:
        return httpx.get(url, timeout=10, trust_env=False).text
    except httpx.TransportError:
        return ""


def test_pool_is_created_edited_and_deleted(node: NodeProcess, page: Page, inspect: Inspect) -> None:
    expect(page.get_by_role("heading", level=1)).to_have_text("Overview")
    page.keyboard.press("Control+k")
    page.get_by_role("combobox").fill("create a pool")
    page.keyboard.press("Enter")
    dialog = page.get_by_role("dialog", name="Create pool")
    dialog.get_by_label("Name", exact=True).fill("training")
    expect(dialog.get_by_role("button", name="Create pool")).to_be_disabled()
    dialog.get_by_label("(this node)").check()
    inspect(page, "pool-new", "[role=dialog] [type=checkbox]")
    confirm(page, "Create pool", "Create pool")
    gpus = find_region(page, "Pool training").locator("[data-amount=gpu_millis]")
    expect(gpus).to_contain_text("2 of 2 free")
    allocate(node, "one", 1)
    expect(gpus).to_contain_text("1 of 2 free")

    page.get_by_role("button", name="Edit training").click()
    page.get_by_label("Description").fill("Machines for training")
    page.get_by_label("(this node)").uncheck()
    page.get_by_role("checkbox", name="local-docker").check()
    command = read_command(page.get_by_role("dialog"))
    assert shlex.join(command).startswith(
        f"providers pools set training --provider local-docker --remove-member {node.name} "
    )
    confirm(page, "Edit training", "Save")
    expect(find_region(page, "Pool training")).to_contain_text("Machines for training")
    stored = node.api("GET", "/api/v1/pools/training").json()
    assert (stored["nodes"], stored["providers"]) == ([], ["local-docker"])
    inspect(page, "pools", "[data-amount]")
    page.get_by_role("button", name="Delete training").click()
    confirm(page, "Delete pool training?", "Delete")
    expect(page.get_by_text("No pools yet")).to_be_visible()


def test_pool_of_cloud_machines_shows_them(node: NodeProcess, open_page: OpenPage, inspect: Inspect) -> None:
    node.api("PUT", f"/api/v1/secrets/{CREDENTIAL}", {"value": f"{KEY_ID}:{SECRET_KEY}"}).raise_for_status()
    with run_ec2("127.77.0.0/24") as ec2:
        page = open_page("/ui/scheduling/pools?dialog=create")
        dialog = page.get_by_role("dialog", name="Create pool")
        dialog.get_by_label("Create cloud machines on demand").check()
        fields = {"Name": "burst", "Region": REGION, "Instance type": "t3.small", "Image": ec2.image}
        fields |= {"Credential": CREDENTIAL, "Price per hour": "0.02", "Start timeout (seconds)": "8"}
        for label, text in (fields | {"Subnet (optional)": ec2.subnet, "API endpoint (optional)": ec2.url}).items():
            dialog.get_by_label(label, exact=True).fill(text)
        expect(dialog.get_by_role("button", name="Create pool")).to_be_disabled()
        dialog.get_by_label("Maximum machines").fill("1")
        inspect(page, "pool-cloud", "[role=dialog] [type=checkbox]")
        confirm(page, "Create pool", "Create pool")
        card = find_region(page, "Pool burst")
        expect(card).to_contain_text("0 of at most 1 machines", timeout=WAIT_MS)
        (task,) = submit(node, describe_script("true", placement={"pool": "burst"}))
        expect(card.get_by_role("table", name="Machines of burst")).to_contain_text("Starting", timeout=WAIT_MS)
        expect(card).to_contain_text("did not answer within 8 s", timeout=WAIT_MS)
        node.ok("tasks", "stop", task)
        until(lambda: not get_pool(node, "burst")["machines"], "the machine is destroyed")
        node.ok("providers", "pools", "rm", "burst", "--yes")


def test_allocation_is_requested_used_renewed_and_released(
    node: NodeProcess, open_page: OpenPage, inspect: Inspect
) -> None:
    page = open_page("/ui/scheduling/allocations")
    expect(page.get_by_text("No active allocations")).to_be_visible()
    page.get_by_role("button", name="Request allocation").first.click()
    for label, text in (("Name", "course"), ("CPU (cores)", "0.2"), ("GPUs", "1.5"), ("Duration (minutes)", "30")):
        page.get_by_label(label, exact=True).fill(text)
    expect(page.get_by_role("alert")).to_contain_text("Enter a share of one GPU")
    page.get_by_label("GPUs", exact=True).fill("1")
    inspect(page, "allocation-new", "[role=dialog]")
    confirm(page, "Request allocation", "Request")
    panel = page.get_by_role("dialog", name="course", exact=True)
    expect(panel).to_contain_text(re.compile("Active.*0.2 cores · 256 MiB · 1 GPU"))
    allocation_id = page.url.rpartition("=")[2]
    path = f"/api/v1/allocations/{allocation_id}"
    granted = node.api("GET", path).json()
    assert granted["duration_secs"] == 1800

    page.goto("/ui/tasks/new")
    fill_form(page, "lesson", ENDLESS)
    page.get_by_label("Allocation").select_option(allocation_id)
    expect(page.get_by_text("Placement constraints")).to_have_count(0)
    task_id = run_form(page)
    find_region(page, "Specification").get_by_role("link", name=allocation_id).click()
    expect(panel.get_by_role("link", name=task_id)).to_be_visible()
    inspect(page, "allocation", "[role=dialog] dl")
    panel.get_by_role("button", name="Renew").click()
    page.get_by_label("Minutes from now").fill("600")
    confirm(page, "Renew course", "Renew")
    assert node.api("GET", path).json()["expires_at"] > granted["expires_at"]
    panel.get_by_role("button", name="Close").click()

    row = page.locator(f"[data-allocation='{allocation_id}']")
    expect(row).to_contain_text("in 9 hours")
    inspect(page, "allocations", "[data-allocation]")
    row.get_by_role("button", name="Release").click()
    confirm(page, "Release course?", "Release")
    page.get_by_label("Include ended").check()
    expect(row).to_contain_text("Released")


def test_task_options_reach_the_node_and_the_placement_is_explained(
    node: NodeProcess, open_page: OpenPage, inspect: Inspect
) -> None:
    node.api("POST", "/api/v1/pools", {"name": "docker", "providers": ["local-docker"]}).raise_for_status()
    blocker = allocate(node, "blocker", 1, "A100")
    page = open_page("/ui/tasks/new")
    fill_form(page, "ranks", "true")
    page.get_by_text("GPU models and other devices").click()
    page.get_by_text("Placement constraints").click()
    texts = {"GPUs": "0.5", "Memory per GPU (GiB)": "24", "Array size": "2", "Maximum price per hour": "3"}
    for label, text in texts.items():
        page.get_by_label(label, exact=True).fill(text)
    page.get_by_label("Pool").select_option("docker")
    page.get_by_label("Placement policy").select_option("bin-pack")
    page.get_by_label("Gang scheduling").check()
    page.get_by_label("Preemptible").uncheck()
    inspect(page, "task-options", "main form")
    command = read_command(page.locator("main"))
    page.get_by_role("button", name="Run task").click()
    expect(page).to_have_url(re.compile("/ui/tasks$"))
    task = node.api("GET", "/api/v1/tasks?search=ranks").json()["tasks"][-1]
    spec, placement = task["spec"], task["spec"]["placement"]
    assert (spec["gang"], spec["preemptible"], spec["devices"]["gpu_memory_bytes"]) == (True, False, 24 * 2**30)
    assert (placement["pool"], placement["policy"], placement["max_price"]) == ("docker", "bin-pack", 3)
    copy_ids = node.ok(command[0], "--detach", *command[1:]).out.split()
    assert get_task(node, copy_ids[0])["spec"] == spec

    page.get_by_role("link", name="Infrastructure").click()
    page.get_by_role("link", name="Scheduling").click()
    expect(find_region(page, "Waiting").get_by_role("listitem")).to_have_count(4)
    page.locator(f"[data-decision='{blocker}'] summary").press("Enter")
    expect(page.get_by_role("table", name="Scores")).to_contain_text("local-docker Chosen")
    inspect(page, "decisions", "[data-decision]")
    page.goto(f"/ui/tasks/{task['id']}")
    page.get_by_role("link", name="Why is it waiting?").click()
    expect(find_region(page, "Why it waits")).to_contain_text("gpu")
    inspect(page, "why-waiting", "main h2")

    node.api("POST", f"/api/v1/allocations/{blocker}/release").raise_for_status()
    expect(page.get_by_role("heading", name="Placed on local-docker")).to_be_visible(timeout=WAIT_MS)
    expect(find_region(page, "Why it waits")).to_have_count(0)
    expect(page.get_by_role("row", name="gpu1")).to_contain_text("Granted")
    expect(page.get_by_role("row", name="gpu0")).not_to_contain_text("Granted")
    inspect(page, "why", "main table")
    for id in (*copy_ids, *task["gang"]):
        wait_for_end(node, id)
    node.api("DELETE", "/api/v1/pools/docker").raise_for_status()


def test_policy_is_set_and_reset(node: NodeProcess, open_page: OpenPage, inspect: Inspect) -> None:
    page = open_page("/ui/scheduling/policy")
    active = page.locator("[data-policy]", has_text="In effect")
    page.get_by_role("radio", checked=True).press("ArrowDown")
    page.keyboard.press("Enter")
    expect(active).to_have_attribute("data-policy", "first-fit")
    assert node.api("GET", "/api/v1/scheduler").json()["policy"] == "first-fit"
    node.api("PUT", "/api/v1/scheduler/policy", {"policy": "cost"}).raise_for_status()
    expect(active).to_have_attribute("data-policy", "cost")
    inspect(page, "policy", "[data-policy]")
    page.get_by_role("button", name="Use the configured policy").click()
    expect(active).to_have_attribute("data-policy", "default")

    chinese = open_page("/ui/scheduling/policy", language="zh", theme="dark", width=PHONE)
    expect(chinese.locator("[data-policy=round-robin]")).to_contain_text("轮询")
    assert_accessible(chinese)


def test_loss_of_the_node_is_simulated(node: NodeProcess, open_page: OpenPage, inspect: Inspect) -> None:
    path = f"/api/v1/allocations/{allocate(node, 'exposed', 1)}?wait_s=20"
    until(lambda: node.api("GET", path).json()["status"] == "active", "the allocation is granted")
    page = open_page("/ui/scheduling/simulation")
    page.get_by_role("button", name="Simulate").click()
    expect(find_region(page, "Result")).to_contain_text("No work would start, move or end")
    page.get_by_label("(this node)").check()
    expect(find_region(page, "Result")).to_have_count(0)
    page.get_by_role("button", name="Simulate").click()
    expect(page.get_by_role("row", name="exposed")).to_contain_text("Waits")
    inspect(page, "simulation", "[type=checkbox]")
    assert node.api("GET", path).json()["status"] == "active"


def test_group_is_created_joined_and_left(
    node: NodeProcess, second: NodeProcess, open_page: OpenPage, inspect: Inspect
) -> None:
    page = open_page("/ui/scheduling/groups")
    expect(page.get_by_text("Create or join a network to form groups")).to_be_visible()
    node.ok("network", "create")
    second.ok("network", "join", node.ok("--json", "network", "tokens", "create").json["token"], "--timeout", "60s")
    page.get_by_role("button", name="Create group").first.click()
    page.get_by_label("Name", exact=True).fill("lab")
    page.get_by_label("Member limit").fill("2")
    confirm(page, "Create group", "Create group")
    page.get_by_role("button", name="Invite").click()
    page.get_by_label("Node", exact=True).select_option(label=second.name)
    assert_accessible(page)
    confirm(page, "Invite a node to lab", "Invite")

    invited = open_page("/ui/scheduling/groups", node=second)
    expect(invited.get_by_text(f"{node.name} has invited this node.")).to_be_visible()
    assert_accessible(invited)
    invited.get_by_role("button", name="Join").click()
    confirm(invited, "Join lab?", "Join")
    group = page.get_by_role("group", name="Group lab")
    expect(group).to_contain_text(f"2 of 2 members · Full · Led by {node.name}")
    expect(group.get_by_role("button", name="Invite")).to_be_disabled()

    allocate(node, "blocker", 2)
    (task_id,) = submit(node, describe_script("true", resources={"gpu_millis": 1000}, placement={"group": "lab"}))
    expect(group.get_by_role("listitem").filter(has_text=task_id)).to_contain_text("Has the turn")
    inspect(page, "groups", "[data-member]")

    page.get_by_role("button", name="Leave").click()
    confirm(page, "Leave lab?", "Leave")
    expect(page.get_by_text("No groups or invitations")).to_be_visible()
    expect(invited.locator("[data-member]")).to_have_text([re.compile(f"{second.name}Leader")], timeout=WAIT_MS)
