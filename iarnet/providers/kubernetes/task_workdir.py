"""The working directory of a task whose written files are outputs (decision 0336). Pure.

Kubernetes cannot read the file system of a container that has exited. The directory is therefore an `emptyDir` with a
copy of the image's files, and what differs from that copy afterward is added to the output directory.
"""

import posixpath
import re
from collections.abc import Collection
from typing import NamedTuple

from iarnet.errors import ProviderRefused
from iarnet.models.instance import InstanceSpec
from iarnet.models.written_files import is_within
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.volume_seeding import VOLUME_DIRECTORY
from iarnet.providers.written_paths import is_ignored_below, list_ancestors

VOLUME_PATH = "/.iarnet/outputs"
"""Where IARNet's containers mount the one volume that has both directories, so that no file has to be copied."""
OUTPUT_DIRECTORY = "outputs"

_PACKAGES = "-name node_modules -o -name site-packages -o -name .venv"
# No name contains two slashes, so they end an entry whatever its name is.
_STAT = "-exec stat -c '%Z %f %n//' {} +"
_LIST = f"find {VOLUME_DIRECTORY} {OUTPUT_DIRECTORY} \\( {_PACKAGES} \\) -prune {_STAT} -o {_STAT}"
_ENTRY = re.compile(rb"(\d+) ([0-9a-f]+) ([a-z]+)(/.*)?", re.DOTALL)
_DIRECTORY_TYPE = 4

# Change times have whole seconds, so the task must not start within the second of the copy.
INDEX_COMMAND = ("sh", "-c", f"cd {VOLUME_PATH} && mkdir -p -m 777 {OUTPUT_DIRECTORY} && {_LIST} > index && sleep 1")
"""Records the state of the working directory before the task starts."""
READ_INDEX_COMMAND = ("cat", f"{VOLUME_PATH}/index")
LIST_COMMAND = ("sh", "-c", f"cd {VOLUME_PATH} && {_LIST}")

# Only its owner may link to a file, and only root may move one out of a read-only directory.
_ADD_SCRIPT = f"""
cd {VOLUME_PATH} || exit 1
for path; do
  parent={OUTPUT_DIRECTORY}${{path%/*}}
  [ -d "$parent" ] || mkdir -p "$parent" || exit 1
  case $path in */) continue;; esac
  set -- "{VOLUME_DIRECTORY}$path" "{OUTPUT_DIRECTORY}$path"
  [ -e "$2" ] || [ -L "$2" ] || ln "$@" 2> /dev/null || mv "$@" || exit 1
done
"""
ADD_COMMAND = ("xargs", "-0", "sh", "-c", _ADD_SCRIPT, "sh")
"""Adds the result of `select_written_paths`, separated by NUL, to the output directory. Idempotent."""


class _Entry(NamedTuple):
    changed_at: int
    is_directory: bool


def find_kept_directory(spec: InstanceSpec, image_directory: str, mounts: Collection[str]) -> str:
    """Return the working directory whose written files are outputs, or "" if there is none or it is in a mount.

    Raises:
        ProviderRefused: It is the root, on which no volume can be mounted.
    """
    path = posixpath.normpath("/" + (spec.working_dir or image_directory).lstrip("/"))
    if not spec.workdir_outputs or any(is_within(path, each) for each in mounts):
        return ""
    if path == "/":
        message = "The task's working directory is /, so the files that it writes there would be lost on Kubernetes."
        hint = "Set WORKDIR in the Dockerfile, pass `--workdir /iarnet/outputs`, or use a Docker provider."
        raise ProviderRefused(message, where="working_dir", hint=hint)
    return path


def get_kept_directory(pod: Object) -> str:
    """Return the result of `find_kept_directory` with which a pod was created."""
    mounts = pod["spec"]["containers"][0].get("volumeMounts", ())
    found = (each for each in mounts if (each["name"], each.get("subPath")) == (OUTPUT_DIRECTORY, VOLUME_DIRECTORY))
    return next((each["mountPath"] for each in found), "")


def select_written_paths(pod: Object, index: bytes, listing: bytes) -> list[str]:
    """Return the paths that a task has created or changed in its working directory, unless its outputs have them.

    Args:
        pod: The task's pod.
        index: The output of `READ_INDEX_COMMAND`.
        listing: The output of `LIST_COMMAND`.

    Returns:
        Sorted paths that begin with a slash, which stands for that directory. Those of directories also end with one.
    """
    root, before = get_kept_directory(pod), _parse_listing(index, VOLUME_DIRECTORY)
    after, outputs = _parse_listing(listing, VOLUME_DIRECTORY), _parse_listing(listing, OUTPUT_DIRECTORY)
    mounts = [each["mountPath"] for each in pod["spec"]["containers"][0]["volumeMounts"]]
    nested = [each for each in mounts if not is_within(root, each)]
    parents = {posixpath.dirname(path) for path in after}

    def is_written(path: str, entry: _Entry) -> bool:
        if is_ignored_below(root + path, root) or any(is_within(root + path, each) for each in nested):
            return False
        return not (path in before or path in parents) if entry.is_directory else entry != before.get(path)

    def is_free(path: str) -> bool:
        return path not in outputs and all(outputs[up].is_directory for up in list_ancestors(path) if up in outputs)

    found = (
        path + "/" * each.is_directory for path, each in after.items() if is_written(path, each) and is_free(path)
    )
    return sorted(found)


def _parse_listing(listing: bytes, directory: str) -> dict[str, _Entry]:
    matches = filter(None, map(_ENTRY.fullmatch, listing.split(b"//\n")))
    return {
        each[4].decode(errors="surrogateescape"): _Entry(int(each[1]), int(each[2], 16) >> 12 == _DIRECTORY_TYPE)
        for each in matches
        if each[4] and each[3].decode() == directory
    }
