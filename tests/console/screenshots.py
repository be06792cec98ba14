"""Screenshots of every page of the console, taken from the nodes of `demo.py`. See README.md in this directory."""

import argparse
import base64
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from playwright.sync_api import Browser, Page, ViewportSize, expect

from tests.console.demo import MAIN_NODE, PEER_NODE
from tests.support.console.browser import DESKTOP, LAPTOP, LOCALES, PHONE, ROOT, launch_chromium
from tests.support.node.harness import NodeProcess, until

# Each appearance is a theme and a window size.
APPEARANCES: dict[str, tuple[Literal["light", "dark"], ViewportSize]] = {
    "light": ("light", {"width": DESKTOP, "height": 900}),
    "dark": ("dark", {"width": DESKTOP, "height": 900}),
    "laptop": ("light", LAPTOP),
    "phone": ("light", {"width": PHONE, "height": 844}),
}
# The views in docs/images, each with its language and appearance.
DOCUMENTED = {
    "app": ("en", "dark"),
    "overview": ("en", "light"),
    "apps": ("zh", "light"),
    "deployment": ("en", "light"),
    "deployment-failed": ("en", "light"),
    "import-components": ("en", "light"),
    "orchestration": ("en", "dark"),
    "code": ("en", "dark"),
    "metrics": ("en", "dark"),
    "status": ("en", "light"),
}
# Navigating within the page is several times faster than loading it again.
_NAVIGATE = """(path) => {
  history.pushState(null, "", `/ui/${path}`);
  dispatchEvent(new PopStateEvent("popstate"));
  scrollTo(0, 0);
}"""
_NEXT_FRAMES = "async () => { for (let i = 0; i < 4; i++) await new Promise(requestAnimationFrame); }"
_NOT_FOUND = re.compile("^(Page not found|页面不存在)$")
_WEBP_QUALITY = 88


@dataclass(frozen=True)
class View:
    """A path below `/ui/`, a selector of its loaded content, and what to do before the screenshot."""

    path: str
    ready: str = "h1"
    prepare: Callable[[Page], object] | None = None


def press(*labels: str) -> Callable[[Page], None]:
    """Return a step that selects buttons or menu items in turn. Each label is `ENGLISH|CHINESE`."""

    def run(page: Page) -> None:
        for label in labels:
            name = re.compile(f"^({label})")
            page.get_by_role("button", name=name).or_(page.get_by_role("menuitem", name=name)).first.click()

    return run


def follow(*labels: str) -> Callable[[Page], None]:
    """Return a step that follows links in turn, each to a page with another title."""

    def run(page: Page) -> None:
        for label in labels:
            title = page.title()
            page.get_by_role("link", name=re.compile(label)).first.click()
            expect(page).not_to_have_title(title)

    return run


def open_shell(page: Page) -> None:
    """Connect the terminal and run a command in it."""
    press("Connect|连接")(page)
    expect(page.locator(".xterm-rows")).to_contain_text(re.compile(r"[$#]"))
    page.keyboard.type("ls -l; id\n")
    expect(page.locator(".xterm-rows")).to_contain_text("uid=")


def scroll_editor(page: Page) -> None:
    """Scroll until the visible lines are highlighted. Otherwise that waits for idle time, which may not come."""
    page.locator(".monaco-editor").first.hover()

    def is_highlighted() -> bool:
        page.mouse.wheel(0, 100)
        page.evaluate(_NEXT_FRAMES)
        return page.locator(".view-line span[class^=mtk]:not(.mtk1)", has_text="return").count() > 1

    until(is_highlighted, "the code is highlighted")


_GRAPH = "[data-component=api]"
_MORE = "More actions|更多操作"
VIEWS = {
    "overview": View("", "canvas"),
    "palette": View("", "canvas", lambda page: page.keyboard.press("Control+k")),
    "new": View("apps", prepare=press("New|新建")),
    "apps": View("apps"),
    "host": View("host", "canvas"),
    "node-log": View("host/log", "[role=log]"),
    "import": View("import"),
    "import-components": View("import?app=shop-staging", "[role=group][aria-label=api]"),
    "import-graph": View("import?app=shop-staging&view=graph", _GRAPH),
    "import-plan": View("import?app=shop-staging&step=plan", "table"),
    "app": View("apps/shop", _GRAPH),
    "app-failed": View("apps/billing", _GRAPH),
    "app-scale": View("apps/shop/data", prepare=press(_MORE, "Scale|扩缩容")),
    "app-delete": View("apps/shop/jobs", prepare=press(_MORE, "Delete|删除")),
    "deployments": View("apps/shop/deployments", "table"),
    "rollout": View("apps/handbook/deployments", "[data-rollout]"),
    "deployment": View("apps/shop/deployments/shop.1", "details"),
    "deployment-failed": View("apps/billing/deployments/billing.1", "details"),
    "deployment-retry": View("apps/billing/deployments/billing.1", "details", press("Retry with|修改后重试")),
    "logs": View("apps/shop/logs", "[role=log]"),
    "metrics": View("apps/shop/metrics?range=15m", "canvas"),
    "environments": View("apps/shop/environments", "table"),
    "variables": View("apps/shop/variables", "table"),
    "variable-add": View("apps/handbook/variables", "table", press("Add variable|添加变量")),
    "settings": View("apps/shop/settings", "table"),
    "domain-add": View("apps/handbook/settings", prepare=press("Add domain|添加域名")),
    "jobs": View("apps/handbook/jobs", "table"),
    "data": View("apps/shop/data", "table"),
    "revisions": View("apps/shop/deployments?revision=latest", "[role=dialog]"),
    "rollback": View("apps/shop/deployments?revision=1", prepare=press("Roll back|回滚")),
    "orchestration": View("apps/shop/orchestration?component=api", _GRAPH),
    "orchestration-edit": View("apps/shop/orchestration?component=api", _GRAPH, press("Edit|编辑")),
    "code": View("apps/shop/code?path=api/main.py", ".view-line", scroll_editor),
    "terminal": View("apps/shop/terminal?component=api", prepare=open_shell),
    "tasks": View("tasks", "table"),
    "task-queue": View("tasks/queue", "table"),
    "task-new": View("tasks/new", "form"),
    "providers": View("providers", "table"),
    "provider": View("providers?provider=local-docker", "[role=dialog]"),
    "provider-add": View("providers?dialog=add", "[role=dialog]"),
    "network": View("network", "figure button"),
    "network-peer": View("network", "figure button", press(PEER_NODE)),
    "network-token": View("network", "figure button", press("Create join token|创建加入令牌")),
    "status": View("status", "figure button"),
    "resource": View("resources/sessions"),
    "task": View("tasks", "table", follow("import-orders")),
    "task-why": View("tasks", "table", follow("import-orders", "Why|调度原因")),
    "claim": View("gpus/claims", "table", follow("notebook")),
}
# Every other page that has no parameter in its path.
VIEWS |= {
    path.replace("/", "-"): View(path)
    for path in re.findall(r'^  \{ path: "([\w/-]+)"', (ROOT / "web/src/routes.ts").read_text(), re.MULTILINE)
    if path not in {"temporal", "access", *(view.path for view in VIEWS.values() if not view.prepare)}
}


def open_console(browser: Browser, node: NodeProcess, language: str) -> Page:
    """Open a signed-in page in a new profile."""
    page = browser.new_page(locale=LOCALES[language], reduced_motion="reduce")
    page.goto(f"{node.url}/ui/import#token={node.token}")
    page.locator("h1").wait_for()
    return page


def set_appearance(page: Page, appearance: str) -> None:
    """Switch the theme and the window size, and let graphs and charts redraw."""
    theme, size = APPEARANCES[appearance]
    page.emulate_media(color_scheme=theme)
    page.set_viewport_size(size)
    page.evaluate(_NEXT_FRAMES)


def show_view(page: Page, view: View) -> None:
    """Open a view and wait until nothing in it is loading."""
    # An empty page in between closes dialogs, and keeps the previous view from being taken for this one.
    page.evaluate(_NAVIGATE, "empty")
    page.get_by_text(_NOT_FOUND).first.wait_for()
    page.keyboard.press("Escape")
    page.evaluate(_NAVIGATE, view.path)
    expect(page.get_by_text(_NOT_FOUND)).to_have_count(0)
    page.locator(view.ready).first.wait_for()
    expect(page.locator("[data-loading]")).to_have_count(0)
    if view.prepare:
        view.prepare(page)
        expect(page.locator("[data-loading]")).to_have_count(0)
    page.mouse.move(0, 0)


def save_for_review(page: Page, file: Path) -> None:
    """Save the whole page, or only the window if a dialog is open, and report horizontal overflow."""
    page.screenshot(path=file, full_page=not page.locator("[role=dialog]").count())
    if page.evaluate("document.documentElement.scrollWidth > innerWidth"):
        print(f"{file.stem} is wider than the window")


def save_webp(page: Page, file: Path) -> None:
    """Save the viewport as WebP, which Chromium can encode but Playwright's `screenshot` does not offer."""
    options = {"format": "webp", "quality": _WEBP_QUALITY}
    image = page.context.new_cdp_session(page).send("Page.captureScreenshot", options)
    file.write_bytes(base64.b64decode(image["data"]))


def main() -> None:
    """Replace the console's images in docs/images, or save whole pages for review."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="the directory of a running demo")
    parser.add_argument("--review", type=Path, metavar="OUTPUT", help="save every view here instead, as PNG")
    parser.add_argument("--views", nargs="+", choices=VIEWS, default=list(VIEWS), metavar="VIEW")
    parser.add_argument("--languages", nargs="+", choices=LOCALES, default=list(LOCALES))
    parser.add_argument("--appearances", nargs="+", choices=APPEARANCES, default=list(APPEARANCES))
    arguments = parser.parse_args()
    node = NodeProcess(arguments.directory / MAIN_NODE, docker_url="")
    if arguments.review:
        arguments.review.mkdir(parents=True, exist_ok=True)
    with launch_chromium() as browser:
        for language in arguments.languages:
            page = open_console(browser, node, language)
            for name in arguments.views:
                wanted = [
                    each
                    for each in arguments.appearances
                    if arguments.review or DOCUMENTED.get(name) == (language, each)
                ]
                for index, appearance in enumerate(wanted):
                    set_appearance(page, appearance)
                    if index == 0:
                        show_view(page, VIEWS[name])
                        page.evaluate(_NEXT_FRAMES)
                    if arguments.review:
                        save_for_review(page, arguments.review / f"{name}-{appearance}-{language}.png")
                    else:
                        save_webp(page, ROOT / "docs" / "images" / f"console-{name}.webp")
            page.close()


if __name__ == "__main__":
    main()
