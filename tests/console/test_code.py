"""The code tab: browsing, editing, saving, deploying and comparing."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import httpx
import pytest
from playwright.sync_api import Locator, Page, expect

from tests.support.console.browser import BrowserErrors, assert_accessible
from tests.support.node.harness import NodeProcess
from tests.support.node.repository import Repository, example, repository
from tests.support.providers.docker_engine import IMAGE

MARKUP = "<img src=x onerror=document.title=1>"
DOCKERFILE = f'FROM {IMAGE}\nCOPY public /www\nEXPOSE 8080\nCMD ["httpd", "-f", "-p", "8080", "-h", "/www"]\n'


def create_site(directory: Path) -> Repository:
    files = {"Dockerfile": DOCKERFILE, "public__index.html": "<h1>Hello</h1>\r\n<p>one</p>\r\n", "logo.png": "\0PNG"}
    return repository(directory, **files, **{f"{MARKUP}.md": f"{MARKUP}\n<script>document.title=1</script>\n"})


def get_file(page: Page, name: str) -> Locator:
    return page.get_by_role("treeitem").filter(has_text=name)


def get_text(page: Page) -> Locator:
    """Wait for the editor, whose 3 MB of JavaScript load slowly on a busy machine, and return its text area."""
    lines = page.locator(".view-lines").last
    lines.wait_for(timeout=180_000)
    return lines


def append_text(page: Page, text: str) -> None:
    get_text(page).click()
    page.keyboard.press("Control+End")
    page.keyboard.insert_text(text)
    expect(page.get_by_text("Unsaved", exact=True)).to_be_visible()


def save_changes(page: Page, message: str) -> None:
    page.keyboard.press("Control+s")
    page.get_by_label("Commit message").fill(message)
    page.keyboard.press("Enter")


@pytest.mark.main_path
def test_keyboard_browsing_keeps_markup_inert(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    node.ok("apps", "import", create_site(tmp_path / "code-markup").url)
    page.goto("/ui/apps/code-markup/code")
    page.get_by_role("tree").focus()
    for key in ("ArrowRight", "ArrowRight", "Enter"):
        page.keyboard.press(key)
    expect(get_text(page)).to_contain_text("<h1>Hello</h1>")
    assert_accessible(page)

    get_file(page, "logo.png").click()
    expect(page.get_by_text("This is a binary file")).to_be_visible()
    page.get_by_label("Filter files").fill("ONERROR")
    expect(page.get_by_role("treeitem")).to_have_text([f"{MARKUP}.md"])
    get_file(page, MARKUP).click()
    expect(get_text(page)).to_contain_text("<script>document.title=1</script>")
    append_text(page, "more")
    page.keyboard.press("Escape")
    expect(page.get_by_text("Esc leaves the editor")).to_be_focused()
    save_changes(page, MARKUP)
    page.get_by_role("button", name="Discard edits").click()
    expect(page.get_by_role("dialog").get_by_text(MARKUP, exact=True)).to_be_visible()
    assert page.locator("img[src=x], body script:not([src])").count() == 0
    assert page.title() != "1"
    page.get_by_role("dialog").get_by_role("button", name="Discard edits").click()
    expect(page.get_by_label("Version")).to_have_value("deployed")
    expect(get_text(page)).not_to_contain_text("more")


def test_fast_typing_is_saved_in_order(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    node.ok("apps", "import", create_site(tmp_path / "code-typing").url)
    page.goto("/ui/apps/code-typing/code?path=Dockerfile")
    get_text(page).click()
    page.keyboard.press("Control+End")
    typed = "# " + " ".join(map(str, range(40)))
    page.keyboard.type(typed)
    save_changes(page, "Add a comment")
    expect(page.get_by_label("Version")).to_contain_text("1 edit")
    assert (
        node.ok("apps", "code", "show", "-a", "code-typing", "Dockerfile", "--at", "edits").out == DOCKERFILE + typed
    )


def test_actions_that_ignore_or_delete_edits_say_so(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    node.ok("apps", "import", create_site(tmp_path / "code-ignored").url)
    (tmp_path / "note").write_text("note\n")
    node.ok("apps", "code", "save", "-a", "code-ignored", f"note.txt={tmp_path / 'note'}", "--message", "Add a note")
    page.goto("/ui/apps/code-ignored")
    page.get_by_role("button", name="Deploy", exact=True).first.click()
    expect(page.get_by_role("dialog")).to_contain_text("does not deploy your latest saved edits")
    page.get_by_role("button", name="Cancel").click()
    page.get_by_role("button", name="More actions").click()
    page.get_by_role("menuitem", name="Delete").click()
    expect(page.get_by_role("dialog")).to_contain_text("saved code edits are removed")


def test_an_edit_is_deployed_compared_and_exported(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    upstream = create_site(tmp_path / "code-site")
    node.ok("deploy", upstream.url)
    page.goto("/ui/apps/code-site/code?path=public/index.html")
    append_text(page, "edited")
    page.get_by_role("button", name="New file").click()
    page.get_by_label("Path").fill("public/new.txt")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", name="public/new.txt")).to_be_visible()
    append_text(page, "new")
    get_file(page, "onerror").click()
    page.get_by_role("button", name="Delete file").click()
    save_changes(page, "Edit the page")
    page.get_by_role("button", name="Deploy edits").click()
    expect(page.get_by_role("dialog")).to_contain_text("Edit the page")
    assert_accessible(page)
    with page.expect_response("**/deploy") as started:
        page.get_by_role("dialog").get_by_role("button", name="Deploy", exact=True).click()
    assert node.wait_for_run(httpx.Response(202, json=started.value.json()))["status"] == "succeeded"
    edited = b"<h1>Hello</h1>\r\n<p>one</p>\r\nedited"
    assert httpx.get(node.address("code-site"), trust_env=False).content == edited
    assert httpx.get(f"{node.address('code-site')}/new.txt", trust_env=False).text == "new"

    page.goto("/ui/apps/code-site/code?from=1&to=2")
    expect(page.get_by_role("treeitem")).to_have_text(["public", "index.htmlM", "new.txtA", f"{MARKUP}.mdD"])
    get_file(page, "index.html").click()
    expect(get_text(page)).to_contain_text("edited")
    expect(page.locator(".line-insert").first).to_be_attached()
    assert_accessible(page)

    page.get_by_role("link", name="Browse files").click()
    expect(page.get_by_text("These edits are deployed")).to_be_visible()
    with page.expect_download() as download:
        page.get_by_role("button", name="Download patch").click()
    identity = ("-c", "user.name=tests", "-c", "user.email=tests@example.com")
    subprocess.run(["git", *identity, "am", download.value.path()], cwd=upstream.path, check=True)
    assert (upstream.path / "public/index.html").read_bytes() == edited
    page.get_by_role("button", name="Deploy", exact=True).click()
    expect(page.get_by_role("dialog")).to_contain_text("Deploying the latest commit replaces them.")


def test_unsaved_changes_survive_navigation_and_a_conflict(
    node: NodeProcess, page: Page, browser_errors: BrowserErrors, tmp_path: Path
) -> None:
    browser_errors.allow_status(409, "/edits")
    node.ok("apps", "import", create_site(tmp_path / "code-conflict").url)
    page.goto("/ui/apps/code-conflict/code?path=Dockerfile")
    append_text(page, "# mine")
    page.get_by_role("link", name="Applications").first.click()
    page.get_by_role("button", name="Keep editing").click()
    page.once("dialog", lambda dialog: dialog.dismiss())
    with page.expect_event("dialog") as asked:
        page.evaluate("location.reload()")
    assert asked.value.type == "beforeunload"

    (tmp_path / "theirs").write_text("theirs\n")
    node.ok("apps", "code", "save", "-a", "code-conflict", f"theirs.txt={tmp_path / 'theirs'}", "--message", "Theirs")
    save_changes(page, "Mine")
    expect(page.get_by_role("dialog")).to_contain_text("Conflict")
    page.get_by_role("button", name="Cancel").click()
    page.get_by_role("button", name="Continue from it").click()
    expect(get_file(page, "theirs.txt")).to_be_visible()
    save_changes(page, "Mine")
    expect(page.get_by_label("Version")).to_contain_text("2 edits")
    assert (
        node.ok("apps", "code", "show", "-a", "code-conflict", "Dockerfile", "--at", "edits").out
        == f"{DOCKERFILE}# mine"
    )


def test_a_huge_tree_is_bounded_and_searchable(node: NodeProcess, page: Page, tmp_path: Path) -> None:
    upstream = create_site(tmp_path / "code-huge")
    for number in range(20_100):
        (upstream.path / f"z{number:05}").touch()
    upstream.commit()
    node.ok("apps", "import", upstream.url)
    page.goto("/ui/apps/code-huge/code")
    expect(page.get_by_text("20,000 of 20,104 files")).to_be_visible()
    page.get_by_role("tree").press("End")
    expect(get_file(page, "z19995")).to_be_visible()
    assert page.get_by_role("treeitem").count() < 100
    page.get_by_label("Filter files").fill("z20099")
    expect(page.get_by_role("treeitem")).to_have_text(["z20099"])


@pytest.mark.parametrize(("app", "query"), [("code-editor", "at=edits"), ("code-diff", "from=deployed&to=edits")])
def test_highlighted_code_is_accessible_in_the_dark_and_in_chinese(
    node: NodeProcess,
    open_page: Callable[..., Page],
    take_screenshots: Callable[..., None],
    tmp_path: Path,
    app: str,
    query: str,
) -> None:
    upstream = example("shop", tmp_path)
    node.ok("apps", "import", upstream.url, "--name", app)
    upstream.replace("api/main.py", "import json\n", "import json\nimport logging\n")
    upstream.replace("api/main.py", "shop's", "store's")
    edit = f"api/main.py={upstream.path / 'api/main.py'}"
    node.ok("apps", "code", "save", "-a", app, edit, "--remove-file", "README.md", "--message", "Rename the shop")
    path = f"/ui/apps/{app}/code?{query}&path=api/main.py"
    page = open_page(path, theme="dark", language="zh")
    wait_for_highlighting(page)
    assert_accessible(page)
    take_screenshots(app, path, wait_for_highlighting)


def wait_for_highlighting(page: Page, _language: str = "") -> None:
    expect(get_text(page).locator("span[class^=mtk]:not(.mtk1)").first).to_be_visible()
    if "from=" in page.url:
        expect(page.locator(".line-insert").first).to_be_attached()
