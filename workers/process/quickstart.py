"""`make up` and `make down`: run a node in the background and deploy an application to it.

The node's data is kept in `.iarnet/` in the checkout, separate from any other node.
"""

import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import httpx
import psutil

from iarnet.errors import InvalidConfig
from iarnet.runtime.address_file import read_live_address
from workers.process.api_server import format_docs_url
from workers.process.data_directory import require_data_format

CHECKOUT_DIR = Path(__file__).resolve().parents[2]
STATE_DIR = CHECKOUT_DIR / ".iarnet"
DATA_DIR = STATE_DIR / "data"
LOG_FILE = STATE_DIR / "node.log"
SHOP_REPOSITORY = STATE_DIR / "repositories" / "shop"
IARNET_EXECUTABLE = Path(sys.executable).parent / "iarnet"
CLI_COMMAND = ".venv/bin/iarnet --data-dir .iarnet/data"
_START_TIMEOUT_S = 90.0
_STOP_TIMEOUT_S = 30.0
_CHANGING = ("deploying", "stopping", "deleting")


def main(argv: list[str]) -> int:
    """Run the `up` or `down` command and return the exit status."""
    try:
        require_data_format(DATA_DIR)
    except InvalidConfig as error:
        print(f"{error.where}: {error.message}\n{error.hint}", file=sys.stderr)
        return 1
    match argv:
        case ["up", *repository]:
            return start_quickstart(repository[0] if repository else "")
        case ["down"]:
            return stop_quickstart()
    print("usage: python -m workers.process.quickstart up [GIT_URL] | down", file=sys.stderr)
    return 2


def start_quickstart(repository: str) -> int:
    """Start the node if necessary, deploy, and print the URLs. Return the deployment's exit status."""
    started_at = time.monotonic()
    if not _ensure_node_running():
        return 1
    print(f"The node is ready after {time.monotonic() - started_at:.1f} s.", flush=True)
    _wait_for_changes()
    if repository:
        status = _run_cli("deploy", repository)
    else:
        status = _run_cli("deploy", update_shop_repository(SHOP_REPOSITORY).as_uri(), "--name", "shop")
    _print_addresses(time.monotonic() - started_at)
    return status


def stop_quickstart() -> int:
    """Stop all applications and the node, keeping their volumes. Return 1 if anything may still be running."""
    if not DATA_DIR.exists():
        print("Nothing to stop: `make up` has not been run.")
        return 0
    if _find_node_process() is None:
        print("The node is not running, but its applications may be. Starting it to stop them.", flush=True)
    if not _ensure_node_running():
        return 1
    still_running = _stop_all()
    if not _terminate_node():
        print(f"The node is still shutting down; see {LOG_FILE}.")
        return 1
    if still_running:
        print(f"The node has stopped, but {', '.join(still_running)} may still be running. Run `make down` again.")
        return 1
    print("Stopped. Run `make up` to start again with the same data.")
    return 0


def update_shop_repository(repository: Path) -> Path:
    """Copy `examples/shop` into a Git repository, commit any changes, and return the repository."""
    if repository.exists():
        _clear_worktree(repository)
    shutil.copytree(CHECKOUT_DIR / "examples" / "shop", repository, dirs_exist_ok=True)
    if not (repository / ".git").exists():
        _git(repository, "init", "-q", "-b", "main")
    _git(repository, "add", "-A")
    if _git(repository, "status", "--porcelain"):
        author = ("-c", "user.name=make up", "-c", "user.email=make@localhost")
        _git(repository, *author, "commit", "-q", "-m", "Update the shop example")
    return repository


def _stop_all() -> list[str]:
    """Cancel running deployments, stop all applications, and return those that failed to stop."""
    for app in _api_get("apps")["apps"]:
        if app["status"] == "deploying":
            _run_cli("cancel", app["name"])
    _wait_for_changes()
    running = [app["name"] for app in _api_get("apps")["apps"] if app["status"] not in ("stopped", "idle")]
    return [name for name in running if _run_cli("stop", name)]


def _terminate_node() -> bool:
    """Terminate the node and return whether it exited in time."""
    node = _find_node_process()
    if node is None:
        return True
    node.send_signal(signal.SIGTERM)
    return not psutil.wait_procs([node], _STOP_TIMEOUT_S)[1]


def _ensure_node_running() -> bool:
    """Start the node if necessary and wait for its API. A killed node may already be restarting on its own."""
    process = _start_node() if _find_node_process() is None else None
    deadline = time.monotonic() + _START_TIMEOUT_S
    while time.monotonic() < deadline and (process is None or process.poll() is None):
        if _is_api_up():
            return True
        time.sleep(0.1)
    print(f"The node failed to start. Last lines of {LOG_FILE}:", file=sys.stderr)
    print("\n".join(LOG_FILE.read_text(errors="replace").splitlines()[-15:]), file=sys.stderr)
    return False


def _start_node() -> subprocess.Popen[bytes]:
    """Start the node in its own session, so that it outlives the terminal. Its log is private and rotated."""
    STATE_DIR.mkdir(exist_ok=True)
    STATE_DIR.chmod(0o700)
    LOG_FILE.touch()
    LOG_FILE.chmod(0o600)
    with LOG_FILE.open("ab") as log:
        return subprocess.Popen(
            [IARNET_EXECUTABLE, "up"],
            env=_environment() | {"IARNET_LOGGING__OUTPUT": str(LOG_FILE)},
            stdin=subprocess.DEVNULL,
            # The node prints only its URL here, and this script prints that itself.
            stdout=subprocess.DEVNULL,
            stderr=log,
            start_new_session=True,
        )


def _is_api_up() -> bool:
    try:
        return httpx.get(f"{_read_address()}/api/health", timeout=2).is_success
    except (httpx.HTTPError, httpx.InvalidURL, FileNotFoundError):
        return False


def _find_node_process() -> psutil.Process | None:
    """Return the node process that holds the data directory lock, or None."""
    try:
        process = psutil.Process(int(_read_data_file("node.lock")))
        is_node = str(IARNET_EXECUTABLE) in process.cmdline() or process.cmdline()[-1:] == ["up"]
    except (FileNotFoundError, ValueError, psutil.NoSuchProcess):
        return None
    return process if is_node and process.status() != psutil.STATUS_ZOMBIE else None


def _wait_for_changes() -> None:
    """Wait for changes left over from an earlier command, because they would block the next one."""
    reported = ""
    while changing := ", ".join(app["name"] for app in _api_get("apps")["apps"] if app["status"] in _CHANGING):
        if changing != reported:
            print(f"{changing}: waiting for an earlier change to finish.", flush=True)
        reported = changing
        time.sleep(0.5)


def _clear_worktree(directory: Path) -> None:
    for entry in directory.iterdir():
        if entry.name != ".git":
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()


def _git(repository: Path, *args: str) -> str:
    return subprocess.run(["git", *args], cwd=repository, check=True, capture_output=True, text=True).stdout


def _print_addresses(seconds: float) -> None:
    node = _api_get("node")
    runs = f"{node['temporal_ui']}/namespaces/{node['namespace']}/workflows" if node["temporal_ui"] else ""
    for app in _api_get("apps")["apps"]:
        for component, address in app["addresses"].items():
            print(f"  {app['name']}/{component}:".ljust(24) + address)
        if runs and (run := app["deployment"]):
            print(f"  {app['name']}, last run:".ljust(24) + f"{runs}/{run['workflow_id']}/{run['run_id']}/timeline")
    print(f"  {'API and docs:'.ljust(22)}{format_docs_url(_read_address(), _read_data_file('token'))}")
    print(f"  {'Temporal web UI:'.ljust(22)}{runs}")
    print(f"  {'Command line:'.ljust(22)}{CLI_COMMAND} --help")
    print(f"Finished in {seconds:.0f} s, including node startup. Run `make down` to stop.", flush=True)


def _api_get(path: str) -> Any:
    response = httpx.get(
        f"{_read_address()}/api/v1/{path}",
        headers={"Authorization": f"Bearer {_read_data_file('token')}"},
        timeout=30,
    )
    response.raise_for_status()
    return response.json()


def _run_cli(*args: str) -> int:
    return subprocess.run([IARNET_EXECUTABLE, *args], env=_environment(), check=False).returncode


def _environment() -> dict[str, str]:
    """Return the node's environment. It allows `file://` URLs, because the example is a local repository."""
    overrides = {"IARNET_DATA_DIR": str(DATA_DIR), "IARNET_GIT__ALLOW_FILE": "true"}
    return {**os.environ, **overrides}


def _read_address() -> str:
    return read_live_address(DATA_DIR / "address")


def _read_data_file(name: str) -> str:
    return (DATA_DIR / name).read_text().strip()


if __name__ == "__main__":
    raise SystemExit(main(sys.argv[1:]))
