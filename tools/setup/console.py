"""Build and check the web console. Packages and the build are renewed only if they are out of date."""

import argparse
import functools
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import conda_programs
from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged

ROOT = Path(__file__).resolve().parents[2]
WEB = ROOT / "web"
OIDC_PROVIDER = ROOT / "tests" / "support" / "oidc_provider"
OUTPUT = ROOT / "api" / "console" / "static"
SCHEMA = WEB / "src" / "api" / "schema.d.ts"
OPENAPI_DOCUMENT = ROOT / "docs" / "schemas" / "openapi.json"
MINIMUM_NODE_VERSION = (20, 19)
STAMP = ".stamp"
CACHED_BUILDS = 10
STEP_SECONDS = 900
LOCK = f"console-{hashlib.sha256(os.fsencode(ROOT)).hexdigest()[:8]}"


def main() -> None:
    """Run the command that the arguments name."""
    commands = {
        "build": build_console,
        "install": install_packages,
        "oidc-provider": install_oidc_provider,
        "check": functools.partial(run_script, "check"),
        "test": functools.partial(run_script, "test"),
        "types": generate_types,
        "compare-types": compare_types,
    }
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
            run_script("build")
            _save_build(wanted)
        (OUTPUT / STAMP).write_text(wanted)
    print_progress(f"web     {OUTPUT.relative_to(ROOT)} ({watch})")


def install_packages(directory: Path = WEB) -> None:
    """Install the packages of `package-lock.json`, unless exactly those are installed."""
    with exclusive_lock(f"{LOCK}-install"):
        if _has_locked_packages(directory):
            return
        watch = Stopwatch()
        install = ["npm", "--prefix", str(directory), "ci", "--include=dev", "--ignore-scripts", "--prefer-offline"]
        run_logged("npm", install, timeout=STEP_SECONDS, env={"PATH": ensure_node()})
    print_progress(f"npm     {directory.relative_to(ROOT)}/node_modules ({watch})")


def install_oidc_provider() -> None:
    """Install the OpenID Connect provider that the tests sign in with, and print the path of Node.js."""
    install_packages(OIDC_PROVIDER)
    print(shutil.which("node", path=ensure_node()))


def generate_types(target: Path = SCHEMA) -> None:
    """Write the TypeScript types of the committed OpenAPI document."""
    run_script("types", str(target), stdin=OPENAPI_DOCUMENT.read_bytes())


def compare_types() -> None:
    """Exit with an error if the committed types differ from the OpenAPI document."""
    with tempfile.TemporaryDirectory() as directory:
        generate_types(fresh := Path(directory, SCHEMA.name))
        if fresh.read_bytes() != SCHEMA.read_bytes():
            sys.exit(f"{SCHEMA.relative_to(ROOT)} differs from the OpenAPI document. Run `make web-types`.")


def run_script(name: str, *arguments: str, stdin: bytes = b"") -> None:
    """Run a script of `package.json`, and exit with its output if it fails."""
    install_packages()
    result = subprocess.run(
        ["npm", "run", name, "--", *arguments],
        cwd=WEB,
        env={**os.environ, "PATH": ensure_node(), "NO_COLOR": "1"},
        input=stdin,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=STEP_SECONDS,
        check=False,
    )
    if result.returncode:
        sys.exit(f"{result.stdout.decode(errors='replace')}\n`npm run {name}` failed in {WEB}")


@functools.cache
def ensure_node() -> str:
    """Return a PATH with a recent Node.js, if necessary from conda-forge: Debian 12's is too old."""
    path = os.environ.get("PATH", os.defpath)
    if shutil.which("node") and shutil.which("npm"):
        version = subprocess.run(["node", "--version"], capture_output=True, text=True, timeout=60, check=False)
        if tuple(map(int, re.findall(r"\d+", version.stdout))) >= MINIMUM_NODE_VERSION:
            return path
    if programs := conda_programs.ensure_package("nodejs"):
        return f"{programs}:{path}"
    sys.exit("Node.js is missing or too old. The web console needs version 20.19 or later, with npm.")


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


def _has_locked_packages(directory: Path) -> bool:
    """Compare the lock with npm's record of what it installed. Optional packages may be for other platforms."""
    record = directory / "node_modules" / ".package-lock.json"
    if not record.exists():
        return False
    installed = json.loads(record.read_text())["packages"]
    locked = json.loads((directory / "package-lock.json").read_text())["packages"]
    required = {name for name, package in locked.items() if name and not package.get("optional")}
    return all(
        installed.get(name, {}).get("version") == locked.get(name, {}).get("version")
        for name in required | set(installed)
    )


if __name__ == "__main__":
    main()
