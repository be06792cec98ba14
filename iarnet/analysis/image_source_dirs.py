"""Matching of image names to the repository directories that they are built from."""

import re
from collections.abc import Iterator
from posixpath import basename, dirname, normpath

from iarnet.analysis import backing_services
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.directory_roles import find_manifests, is_auxiliary_dir
from iarnet.analysis.ecosystems.manifests import get_nested_string, join_path, read_json

_MAX_DEPTH = 4
_PROJECT_NAME_PATTERNS = {
    "go.mod": re.compile(
        r"^module\s{1,9}(?:[\w.~/-]{0,200}/)?((?!v\d{1,3}\s{0,9}$)[\w.-]{1,80}?)(?:/v\d{1,3})?\s{0,9}$", re.MULTILINE
    ),
    "Cargo.toml": re.compile(r"^name\s{0,9}=\s{0,9}\"([\w.-]{1,80})\"", re.MULTILINE),
    "setup.py": re.compile(r"\bname\s{0,9}=\s{0,9}[\"']([\w.-]{1,80})[\"']"),
    "pyproject.toml": re.compile(r"^name\s{0,9}=\s{0,9}[\"']([\w.-]{1,80})[\"']", re.MULTILINE),
}
_JSON_MANIFESTS = ("package.json", "composer.json", "app.json")


def find_image_source_dir(files: RepoFiles, image: str, component: str = "") -> str | None:
    """Return the directory that an image is built from, judging by their names.

    The result is a directory with a matching name, or the base directory if the project has the image's name. For
    a component `users`, the image `me/shop-users` matches the directory `users`. The result is None for a backing
    service's image and for an image that matches nothing.
    """
    if backing_services.find_service_by_image(image) is not None:
        return None
    name = backing_services.split_image_reference(image)[0]
    known = files.memoize("directories by image name", lambda: _directories_by_image_name(files))
    short_name = to_component_name(basename(name))
    if short_name in _GENERIC_IMAGE_NAMES and short_name not in known:  # The project shop publishes `shop/server`.
        short_name = to_component_name(basename(dirname(name)))
    directory = known.get(short_name) or (
        _match_by_suffix(known, short_name, component) if f"-{short_name}".endswith(f"-{component}") else None
    )
    directory = directory or _documented_build_context(files, name)
    return directory or (files.base if _is_pushed_by_ci(files, name) else None)


_GENERIC_IMAGE_NAMES = ("app", "server", "web")


def _match_by_suffix(known: dict[str, str], short_name: str, component: str) -> str | None:
    """Match by suffix: `shop-users` is built from `users` or `users-service`."""
    endings = sorted((label for label in known if short_name.endswith(f"-{label}")), key=len, reverse=True)
    labels = (component, *(f"{component}-{word}" for word in ("service", "svc", "server", "api")), *endings)
    return next((known[label] for label in labels if label in known), None)


def _documented_build_context(files: RepoFiles, name: str) -> str | None:
    """Return the context of a `docker build -t NAME` command in the documentation or scripts."""
    command = (
        rf"docker\s{{1,9}}build\s[^\n]{{0,200}}(?:-t|--tag)[ =]{re.escape(name)}(?::[\w.-]{{1,80}})?"
        r"\s{1,9}([\w./-]{1,200})"
    )
    found = next((match.groups[0] for match in files.grep(command, ".", _DOC_AND_SCRIPT_SUFFIXES)), None)
    directories = (normpath(join_path(top, found)) for top in (files.base, ".")) if found else ()
    return next(filter(files.paths, directories), None)


_DOC_AND_SCRIPT_SUFFIXES = (".md", ".sh", "Makefile", ".txt")


def _is_pushed_by_ci(files: RepoFiles, name: str) -> bool:
    """Return whether the CI workflows push this image and no other image of the same owner.

    Images that the workflows only run are ignored.
    """
    owner, _, short_name = "/".join(name.split("/")[-2:]).partition("/")
    pushed = rf"(?<![\w.-]){re.escape(owner)}/([\w.-]{{1,80}})(?![\w./@-])"
    named = [found for found in files.grep(pushed, ".github/workflows") if not _IMAGE_USE.search(found.text)]
    return bool(short_name) and {found.groups[0] for found in named} == {short_name}


_IMAGE_USE = re.compile(r"\b(?:image|container|uses):|docker\s{1,9}(?:run|pull)\b")
"""Workflow lines that only run an image, such as a test database."""


def _directories_by_image_name(files: RepoFiles) -> dict[str, str]:
    """Map candidate image names to directories. A name that several subdirectories share is dropped."""
    base = files.base
    directories = {dirname(path) for path in find_manifests(files, base, _MAX_DEPTH)} - {""}
    subdirectories = {directory for directory in directories if not is_auxiliary_dir(files.strip_base(directory))}
    named = [(to_component_name(basename(directory)), directory) for directory in sorted(subdirectories)]
    named += [(to_component_name(found), base) for found in _project_names(files, base)]
    labels = [label for label, _ in named]
    return {label: directory for label, directory in named if labels.count(label) == 1 or directory == base}


def _project_names(files: RepoFiles, base: str) -> Iterator[str]:
    """Yield the names in the project's manifests, and the repository's name on GitHub or GitLab."""
    patterns = [(join_path(base, name), pattern) for name, pattern in _PROJECT_NAME_PATTERNS.items()]
    modules = files.find_by_name(("go.mod", "Cargo.toml"), base, 3)
    patterns += [(path, _REPOSITORY_URL) for path in modules if not is_auxiliary_dir(dirname(files.strip_base(path)))]
    matches = (pattern.search((files.text(path) or "")[:20_000]) for path, pattern in patterns)
    yield from (found[1] for found in matches if found)
    json_names = (get_nested_string(read_json(files, join_path(base, name)), "name") for name in _JSON_MANIFESTS)
    yield from (basename(name) for name in json_names if name)


_REPOSITORY_URL = re.compile(
    r"^(?:module\s{1,9}|repository\s{0,9}=\s{0,9}\"https://)git(?:hub|lab)\.com/[\w.-]{1,80}/([\w.-]{1,80}?)(?:\.git)?(?=[/\"\s])",
    re.MULTILINE,
)
