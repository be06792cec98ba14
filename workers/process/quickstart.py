"""`make up` and `make down`: a node in the background, with an application on it.

The node's data is under `.iarnet/` of the checkout, so that what `make up` started can be told from everything else.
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

from workers.process import documentation

CHECKOUT = Path(__file__).resolve().parents[2]
HOME = CHECKOUT / ".iarnet"
DATA = HOME / "data"
LOG = HOME / "node.log"
SHOP = HOME / "repositories" / "shop"
PROGRAM = Path(sys.executable).parent / "iarnet"
CLIENT = ".venv/bin/iarnet --data-dir .iarnet/data"
_START_S = 90.0
_STOP_S = 30.0
_CHANGING = ("deploying", "stopping", "deleting")


def main(argv: list[str]) -> int:
    """The exit status."""
    match argv:
        case ["up", *repository]:
            return up(repository[0] if repository else "")
        case ["down"]:
            return down()
    print("usage: python -m workers.process.quickstart up [GIT_URL] | down", file=sys.stderr)
    return 2


def up(repository: str) -> int:
    """Start the node unless it runs, deploy, and print where everything is. Exit status of the deployment."""
    began = time.monotonic()
    if not _answers_in_time():
        return 1
    print(f"The node answers after {time.monotonic() - began:.1f} s.", flush=True)
    _let_end()
    if repository:
        status = _iarnet("deploy", repository)
    else:
        status = _iarnet("deploy", _shop_repository().as_uri(), "--name", "shop")
    _print_addresses(time.monotonic() - began)
    return status


def down() -> int:
    """Stop what `make up` deployed and end its node; data in volumes stays. Exit status: 1 when something goes on."""
    if not DATA.exists():
        print("Nothing of `make up` runs.")
        return 0
    if _node() is None:
        print("The node has ended, and what it deployed may run: it starts again to stop that.", flush=True)
    if not _answers_in_time():
        return 1
    left = _stop_all()
    if not _end_node():
        print(f"The node still ends; see {LOG}.")
        return 1
    if left:
        print(f"The node has ended, but {', '.join(left)} may run. `make down` tries again.")
        return 1
    print("Stopped. `make up` starts it again, with its data.")
    return 0


def _stop_all() -> list[str]:
    """The applications that could not be stopped. A change that is under way is cancelled first."""
    for app in _get("apps")["apps"]:
        if app["status"] == "deploying":
            _iarnet("cancel", app["name"])
    _let_end()
    running = [app["name"] for app in _get("apps")["apps"] if app["status"] not in ("stopped", "idle")]
    return [name for name in running if _iarnet("stop", name)]


def _end_node() -> bool:
    """Whether it has ended in time."""
    node = _node()
    if node is None:
        return True
    node.send_signal(signal.SIGTERM)
    return not psutil.wait_procs([node], _STOP_S)[1]


def _answers_in_time() -> bool:
    """The node, which is started unless it runs. One that was killed may be starting again by itself."""
    process = _start() if _node() is None else None
    deadline = time.monotonic() + _START_S
    while time.monotonic() < deadline and (process is None or process.poll() is None):
        if _answers():
            return True
        time.sleep(0.1)
    print(f"The node did not come up. The end of {LOG}:", file=sys.stderr)
    print("\n".join(LOG.read_text(errors="replace").splitlines()[-15:]), file=sys.stderr)
    return False


def _start() -> subprocess.Popen[bytes]:
    """In a session of its own: it outlives the terminal. Its log is for nobody else, and rotates."""
    HOME.mkdir(exist_ok=True)
    HOME.chmod(0o700)
    LOG.touch()
    LOG.chmod(0o600)
    (DATA / "address").unlink(missing_ok=True)
    with LOG.open("ab") as log:
        return subprocess.Popen(
            [PROGRAM, "up"],
            env=_environment() | {"IARNET_LOGGING__OUTPUT": str(LOG)},
            stdin=subprocess.DEVNULL,
            # The address with the token, which `up` prints itself.
            stdout=subprocess.DEVNULL,
            stderr=log,
            start_new_session=True,
        )


def _answers() -> bool:
    try:
        return httpx.get(f"{_read('address')}/api/health", timeout=2).is_success
    except (httpx.HTTPError, httpx.InvalidURL, FileNotFoundError):
        return False


def _node() -> psutil.Process | None:
    """The process that holds the data directory, if it is one of ours."""
    try:
        process = psutil.Process(int(_read("node.lock")))
        ours = str(PROGRAM) in process.cmdline() or process.cmdline()[-1:] == ["up"]
    except (FileNotFoundError, ValueError, psutil.NoSuchProcess):
        return None
    return process if ours and process.status() != psutil.STATUS_ZOMBIE else None


def _let_end() -> None:
    """What an earlier call began goes on without it, and would keep the next change from beginning."""
    told = ""
    while going := ", ".join(app["name"] for app in _get("apps")["apps"] if app["status"] in _CHANGING):
        if going != told:
            print(f"{going}: a change from before goes on; the next one begins when it has ended.", flush=True)
        told = going
        time.sleep(0.5)


def _shop_repository() -> Path:
    """`examples/shop` as a Git repository, with a commit for what has changed since the last time."""
    shutil.rmtree(SHOP, ignore_errors=True) if not (SHOP / ".git").exists() else _clear(SHOP)
    shutil.copytree(CHECKOUT / "examples" / "shop", SHOP, dirs_exist_ok=True)
    if not (SHOP / ".git").exists():
        _git("init", "-q", "-b", "main")
    _git("add", "-A")
    if _git("status", "--porcelain"):
        _git("-c", "user.name=make up", "-c", "user.email=make@localhost", "commit", "-q", "-m", "The shop as it is")
    return SHOP


def _clear(folder: Path) -> None:
    for entry in folder.iterdir():
        if entry.name != ".git":
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()


def _git(*words: str) -> str:
    return subprocess.run(["git", *words], cwd=SHOP, check=True, capture_output=True, text=True).stdout


def _print_addresses(seconds: float) -> None:
    node = _get("node")
    runs = f"{node['temporal_ui']}/namespaces/{node['namespace']}/workflows" if node["temporal_ui"] else ""
    for app in _get("apps")["apps"]:
        for component, address in app["addresses"].items():
            print(f"  {app['name']}/{component}:".ljust(24) + address)
        if runs and (run := app["deployment"]):
            print(f"  {app['name']}, last run:".ljust(24) + f"{runs}/{run['workflow_id']}/{run['run_id']}/timeline")
    print(f"  {'API and docs:'.ljust(22)}{documentation.address(_read('address'), _read('token'))}")
    print(f"  {'Temporal web UI:'.ljust(22)}{runs}")
    print(f"  {'Command line:'.ljust(22)}{CLIENT} --help")
    print(f"This took {seconds:.0f} s from the start of the node. `make down` ends it.", flush=True)


def _get(path: str) -> Any:
    answer = httpx.get(
        f"{_read('address')}/api/v1/{path}", headers={"Authorization": f"Bearer {_read('token')}"}, timeout=30
    )
    answer.raise_for_status()
    return answer.json()


def _iarnet(*words: str) -> int:
    return subprocess.run([PROGRAM, *words], env=_environment(), check=False).returncode


def _environment() -> dict[str, str]:
    """The shop is a repository on this disk, which only this node is allowed to read."""
    ours = {"IARNET_DATA_DIR": str(DATA), "IARNET_GIT__ALLOW_FILE": "true"}
    return {**os.environ, **ours}


def _read(name: str) -> str:
    return (DATA / name).read_text().strip()


if __name__ == "__main__":
    raise SystemExit(main(sys.argv[1:]))
