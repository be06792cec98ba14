"""`make up` and `make down`: run a node in the background and deploy an application to it.

The node's data is kept in `.iarnet/` in the checkout, separate from any other node.
"""

import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import httpx
import psutil

from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.runtime.address_file import read_live_address
from workers.process.api_server import describe_console_link, format_docs_url
from workers.process.data_directory import require_data_format
from workers.process.exposure import EXPOSURE_HINT, describe_exposure

CHECKOUT_DIR = Path(__file__).resolve().parents[2]
STATE_DIR = CHECKOUT_DIR / ".iarnet"
IARNET_EXECUTABLE = Path(sys.executable).parent / "iarnet"
_START_TIMEOUT_S = 90.0
_STOP_TIMEOUT_S = 30.0
_CHANGING = ("deploying", "stopping", "deleting")
_OTHER_VERSION_HINT = (
    "Nothing was changed. To keep the data, check out the version that wrote it. To start over, run `make down` with "
    "that version, and then `mv .iarnet/data .iarnet/data.old && make up` with this one."
)


def main(argv: list[str]) -> int:
    """Run the `up` or `down` command and return the exit status."""
    try:
        require_data_format(STATE_DIR / "data")
    except InvalidConfig as error:
        print(f"{error.where}: {error.message}\n{_OTHER_VERSION_HINT}", file=sys.stderr)
        return 1
    match argv:
        case ["up", *repository]:
            return Quickstart(STATE_DIR).up(repository[0] if repository else "")
        case ["down"]:
            return Quickstart(STATE_DIR).down()
    print("usage: python -m workers.process.quickstart up [GIT_URL] | down", file=sys.stderr)
    return 2


class Quickstart:
    """A background node with its data and log in `directory`. `settings` are environment variables."""

    def __init__(self, directory: Path, settings: Mapping[str, str] | None = None) -> None:
        self._directory = directory
        self._data = directory / "data"
        self._log = directory / "node.log"
        self._settings = settings or {}

    @property
    def cli_command(self) -> str:
        """The command line for this node, as it is typed in the checkout."""
        return f".venv/bin/iarnet --data-dir {str(self._data).removeprefix(f'{CHECKOUT_DIR}/')}"

    def up(self, repository: str, *options: str) -> int:
        """Start the node if necessary, deploy, and print the URLs. Return the deployment's exit status."""
        started_at = time.monotonic()
        if not self._ensure_node_running():
            return 1
        print(f"The node is ready after {time.monotonic() - started_at:.1f} s.", flush=True)
        self._wait_for_changes()
        if repository:
            status = self._run_cli("deploy", repository, *options)
        else:
            shop = update_shop_repository(self._directory / "repositories" / "shop")
            status = self._run_cli("deploy", shop.as_uri(), "--name", "shop", *options)
        self._print_addresses(time.monotonic() - started_at)
        return status

    def down(self) -> int:
        """Stop all applications and the node, keeping their volumes. Return 1 if anything may still be running."""
        if not self._data.exists():
            print("Nothing to stop: `make up` has not been run.")
            return 0
        if self._find_node_process() is None:
            print("The node is not running, but its applications may be. Starting it to stop them.", flush=True)
        if not self._ensure_node_running():
            return 1
        still_running = self._stop_all()
        if not self.terminate_node():
            print(f"The node is still shutting down; see {self._log}.")
            return 1
        if still_running:
            print(
                f"The node has stopped, but {', '.join(still_running)} may still be running. Run `make down` again."
            )
            return 1
        print("Stopped. Run `make up` to start again with the same data.")
        return 0

    def terminate_node(self) -> bool:
        """Terminate the node and return whether it exited in time."""
        node = self._find_node_process()
        if node is None:
            return True
        node.send_signal(signal.SIGTERM)
        return not psutil.wait_procs([node], _STOP_TIMEOUT_S)[1]

    def _stop_all(self) -> list[str]:
        """Cancel running deployments, stop all applications, and return those that failed to stop."""
        for app in self._list_own_apps():
            if app["status"] == "deploying":
                self._run_cli("deployments", "cancel", app["name"])
        self._wait_for_changes()
        running = [
            app["name"] for app in self._list_own_apps() if app["status"] not in ("stopped", "idle", "importing")
        ]
        return [name for name in running if self._run_cli("apps", "stop", name)]

    def _ensure_node_running(self) -> bool:
        """Start the node if necessary and wait for its API. A killed node may already be restarting on its own."""
        process = self._start_node() if self._find_node_process() is None else None
        deadline = time.monotonic() + _START_TIMEOUT_S
        while time.monotonic() < deadline and (process is None or process.poll() is None):
            if self._is_api_up():
                return True
            time.sleep(0.1)
        print(f"The node failed to start. Last lines of {self._log}:", file=sys.stderr)
        print("\n".join(self._log.read_text(errors="replace").splitlines()[-15:]), file=sys.stderr)
        return False

    def _start_node(self) -> subprocess.Popen[bytes]:
        """Start the node in its own session, so that it outlives the terminal. Its log is private and rotated."""
        self._directory.mkdir(exist_ok=True)
        self._directory.chmod(0o700)
        self._log.touch()
        self._log.chmod(0o600)
        with self._log.open("ab") as log:
            return subprocess.Popen(
                [IARNET_EXECUTABLE, "up"],
                env=self._environment() | {"IARNET_LOGGING__OUTPUT": str(self._log)},
                stdin=subprocess.DEVNULL,
                # The node prints only its URL here, and this script prints that itself.
                stdout=subprocess.DEVNULL,
                stderr=log,
                start_new_session=True,
            )

    def _is_api_up(self) -> bool:
        try:
            return httpx.get(f"{self._read_address()}/api/health", timeout=2).is_success
        except (httpx.HTTPError, httpx.InvalidURL, FileNotFoundError):
            return False

    def _find_node_process(self) -> psutil.Process | None:
        """Return the node process that holds the data directory lock, or None."""
        try:
            process = psutil.Process(int(self._read_data_file("node.lock")))
            is_node = str(IARNET_EXECUTABLE) in process.cmdline() or process.cmdline()[-1:] == ["up"]
        except (FileNotFoundError, ValueError, psutil.NoSuchProcess):
            return None
        return process if is_node and process.status() != psutil.STATUS_ZOMBIE else None

    def _wait_for_changes(self) -> None:
        """Wait for changes left over from an earlier command, because they would block the next one."""
        reported = ""
        while changing := ", ".join(app["name"] for app in self._list_own_apps() if app["status"] in _CHANGING):
            if changing != reported:
                print(f"{changing}: waiting for an earlier change to finish.", flush=True)
            reported = changing
            time.sleep(0.5)

    def _print_addresses(self, seconds: float) -> None:
        for app in self._list_own_apps():
            for component, address in app["addresses"].items():
                print(f"  {app['name']}/{component}:".ljust(24) + address)
        base_url, token = self._read_address(), self._read_data_file("token")
        print(f"  {'Web console:'.ljust(22)}{describe_console_link(base_url, token)}")
        print(f"  {'API and docs:'.ljust(22)}{format_docs_url(base_url, token)}")
        if self._api_get("node")["temporal_ui"]:
            print(f"  {'Temporal web UI:'.ljust(22)}{self.cli_command} temporal ui")
        print(f"  {'Command line:'.ljust(22)}{self.cli_command} --help")
        if exposure := describe_exposure(Settings(data_dir=self._data)):
            print(f"warning: {exposure} {EXPOSURE_HINT}", file=sys.stderr)
        print(f"Finished in {seconds:.0f} s, including node startup. Run `make down` to stop.", flush=True)

    def _list_own_apps(self) -> list[Any]:
        return [app for app in self._api_get("apps")["apps"] if not app["controller"]]

    def _api_get(self, path: str) -> Any:
        response = httpx.get(
            f"{self._read_address()}/api/v1/{path}",
            headers={"Authorization": f"Bearer {self._read_data_file('token')}"},
            timeout=30,
        )
        response.raise_for_status()
        return response.json()

    def _run_cli(self, *args: str) -> int:
        # No timeout: the user watches the command, and can interrupt it.
        return subprocess.run([IARNET_EXECUTABLE, *args], env=self._environment(), check=False).returncode

    def _environment(self) -> dict[str, str]:
        """Return the node's environment. It allows `file://` URLs, because the example is a local repository."""
        overrides = {"IARNET_DATA_DIR": str(self._data), "IARNET_GIT__ALLOW_FILE": "true"}
        # The example belongs on this node, whichever context or project the shell selects.
        inherited = {
            key: value for key, value in os.environ.items() if key not in ("IARNET_CONTEXT", "IARNET_PROJECT")
        }
        # The checkout is the program itself, so its file is trusted. The node has no terminal on which to ask.
        if (config := CHECKOUT_DIR / "config.yaml").is_file():
            inherited.setdefault("IARNET_CONFIG", str(config))
        return {**inherited, **self._settings, **overrides}

    def _read_address(self) -> str:
        return read_live_address(self._data / "address")

    def _read_data_file(self, name: str) -> str:
        return (self._data / name).read_text().strip()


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


def _clear_worktree(directory: Path) -> None:
    for entry in directory.iterdir():
        if entry.name != ".git":
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()


def _git(repository: Path, *args: str) -> str:
    # No timeout: Git works only on the local disk, and the user can interrupt it.
    return subprocess.run(["git", *args], cwd=repository, check=True, capture_output=True, text=True).stdout


if __name__ == "__main__":
    raise SystemExit(main(sys.argv[1:]))
