"""Build the web console: `console.py build | install | types`. Each command does only what is out of date."""

import argparse
import hashlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged

ROOT = Path(__file__).resolve().parent.parent
WEB = ROOT / "web"
OUTPUT = ROOT / "api" / "console" / "static"
STAMP = ".stamp"
CACHED_BUILDS = 10
STEP_SECONDS = 900
LOCK = f"console-{hashlib.sha256(os.fsencode(ROOT)).hexdigest()[:8]}"


def main() -> None:
    """Run the command that the arguments name."""
    commands = {"build": build_console, "install": install_packages, "types": generate_types}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=list(commands))
    commands[parser.parse_args().command]()


def build_console() -> None:
    """Bring `api/console/static` up to date, from the cache if the same sources were built before."""
    with exclusive_lock(f"{LOCK}-build"):
        wanted = _fingerprint()
        if (OUTPUT / STAMP).exists() and (OUTPUT / STAMP).read_text() == wanted:
            return
        watch = Stopwatch()
        if not _restore_build(wanted):
            install_packages()
            _run_npm("run", "build")
            _save_build(wanted)
        (OUTPUT / STAMP).write_text(wanted)
    print_progress(f"web     {OUTPUT.relative_to(ROOT)} ({watch})")


def install_packages() -> None:
    """Install the packages of `package-lock.json`, unless exactly those are installed."""
    with exclusive_lock(f"{LOCK}-install"):
        if _has_locked_packages():
            return
        watch = Stopwatch()
        run_logged(
            "npm", ["npm", "--prefix", str(WEB), "ci", "--ignore-scripts", "--prefer-offline"], timeout=STEP_SECONDS
        )
    print_progress(f"npm     {WEB.name}/node_modules ({watch})")


def generate_types() -> None:
    """Write `web/src/api/schema.d.ts` from the API's OpenAPI document."""
    install_packages()
    export = [ROOT / ".venv" / "bin" / "python", "-m", "api.openapi"]
    document = subprocess.run(export, cwd=ROOT, stdout=subprocess.PIPE, timeout=STEP_SECONDS, check=False)
    if document.returncode:
        sys.exit("The OpenAPI document could not be generated.")
    _run_npm("run", "types", stdin=document.stdout)
    print_progress("types   web/src/api/schema.d.ts")


def _fingerprint() -> str:
    digest = hashlib.sha256()
    for directory, subdirectories, files in os.walk(WEB):
        subdirectories[:] = sorted(name for name in subdirectories if name != "node_modules")
        for path in (Path(directory, name) for name in sorted(files) if not name.endswith(".md")):
            digest.update(os.fsencode(path.relative_to(WEB)) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:32]


def _restore_build(fingerprint: str) -> bool:
    cached = cache_directory() / "console" / fingerprint
    with exclusive_lock("console-cache"):
        if not (cached / STAMP).exists():
            return False
        shutil.rmtree(OUTPUT, ignore_errors=True)
        shutil.copytree(cached, OUTPUT, ignore=shutil.ignore_patterns(STAMP))
        cached.touch()
    return True


def _save_build(fingerprint: str) -> None:
    # A source that was edited during the build would be cached under the wrong fingerprint.
    if _fingerprint() != fingerprint:
        return
    cached = cache_directory() / "console" / fingerprint
    with exclusive_lock("console-cache"):
        shutil.rmtree(cached, ignore_errors=True)
        shutil.copytree(OUTPUT, cached)
        (cached / STAMP).touch()
        for old in sorted(cached.parent.iterdir(), key=os.path.getmtime)[:-CACHED_BUILDS]:
            shutil.rmtree(old)


def _has_locked_packages() -> bool:
    """Compare the lock with npm's record of what it installed. Optional packages may be for other platforms."""
    record = WEB / "node_modules" / ".package-lock.json"
    if not record.exists():
        return False
    installed = json.loads(record.read_text())["packages"]
    locked = json.loads((WEB / "package-lock.json").read_text())["packages"]
    required = {name for name, package in locked.items() if name and not package.get("optional")}
    return all(
        installed.get(name, {}).get("version") == locked.get(name, {}).get("version")
        for name in required | set(installed)
    )


def _run_npm(*arguments: str, stdin: bytes = b"") -> None:
    result = subprocess.run(
        ["npm", *arguments],
        cwd=WEB,
        env={**os.environ, "NO_COLOR": "1"},
        input=stdin,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=STEP_SECONDS,
        check=False,
    )
    if result.returncode:
        sys.exit(f"{result.stdout.decode(errors='replace')}\n`npm {' '.join(arguments)}` failed in {WEB}")


if __name__ == "__main__":
    main()
