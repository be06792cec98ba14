"""`python -m tools.bench.first_try DIR OUTPUT`: deploy each Git repository in a directory, without settings.

Appends one JSON line per repository to OUTPUT, with the output of `iarnet deploy`, the status of each published page
and of the scripts and style sheets that it loads, and the logs. Repositories that are already in OUTPUT are skipped.
A person classifies the results: no status code tells whether a 404 on `/` is correct.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from html.parser import HTMLParser
from pathlib import Path
from typing import Any

import httpx

from tests.support.node.harness import NodeProcess, run_node
from tools.bench.docker_engine import engine_url

_MAX_ASSETS = 10
_EXCERPT_CHARS = 200
_OUTPUT_CHARS = 6000


class _AssetParser(HTMLParser):
    """Collects the URLs of a page's scripts and style sheets."""

    def __init__(self) -> None:
        super().__init__()
        self.urls: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = dict(attrs)
        is_style_sheet = tag == "link" and values.get("rel") == "stylesheet"
        if url := values.get("src") if tag == "script" else values.get("href") if is_style_sheet else None:
            self.urls.append(url)


def main() -> None:
    """Deploy the repositories on a temporary node and print one line for each."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench.first_try", description=__doc__)
    parser.add_argument("directory", type=Path, metavar="DIR")
    parser.add_argument("output", type=Path, metavar="OUTPUT")
    parser.add_argument("--only", default="", metavar="PATTERN", help="regular expression for directory names")
    parser.add_argument("--timeout", type=float, default=900, help="seconds allowed for one deployment")
    parser.add_argument("--workers", type=int, default=1, help="number of concurrent deployments")
    args = parser.parse_args()
    lines = args.output.read_text().splitlines() if args.output.exists() else []
    done = {json.loads(line)["repository"] for line in lines}
    paths = [git.parent for git in sorted(args.directory.resolve().glob("*/.git"))]
    pending = [path for path in paths if path.name not in done and re.search(args.only, path.name)]
    with tempfile.TemporaryDirectory() as scratch, run_node(Path(scratch), engine_url()) as node:

        def record(path: Path) -> None:
            result = try_repository(node, path, f"try-{paths.index(path)}", args.timeout)
            with args.output.open("a") as output:
                output.write(json.dumps(result) + "\n")
            print(path.name, result["exit_status"], f"{result['seconds']} s", flush=True)

        with ThreadPoolExecutor(args.workers) as pool:
            list(pool.map(record, pending))


def try_repository(node: NodeProcess, path: Path, app: str, timeout_s: float) -> dict[str, Any]:
    """Deploy a repository as `app`, request its pages, delete it, and return what happened."""
    began = time.monotonic()
    status, output = _run_command(node, "deploy", path.as_uri(), "--name", app, timeout_s=timeout_s)
    seconds = round(time.monotonic() - began)
    addresses = node.api("GET", f"/api/v1/apps/{app}").json().get("addresses", {})
    result = {
        "repository": path.name,
        "exit_status": status,
        "seconds": seconds,
        "output": output,
        "pages": {name: fetch_page(url) for name, url in addresses.items() if url.startswith("http")},
        "logs": _run_command(node, "logs", app)[1],
    }
    _run_command(node, "apps", "rm", app, "--yes", "--delete-data")
    return result


def fetch_page(url: str) -> dict[str, Any]:
    """Request a page and its assets. Redirects and assets on other hosts are not requested."""
    try:
        with httpx.Client(timeout=30) as client:
            response = client.get(url)
            for _ in range(5):
                if not response.next_request or response.next_request.url.netloc != response.url.netloc:
                    break
                response = client.send(response.next_request)
            parser = _AssetParser()
            parser.feed(response.text)
            urls = [each for each in map(response.url.join, parser.urls) if each.netloc == response.url.netloc]
            assets = {each.path: client.get(each).status_code for each in urls[:_MAX_ASSETS]}
    except httpx.HTTPError as error:
        return {"error": repr(error)}
    excerpt = " ".join(response.text.split())[:_EXCERPT_CHARS]
    return {"path": response.url.path, "status": response.status_code, "excerpt": excerpt, "assets": assets}


def _run_command(node: NodeProcess, *words: str, timeout_s: float = 300) -> tuple[int | None, str]:
    """Return the exit status, or None after a timeout, and the end of the output. `node.cli` is not thread-safe."""
    argv = [sys.executable, "-m", "iarnet", *words]
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        try:
            status = subprocess.call(
                argv, env=node.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=timeout_s
            )
        except subprocess.TimeoutExpired:
            status = None
        log.seek(0)
        return status, log.read()[-_OUTPUT_CHARS:]


if __name__ == "__main__":
    main()
