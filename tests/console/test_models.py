"""The page for AI models: its servers, its figures, and the box that tries a model."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, Route, expect

from tests.console.test_access import follow, list_denials, sign_in
from tests.console.test_apps import click
from tests.console.test_resources import expect_outcome
from tests.console.test_tasks import MARKUP, WAIT_MS, confirm, read_command
from tests.support.console.browser import BrowserErrors, Inspect, assert_accessible
from tests.support.inference.fake_engine import run_fake_engine
from tests.support.inference.fake_hub import FakeHub, run_fake_hub
from tests.support.inference.smol import convert_to_gguf
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.users import add_user_over_http

OpenPage = Callable[..., Page]
CHAT = "/v1/chat/completions"
PROMPT = "a confidential question"


@pytest.fixture(scope="module")
def repositories() -> dict[str, dict[str, bytes]]:
    return {}


@pytest.fixture(scope="module")
def hub(repositories: dict[str, dict[str, bytes]]) -> Iterator[FakeHub]:
    with run_fake_hub(repositories) as made:
        yield made


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str, hub: FakeHub) -> Iterator[NodeProcess]:
    settings = {"IARNET_RATE_LIMITS__ENABLED": "false", "HF_ENDPOINT": hub.url}
    with run_node(tmp_path_factory.mktemp("node"), docker_url, kind=NodeProcess, **settings) as made:
        made.api("POST", "/api/v1/projects", {"name": "vision"}).raise_for_status()
        yield made


def ask(page: Page, prompt: str = PROMPT, **engine_options: float) -> Locator:
    """Send a prompt, and return the box. Options for the fake engine are added on the way, with a long answer."""

    def add_options(route: Route) -> None:
        added = {"metadata": engine_options, "max_tokens": 100_000}
        route.continue_(post_data={**(route.request.post_data_json or {}), **added})

    page.unroute_all()
    if engine_options:
        page.route(f"**{CHAT}", add_options)
    box = page.get_by_role("region", name="Try it")
    box.get_by_label("Prompt").fill(prompt)
    click(box, "Send")
    return box


def test_attached_model_is_tried_and_removed(
    node: NodeProcess, page: Page, inspect: Inspect, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(503, CHAT)
    with run_fake_engine(["org/chat-1.5"], label=MARKUP, key="sk-lab") as engine:
        follow(page, "Data", "Models")
        expect(page.get_by_text("No models yet")).to_be_visible()
        click(page, "Attach a server")
        dialog = page.get_by_role("dialog")
        dialog.get_by_label("URL").fill(engine.url)
        dialog.get_by_label("API key").fill("sk-lab")
        dialog.get_by_label("Name").fill("lab")
        dialog.get_by_label("Project").select_option("vision")
        command = ["--project", "vision", "models", "attach", engine.url, "--name", "lab", "--key-file", "-"]
        until(lambda: read_command(dialog) == command, "the command has all fields but the key")
        assert_accessible(page)
        confirm(page, "Attach a server", "Attach")
        cells = page.locator("[data-model] td")
        expect(cells).to_have_text(["org/chat-1.5", "Ready", node.name, "1/1", "0", "0", "0"])
        inspect(page, "models", "[data-model]")

        page.get_by_role("link", name="org/chat-1.5").click()
        expect(page.get_by_role("region", name="Call it from code")).to_contain_text(f'base_url="{node.url}/v1"')
        box = ask(page)
        expect(box.get_by_role("status")).to_contain_text("Prompt tokens: 3 · Completion tokens: 4")
        expect(box.get_by_role("region", name="Answer")).to_have_text(f"{MARKUP} 1 2 3")
        usage = page.get_by_role("table", name="Usage of models").get_by_role("cell")
        expect(usage).to_have_text(["org/chat-1.5", node.name, "vision", "1", "3", "4"])
        assert PROMPT not in page.evaluate("JSON.stringify([localStorage, sessionStorage, history.state, location])")
        inspect(page, "model", "[data-replica]")

        expect(ask(page, delay_s=0.1).get_by_role("region", name="Answer")).to_contain_text(" 5 6")
        open_requests = page.locator("[data-replica] td").nth(5)
        expect(open_requests).to_have_text("1")
        click(box, "Stop")
        expect(box.get_by_role("status")).to_have_text("Stopped.")
        until(lambda: engine.read_counts()["cancelled"] == 1, "Stop cancels the generation")
        expect(open_requests).to_have_text("0")

        ask(page, delay_s=3600)
        expect(open_requests).to_have_text("1")
        page.get_by_role("link", name="lab", exact=True).click()
        until(lambda: engine.read_counts()["cancelled"] == 2, "leaving the page cancels the generation")
        expect(page.get_by_text("A model server.")).to_be_visible()
        page.go_back()

        ask(page, delay_s=0.2, break_after=2)
        expect(box.get_by_role("alert")).to_contain_text("service_")
        expect(box.get_by_role("region", name="Answer")).to_have_text(f"{MARKUP} 1")

        engine.set_status(500)
        expect(page.locator("[data-replica]")).to_contain_text("Failing")
        expect(ask(page).get_by_role("alert")).to_contain_text("no_healthy_replica")
        assert_accessible(page)

        click(page, "Remove lab")
        confirm(page, "Delete lab?", "Delete")
        expect(page.get_by_text("No models yet")).to_be_visible()


def test_deployer_calls_a_model_with_a_renewed_token(
    node: NodeProcess, open_page: OpenPage, browser_errors: BrowserErrors
) -> None:
    browser_errors.allow_status(401, CHAT)
    add_user_over_http(node.url, node.token, "ada", "deployer", "vision")
    with run_fake_engine(["shared"]) as engine:
        node.ok("--project", "vision", "models", "attach", engine.url, "--name", "team")
        page = open_page("/ui/models?model=shared", signed_in=False)
        sign_in(page, "ada")
        expect(page.get_by_role("link", name="team", exact=True)).to_be_visible()
        expect(page.get_by_role("button", name="Remove team")).to_have_count(0)

        def expire_token(route: Route) -> None:
            route.continue_(headers=route.request.headers | {"authorization": "Bearer expired"})

        page.context.route(f"**{CHAT}", expire_token, times=1)
        with page.expect_response("**/api/auth/refresh"):
            box = ask(page)
        expect(box.get_by_role("region", name="Answer")).to_have_text("fake 1 2 3")
        assert list_denials(node, "ada") == []
        node.ok("models", "rm", "team", "--yes")
        expect(page.get_by_text("No node offers this model")).to_be_visible()


def test_model_is_bound_to_an_application(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    source = application(tmp_path / "source", worker("job", stop_grace_period="1s"))
    node.ok("deploy", source.url, "--name", "assistant")
    with run_fake_engine(["org/bound"]) as engine:
        node.ok("models", "attach", engine.url, "--name", "bound")
        page.goto("/ui/apps/assistant/data")
        click(page, "Bind a resource")
        dialog = page.get_by_role("dialog")
        dialog.get_by_label("Resource", exact=True).select_option(label="org/bound")
        expect(dialog).to_contain_text("OPENAI_BASE_URL")
        confirm(page, "Bind a resource to assistant", "Bind")
        expect_outcome(page, "Bound org/bound to assistant")
        page.get_by_role("link", name="org/bound").click()
        expect(page.locator("[data-replica=bound]")).to_contain_text("Ready")
        node.ok("models", "rm", "bound", "--yes")


@pytest.mark.timeout(900)
def test_model_is_served_from_the_hub(
    page: Page, docker_url: str, repositories: dict[str, dict[str, bytes]], inspect: Inspect
) -> None:
    repositories["org/Smol-GGUF"] = {"smol-F16.gguf": convert_to_gguf(docker_url).read_bytes()}
    page.goto("/ui/resources?dialog=create")
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_role("option", name="postgres", exact=True)).to_have_count(1)
    expect(dialog.get_by_role("option", name="ollama")).to_have_count(0)

    page.goto("/ui/models")
    click(page, "Serve a model")
    dialog.get_by_label("Hugging Face repository").fill("org/Smol-GGUF:F16")
    dialog.get_by_label("Model name").fill("smol")
    dialog.get_by_text("More options").click()
    dialog.get_by_label("Engine", exact=True).select_option("llama-cpp")
    dialog.get_by_label("Engine settings").fill("context_length")
    expect(dialog.get_by_role("button", name="Serve", exact=True)).to_be_disabled()
    dialog.get_by_label("Engine settings").fill("context_length=512\nparallel = 1\n")
    assert_accessible(page)
    confirm(page, "Serve a model", "Serve")
    row = page.locator("[data-model=smol]")
    expect(row.get_by_role("meter")).to_be_visible()
    expect(row.locator("[data-status]")).to_have_text("Ready", timeout=WAIT_MS)

    row.get_by_role("link").click()
    box = ask(page, "What is the capital of France?")
    expect(box.get_by_role("status")).to_contain_text("Completion tokens: ", timeout=WAIT_MS)
    expect(box.get_by_role("region", name="Answer")).not_to_be_empty()

    server = page.locator("[data-replica] a").inner_text()
    page.get_by_role("link", name=server).click()
    expect(page.get_by_role("link", name="smol", exact=True)).to_be_visible()
    inspect(page, "model-server", "dl")
    page.get_by_role("link", name="smol", exact=True).click()
    click(page, f"Remove {server}")
    dialog.get_by_label("Also delete its data").check()
    dialog.get_by_role("textbox").fill(server)
    click(dialog, "Delete")
    expect_outcome(page, f"Deleted {server}")
    expect(page.get_by_text("No models yet")).to_be_visible()
