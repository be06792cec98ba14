"""Selection of the newest Python version for which a project's pinned packages have wheels.

On a newer Python they would be compiled during the image build, which fails for releases older than the compiler.
"""

import re
from collections.abc import Iterable

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name
from packaging.version import InvalidVersion, Version

_FIRST_WHEELS = {  # Python 3.x -> first release with wheels for the next Python, according to PyPI
    "django": {7: "2.2", 9: "3.2.9", 10: "4.1.3", 11: "4.2.8"},  # https://docs.djangoproject.com/en/dev/faq/install/
    "aiohttp": {7: "3.7.0", 8: "3.7.0", 9: "3.8.0", 10: "3.8.2", 11: "3.9.0"},
    "greenlet": {7: "0.4.15", 8: "0.4.17", 9: "1.1.0", 10: "1.1.3", 11: "3.0.0"},
    "grpcio": {7: "1.24.3", 8: "1.33.1", 9: "1.41.0", 10: "1.49.0", 11: "1.59.0"},
    "gunicorn": {11: "20.0.0"},  # its copy of `six` cannot be imported on Python 3.12
    "lxml": {7: "4.4.1", 8: "4.5.2", 9: "4.6.3", 10: "4.9.1", 11: "4.9.3"},
    "matplotlib": {7: "3.1.2", 8: "3.3.3", 9: "3.5.0", 10: "3.6.0", 11: "3.7.3"},
    "numpy": {7: "1.17.3", 8: "1.19.3", 9: "1.21.2", 10: "1.23.2", 11: "1.26.0"},
    "opencv-python": {7: "4.1.2.30", 8: "4.4.0.46", 9: "4.5.4.58"},
    "pandas": {7: "0.25.2", 8: "1.1.3", 9: "1.3.3", 10: "1.5.0", 11: "2.1.1"},
    "pillow": {7: "6.2.1", 8: "8.0.0", 9: "8.3.2", 10: "9.2.0", 11: "10.0.0"},
    "psycopg2-binary": {7: "2.8.4", 8: "2.8.6", 9: "2.9.1", 10: "2.9.5", 11: "2.9.9"},
    "pyarrow": {7: "0.16.0", 8: "3.0.0", 9: "6.0.0", 10: "10.0.1", 11: "14.0.0"},
    "pydantic-core": {10: "0.7.0", 11: "2.1.2"},
    "scikit-learn": {7: "0.22", 8: "0.24.0", 9: "1.0.2", 10: "1.1.3", 11: "1.3.1"},
    "scipy": {7: "1.3.2", 8: "1.5.4", 9: "1.7.2", 10: "1.9.2", 11: "1.11.2"},
    "tensorflow": {7: "2.2.0", 8: "2.5.0", 9: "2.8.0", 10: "2.12.0", 11: "2.16.1"},
    "tokenizers": {8: "0.9.4", 9: "0.11.5", 10: "0.13.2", 11: "0.14.0"},
    "torch": {7: "1.4.0", 8: "1.7.1", 9: "1.11.0", 10: "1.13.0", 11: "2.2.0"},
    "torchvision": {7: "0.5.0", 8: "0.8.2", 9: "0.12.0", 10: "0.15.0", 11: "0.17.0"},
}
_ALIASES = {
    "opencv-contrib-python": "opencv-python",
    "opencv-python-headless": "opencv-python",
    "tensorflow-cpu": "tensorflow",
}


def max_python_with_wheels(lines: Iterable[str]) -> int | None:
    """Return the newest minor version with wheels for all pins (`8` for Python 3.8), or None if there is no limit."""
    requirements = [requirement for line in lines if (requirement := parse_requirement(line))]
    return min((minor for requirement in requirements if (minor := _max_python(requirement))), default=None)


def parse_requirement(line: str) -> Requirement | None:
    """Parse a requirements file line without its comment, markers and options; None if it is invalid."""
    try:
        return Requirement(re.split(r"\s#|;|\s--", line)[0].strip())
    except InvalidRequirement:
        return None


def is_pinned_below(requirement: Requirement, name: str, before: str) -> bool:
    """Return whether the requirement pins the package `name` below the version `before`.

    `==`, `<=` and `~=` count as pins: the author has not tested a newer release.
    """
    if _ALIASES.get(normalized := canonicalize_name(requirement.name), normalized) != name:
        return False
    try:
        pins = [Version(s.version) for s in requirement.specifier if s.operator in ("==", "<=", "~=")]
    except InvalidVersion:
        return False
    return bool(pins) and min(pins) < Version(before)


def _max_python(requirement: Requirement) -> int | None:
    normalized = canonicalize_name(requirement.name)
    name = _ALIASES.get(normalized, normalized)
    return next(
        (minor for minor, first in _FIRST_WHEELS.get(name, {}).items() if is_pinned_below(requirement, name, first)),
        None,
    )
