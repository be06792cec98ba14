"""Write a release's bill of materials with Syft. As a program, validate one against the CycloneDX schema.

Format: CycloneDX 1.6 in JSON, https://cyclonedx.org/docs/1.6/json/
"""

import json
import sys
import tempfile
from pathlib import Path
from typing import Any

from paths import run_logged
from virtualenv import INSTALL_SECONDS, ROOT, choose_interpreter, find_uv

SPEC_VERSION = "1.6"
# Only a release needs it, so it runs in an environment of its own.
VALIDATOR = "cyclonedx-python-lib[json-validation]==11.12.0"
PACKAGE_TYPES = ("pypi", "npm", "deb")
"""Package URL types of which a release always contains some packages."""


def write_bill_of_materials(target: Path, image_archive: Path, *, syft: str, version: str, commit: str) -> None:
    """Write the packages of the image and of the web console to `target`, and validate the result.

    The console's bundles do not name their packages, so these come from its lock file, without the development tools.

    Raises:
        SystemExit: Syft fails or finds no package of one of `PACKAGE_TYPES`, or the result violates the schema.
    """
    document = _scan(syft, f"docker-archive:{image_archive}")
    console = _scan(syft, f"file:{ROOT / 'web' / 'package-lock.json'}")
    for key in ("components", "dependencies"):
        document[key] = [*document.get(key, ()), *console.get(key, ())]
    urls = [component.get("purl", "") for component in document["components"]]
    if missing := [kind for kind in PACKAGE_TYPES if not any(url.startswith(f"pkg:{kind}/") for url in urls)]:
        sys.exit(f"Syft found no {' or '.join(missing)} packages. Check its configuration with `{syft} config`.")
    document["metadata"]["component"] = {
        "type": "application",
        "name": "iarnet",
        "version": version,
        "properties": [{"name": "iarnet:commit", "value": commit}],
    }
    target.write_text(json.dumps(document, indent=2) + "\n")
    environment = ("--isolated", "--no-project", "--python", choose_interpreter(), "--with", VALIDATOR)
    run_logged("sbom", [find_uv(), "run", *environment, __file__, str(target)], timeout=INSTALL_SECONDS)


def _scan(syft: str, source: str) -> dict[str, Any]:
    # Otherwise Syft asks its vendor for updates, and lists each file of each package.
    settings = {"SYFT_CHECK_FOR_APP_UPDATE": "false", "SYFT_FILE_METADATA_SELECTION": "none"}
    with tempfile.TemporaryDirectory() as directory:
        output = Path(directory, "scan.json")
        command = [syft, "scan", source, "--output", f"cyclonedx-json@{SPEC_VERSION}={output}"]
        run_logged("sbom", command, timeout=INSTALL_SECONDS, env=settings | {"TMPDIR": directory})
        return json.loads(output.read_text())


def validate(path: Path) -> None:
    """Exit with the first violation if the file does not conform to the CycloneDX schema."""
    from cyclonedx.schema import SchemaVersion
    from cyclonedx.validation.json import JsonStrictValidator

    if error := JsonStrictValidator(SchemaVersion.from_version(SPEC_VERSION)).validate_str(path.read_text()):
        sys.exit(f"{path.name} is not valid CycloneDX {SPEC_VERSION}: {str(error).splitlines()[0]}")


if __name__ == "__main__":
    validate(Path(sys.argv[1]))
