"""The node's wheel, and the locked dependencies that a server installs with it."""

import hashlib
import io
import json
import re
import zipfile
from contextlib import suppress
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import url2pathname

from iarnet import __version__
from iarnet.errors import InvalidInput

WHEEL_NAME = f"iarnet-{__version__}-py3-none-any.whl"
_LOCK = re.compile(r"iarnet-(\d+\.\d+\.\d[\w.+]*)\.data/data/share/iarnet/requirements\.lock", re.ASCII)
_SCHEMA = "iarnet/store/schema_upgrade.py"
_CONSOLE = "api/console/static/index.html"
_PROJECT = "iarnet (pyproject.toml)"
# `xds-protos` ships outdated copies of these packages' files.
_INSTALLED_LAST = {"googleapis-common-protos", "opentelemetry-proto"}
_HINT = f"Run `make build` in IARNet's repository, and pass --package dist/{WHEEL_NAME}."


@dataclass(frozen=True)
class NodePackage:
    """The `files` to send by name. `release` identifies their content. `schema` is its newest revision."""

    path: Path
    release: str
    schema: str
    files: dict[str, bytes]

    @property
    def version(self) -> str:
        """The version of IARNet."""
        return self.release.partition("-")[0]


def read_package(path: Path | None) -> NodePackage:
    """Read the node's wheel, by default from where this program was installed from. Raises `InvalidInput`."""
    path = path or _find_wheel()
    try:
        content = path.read_bytes()
        with zipfile.ZipFile(io.BytesIO(content)) as wheel:
            wheel.getinfo(_CONSOLE)
            (lock,) = filter(None, map(_LOCK.fullmatch, wheel.namelist()))
            first, last = select_requirements(wheel.read(lock[0]).decode())
            (schema,) = re.findall(r'^HEAD_REVISION = "(.+)"$', wheel.read(_SCHEMA).decode(), re.MULTILINE)
    except (OSError, KeyError, ValueError, zipfile.BadZipFile) as error:
        message = "This file is missing or damaged, or it is not the wheel of a node with its console."
        raise InvalidInput(message, where=str(path), hint=_HINT) from error
    name = WHEEL_NAME.replace(__version__, lock[1])
    files = {name: content, "requirements-1.txt": first.encode(), "requirements-2.txt": last.encode()}
    return NodePackage(path, f"{lock[1]}-{hashlib.sha256(content).hexdigest()[:12]}", schema, files)


def parse_version(text: str) -> tuple[int, ...]:
    """Return the major, minor and patch numbers of a version or a release, or zeros if it has none."""
    match = re.match(r"(\d+)\.(\d+)\.(\d+)", text)
    return tuple(map(int, match.groups())) if match else (0, 0, 0)


def select_requirements(lock: str) -> tuple[str, str]:
    """Return the entries of a lock that the node needs, as two requirements files to install in this order."""
    entries = {entry.partition("==")[0]: entry for entry in re.split(r"\n(?=\w)", lock)}
    dependents = {name: {*re.findall(r"# (?:via|  ) ?(\S.*)", entry)} for name, entry in entries.items()}
    needed = {_PROJECT}
    while more := {name for name, users in dependents.items() if users & needed} - needed:
        needed |= more
    first, last = (sorted(names - {_PROJECT}) for names in (needed - _INSTALLED_LAST, needed & _INSTALLED_LAST))
    return "\n".join(entries[name] for name in first), "\n".join(entries[name] for name in last)


def _find_wheel() -> Path:
    """Look beside this program's wheel, or in its checkout (PEP 610). The working directory may be anyone's."""
    for distribution in ("iarnet-client", "iarnet"):
        with suppress(metadata.PackageNotFoundError, KeyError):
            url = urlsplit(
                json.loads(metadata.distribution(distribution).read_text("direct_url.json") or "{}")["url"]
            )
            origin = Path(url2pathname(url.path))
            wheel = (origin.parent if origin.suffix == ".whl" else origin / "dist") / WHEEL_NAME
            if url.scheme == "file" and wheel.is_file():
                return wheel
    raise InvalidInput("The node's wheel is not beside that of this client.", where="--package", hint=_HINT)
