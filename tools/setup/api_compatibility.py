"""Find breaking changes in the OpenAPI document and the protos: `api_compatibility.py check [REF] | baseline`.

oasdiff and buf compare the working tree with the committed baseline, or with a Git ref. See `docs/api-versioning.md`.
"""

import argparse
import gzip
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import conda_programs
import go_programs

DOCUMENT = "docs/schemas/openapi.json"
BASELINE = "docs/schemas/baseline"
# A contract is a directory with these two files. The second is a set of descriptors, which buf calls an image.
OPENAPI, PROTOS = "openapi.json", "protos.binpb"
TIMEOUT_SECONDS = 600


def main() -> int:
    """Run the command, and return 1 if there is a breaking change."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[2], help="the repository")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("check", help="report breaking changes").add_argument("ref", nargs="?")
    commands.add_parser("baseline", help="replace the baseline with the working tree")
    arguments = parser.parse_args()
    with TemporaryDirectory(prefix="iarnet-api-") as folder:
        old, new = Path(folder, "old"), Path(folder, "new")
        build_contract(arguments.root, new)
        if arguments.command == "baseline":
            write_baseline(new, arguments.root / BASELINE)
            return 0
        if arguments.ref:
            build_contract(export_ref(arguments.root, arguments.ref, Path(folder, "ref")), old)
        else:
            read_baseline(arguments.root / BASELINE, old)
        return 0 if compare_contracts(old, new) else 1


def build_contract(tree: Path, contract: Path) -> None:
    """Copy a tree's OpenAPI document to a new directory, and compile its protos there."""
    # The protos import each other by the path of the generated package.
    shutil.copytree(tree / "proto", contract / "sources/iarnet/rpc")
    shutil.copyfile(tree / DOCUMENT, contract / OPENAPI)
    argv = (_find_buf(), "build", "sources", "--exclude-source-info", "--output", PROTOS)
    if subprocess.run(argv, cwd=contract, timeout=TIMEOUT_SECONDS, check=False).returncode:
        sys.exit(f"The protos in {tree / 'proto'} do not compile. Fix the errors above.")


def export_ref(root: Path, ref: str, tree: Path) -> Path:
    """Extract the OpenAPI document and the protos of a Git ref into `tree`, and return it."""
    archive = tree.with_suffix(".zip")
    argv = ("git", "archive", f"--output={archive}", "--end-of-options", ref, DOCUMENT, "proto")
    if subprocess.run(argv, cwd=root, timeout=TIMEOUT_SECONDS, check=False).returncode:
        sys.exit(f"BASE={ref} is not a commit with {DOCUMENT}. Fetch it, or omit BASE to use the baseline.")
    shutil.unpack_archive(archive, tree)
    return tree


def write_baseline(contract: Path, baseline: Path) -> None:
    """Compress a contract into the baseline, without a timestamp, so that the same contract gives the same files."""
    baseline.mkdir(exist_ok=True)
    for name in (OPENAPI, PROTOS):
        (baseline / f"{name}.gz").write_bytes(gzip.compress((contract / name).read_bytes(), mtime=0))


def read_baseline(baseline: Path, contract: Path) -> None:
    """Decompress the baseline into a new directory."""
    contract.mkdir()
    for name in (OPENAPI, PROTOS):
        (contract / name).write_bytes(gzip.decompress((baseline / f"{name}.gz").read_bytes()))


def compare_contracts(old: Path, new: Path) -> bool:
    """Print the breaking changes, and return whether both checks passed."""
    programs = go_programs.ensure_programs("oasdiff") or sys.exit("Go is not installed; oasdiff needs Go 1.26.")
    checks = {
        "openapi": (programs / "oasdiff", "breaking", old / OPENAPI, new / OPENAPI, "--fail-on", "ERR"),
        "protos": (_find_buf(), "breaking", new / PROTOS, "--against", old / PROTOS),
    }
    passed = True
    for name, argv in checks.items():
        status = subprocess.run(argv, cwd=new, timeout=TIMEOUT_SECONDS, check=False).returncode
        print(f"{name}: {'failed' if status else 'compatible'}", flush=True)
        passed &= status == 0
    if not passed:
        print("Keep the API compatible, or accept the change as docs/api-versioning.md describes.")
    return passed


def _find_buf() -> Path:
    return (conda_programs.ensure_package("buf") or sys.exit("micromamba is not installed; buf needs it.")) / "buf"


if __name__ == "__main__":
    sys.exit(main())
