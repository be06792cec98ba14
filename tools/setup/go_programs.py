"""Test-only programs, built with Go from the sources that a `go.sum` pins.

`pebble` is an ACME server with a DNS server. `temporal` is Temporal's full server, which supports PostgreSQL, and its
schema tool; it takes about seven minutes to build and only the slow and release tiers need it.
`temporal-ui` is the server of its web UI. `oasdiff` compares OpenAPI documents.
"""

import hashlib
import shutil
from pathlib import Path
from types import MappingProxyType

from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged

PROGRAMS = MappingProxyType(
    {
        "oasdiff": {},
        "pebble": {},
        "temporal": {"server": "temporal-server", "sql": "temporal-sql-tool"},
        "temporal-ui": {"server": "ui-server"},
    }
)
"""Source directory -> binaries to rename after the build."""

BUILD_SECONDS = 1800


def ensure_programs(name: str) -> Path | None:
    """Return the directory with the named programs, building them on first use; None if Go is missing."""
    source = Path(__file__).parent / name
    digest = hashlib.sha256(b"".join((source / file).read_bytes() for file in ("go.mod", "go.sum")))
    folder = cache_directory() / name / digest.hexdigest()[:16]
    if folder.exists():
        return folder
    if not shutil.which("go"):
        return None
    watch = Stopwatch()
    with exclusive_lock(name):
        if not folder.exists():
            _build(name, source, folder)
    print_progress(f"{name:<7} built ({watch})")
    return folder


def _build(name: str, source: Path, folder: Path) -> None:
    """Build into a temporary directory first, because the build may be killed."""
    partial = folder.with_suffix(".partial")
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(parents=True)
    # Without cgo the binaries don't depend on this host's libraries.
    settings = {"CGO_ENABLED": "0", "GOFLAGS": "-mod=readonly -trimpath", "GOTOOLCHAIN": "local"}
    argv = ("go", "build", "-C", str(source), "-ldflags", "-s -w", "-o", f"{partial}/", "tool")
    run_logged(name, argv, timeout=BUILD_SECONDS, env=settings)
    for built, new_name in PROGRAMS[name].items():
        (partial / built).rename(partial / new_name)
    partial.rename(folder)
