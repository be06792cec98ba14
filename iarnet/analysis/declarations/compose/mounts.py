"""Translation of a Compose service's volumes, bind mounts, tmpfs mounts, configs and secrets."""

import hashlib
import posixpath
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Literal

from pydantic import ValidationError

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.declarations.compose.container_options import parse_tmpfs
from iarnet.analysis.declarations.quantities import parse_memory_bytes
from iarnet.analysis.declarations.yaml_tree import YamlNode
from iarnet.analysis.env_examples import ENV_EXAMPLE_SUFFIXES
from iarnet.models.component import EnvVar, Volume
from iarnet.models.container import MAX_FILE_BYTES, ContainerFile

_GIT_PLACEHOLDERS = frozenset({".gitkeep", ".gitignore", ".keep", ".gitattributes"})
"""Files that only exist to make Git track an otherwise empty directory."""
_SYSTEM_PATH = re.compile(
    r"/(proc|sys|dev|run|var/run|lib|lib64|boot|root|bin|sbin|usr/(src|lib|s?bin)|etc/(ssl|pki|docker)|var/lib/docker)(/.*)?"
    r"|/|/(etc|var|home|usr|var/lib|var/log)/?"
)
_KERNEL_PATHS = frozenset({"/", "/proc", "/sys"})
_PACKAGE_DIRECTORY = "node_modules"
_BUILD_DIRECTORIES = frozenset(
    {".next", ".nuxt", ".svelte-kit", ".venv", "bower_components", "build", "dist", "venv"}
)
"""Directories that the image provides.

An anonymous volume there only shields them from a development bind mount, and would hide the contents of the next
image.
"""
_FILE_NAME = re.compile(r"[^/]*\.[A-Za-z][A-Za-z0-9]{1,9}|hosts|passwd|group|timezone|localtime|hostname|machine-id")
_ENGINE_PATH = re.compile(r"/|/etc/(hosts|hostname|resolv\.conf)|/(dev|proc|sys)(/.*)?")
"""Paths whose content comes from the engine, so that the image has nothing to seed a volume with."""
_DATA_PATH = re.compile(
    r"^/var/lib/|(^|[/._-])(\w{0,40}data|db|databases?|sqlite3?|state|storage)(/?$|[_-][^/.]{0,80}$)"
    r"|\.(rdb|aof|duckdb)$"
)
"""Paths that suggest a database, which two instances must not open at the same time."""


@dataclass(frozen=True)
class ComposeMount:
    """One entry of a service's `volumes`. `kind` is `volume`, `bind`, `tmpfs` or another Compose mount type."""

    node: YamlNode
    kind: str
    source: str
    target: str
    read_only: bool = False
    options: str = ""


@dataclass(frozen=True)
class VolumeMount:
    """A mount that becomes a volume. `source` is the name under which services share it, or empty if anonymous."""

    node: YamlNode
    volume: Volume
    source: str


@dataclass
class ServiceMounts:
    """The translated `volumes` of one service.

    Attributes:
        volumes: Volumes by container path.
        bind_mounts: Pairs of a repository path to copy into the image and its destination.
        seeded: The volumes for the writable ones among those, by container path.
        tmpfs: Mount options by container path.
        kernel_paths: Maps mount points of the host's `/`, `/proc` and `/sys` to the container's own paths.
        notes: Warnings as (code, message, node).
    """

    volumes: dict[str, VolumeMount] = field(default_factory=dict)
    bind_mounts: list[tuple[str, str]] = field(default_factory=list)
    seeded: dict[str, VolumeMount] = field(default_factory=dict)
    tmpfs: dict[str, str] = field(default_factory=dict)
    kernel_paths: dict[str, str] = field(default_factory=dict)
    notes: list[tuple[str, str, YamlNode]] = field(default_factory=list)

    def add_volume(self, name: str, mount: ComposeMount) -> None:
        """Add a volume called `name` at the mount's target."""
        path = posixpath.normpath(mount.target)
        volume = Volume(name=self._choose_name(name), path=path, read_only=mount.read_only)
        self.volumes[path] = VolumeMount(mount.node, volume, name if mount.source else "")

    def add_seeded_volume(self, source: str, seed: Literal["directory", "file"], mount: ComposeMount) -> None:
        """Add the volume for a writable mount of the repository path `source`."""
        path = posixpath.normpath(mount.target)
        name = f"folder-{source}" if seed == "directory" else f"./{source}"
        is_data = any(_DATA_PATH.search(each.lower()) for each in (source, path))
        volume = Volume(name=self._choose_name(name), path=path, seed=seed, concurrent=not is_data)
        self.seeded[path] = VolumeMount(mount.node, volume, name)

    def _choose_name(self, source: str) -> str:
        """Return a volume name. Normalization can give different sources the same one, and then a hash is added."""
        name = to_component_name(source)
        others = (*self.volumes.values(), *self.seeded.values())
        if any(other.volume.name == name and other.source != source for other in others):
            return to_component_name(f"{name[:31]}-{hashlib.sha256(source.encode()).hexdigest()[:8]}")
        return name

    def rewrite_kernel_paths(self, text: str) -> str:
        """Replace mount points of the host's `/`, `/proc` and `/sys` in `text` with the container's own.

        A monitoring agent finds almost everything it needs there.
        """
        for target in sorted(self.kernel_paths, key=len, reverse=True):
            container_path = self.kernel_paths[target]
            text = re.sub(rf"(?<![\w./|-]){re.escape(target)}(?=/)", container_path.rstrip("/"), text)
            text = re.sub(rf"(?<![\w./|-]){re.escape(target)}(?![\w./|-])", container_path, text)
        return text

    def warn(self, code: str, message: str, mount: ComposeMount) -> None:
        """Record a warning about a mount."""
        self.notes.append((code, message, mount.node))


def translate_compose_mounts(files: RepoFiles, node: YamlNode) -> ServiceMounts:
    """Translate each entry of `volumes` into a volume, a tmpfs, a copy into the image or a warning."""
    mounts = ServiceMounts()
    for mount in _parse_mounts(node):
        if not mount.target.startswith("/"):
            raise mount.node.error(
                f"The mount target {mount.target[:60]!r} must be an absolute path.",
                "Use the form source:/path/in/container.",
            )
        if mount.kind == "tmpfs":
            mounts.tmpfs |= dict([parse_tmpfs(f"{mount.target}:{mount.options}")])
        elif mount.kind == "volume" and _is_provided_by_image(mount):
            mounts.warn(
                "no-effect", f"The volume at {mount.target} is ignored: the image provides that directory.", mount
            )
        elif mount.kind == "volume":
            mounts.add_volume(mount.source or mount.target, mount)
        elif mount.kind == "bind":
            _translate_bind_mount(files, mount, mounts)
    return mounts


def _is_provided_by_image(mount: ComposeMount) -> bool:
    """Return whether the image provides the target.

    Named volumes may be shared, so they stay, except for packages.
    """
    directory = posixpath.basename(posixpath.normpath(mount.target))
    return directory == _PACKAGE_DIRECTORY or (not mount.source and directory in _BUILD_DIRECTORIES)


def parse_file_mounts(
    files: RepoFiles, node: YamlNode, section: str, defined: Mapping[str, YamlNode], variables: Mapping[str, str]
) -> Iterator[ContainerFile]:
    """Yield the files of a service's `configs` or `secrets`, as selected by `section`.

    A file's value is None if the repository does not contain its content.
    """
    for item in node.items(section):
        spec = item.mapping(section) if isinstance(item.value, dict) else {"source": item}
        source = spec["source"].text(f"{section}.source") if "source" in spec else ""
        if source not in defined:
            raise item.error(
                f"{source!r} is not defined in {section}.", f"Define it in the top-level `{section}:` section."
            )
        directory = "/run/secrets" if section == "secrets" else "/"
        target = spec["target"].text("target") if "target" in spec else source
        try:
            yield ContainerFile(
                name=re.sub(r"[^A-Za-z0-9_.-]", "-", source).lstrip("._-")[:128] or section,
                path=posixpath.normpath(posixpath.join(directory, target)),
                value=_content(files, defined[source], variables),
                mode=_mode(spec["mode"]) if "mode" in spec else 0o444,
                uid=spec["uid"].integer("uid") if "uid" in spec else 0,
                gid=spec["gid"].integer("gid") if "gid" in spec else 0,
            )
        except ValidationError as error:
            raise item.error(f"{section}.{source[:60]}: {error.errors()[0]['msg']}.") from error


def parse_build_secrets(
    files: RepoFiles, node: YamlNode, defined: Mapping[str, YamlNode], variables: Mapping[str, str]
) -> Iterator[EnvVar]:
    """Yield the secrets of `build.secrets`. Each is named by its `target`, which is its ID in the Dockerfile."""
    for file in parse_file_mounts(files, node, "secrets", defined, variables):
        try:
            yield EnvVar(name=posixpath.basename(file.path), value=file.value)
        except ValidationError as error:
            hint = "Use a `target` that starts with a letter and has only letters, digits and `_.-`."
            raise node.error(f"{posixpath.basename(file.path)[:60]!r} is not a valid secret ID.", hint) from error


def _content(files: RepoFiles, node: YamlNode, variables: Mapping[str, str]) -> str | None:
    spec = node.mapping("A config or secret definition")
    if "content" in spec:
        return spec["content"].text("content")
    if "environment" in spec:
        return variables.get(spec["environment"].text("environment"))
    path = to_repository_path(spec["file"].text("file")) if "file" in spec else None
    text = files.text(path) if path else None
    if text is not None and len(text.encode()) > MAX_FILE_BYTES:
        raise spec["file"].error(
            f"{path} is larger than {MAX_FILE_BYTES // 1024} KiB.", "Mount it under `volumes` instead."
        )
    return text


def _mode(node: YamlNode) -> int:
    """Parse a file mode such as `0440` or `"440"`. It is always read as octal, which is what authors intend."""
    text = node.text("mode").lower().replace("0o", "0")
    if not re.fullmatch(r"[0-7]{3,5}", text):
        raise node.error(f"{node.raw[:20]!r} is not a valid file mode.", 'Use an octal value such as "0440".')
    return int(text, 8)


def _translate_bind_mount(files: RepoFiles, mount: ComposeMount, mounts: ServiceMounts) -> None:
    path = to_repository_path(mount.source)
    if path is None:
        _translate_host_mount(mount, mounts)
    elif existing := path if _has_content(files, path) else _find_sample(files, path):
        mounts.bind_mounts.append((existing, posixpath.normpath(mount.target)))
        if not mount.read_only and not _ENGINE_PATH.fullmatch(posixpath.normpath(mount.target)):
            mounts.add_seeded_volume(path, "file" if files.exists(existing) else "directory", mount)
    elif mount.read_only or (
        _FILE_NAME.fullmatch(posixpath.basename(path)) and not _HIDDEN_DATA_DIRECTORY.search(path)
    ):
        message = f"{mount.source} is not in the repository, so nothing is mounted at {mount.target}."
        mounts.warn("not-in-repository", message, mount)
    else:
        mounts.add_volume(f"folder-{path}", mount)
        mounts.warn(
            "mount-became-volume",
            f"{mount.source} is not in the repository; a volume is mounted at {mount.target} instead.",
            mount,
        )


_HIDDEN_DATA_DIRECTORY = re.compile(r"(?:^|/)\.\w*(?:data|db|storage|uploads|volumes?)$")
"""Hidden data directories, whose names would otherwise be mistaken for file extensions."""


def _find_sample(files: RepoFiles, path: str) -> str | None:
    """Find the sample that users copy to `path` before the first start: `shop.example.toml`, `shop.toml.sample`."""
    directory, name = posixpath.split(path)
    stem, _, extension = name.rpartition(".")
    forms = (f"{name}.{{}}", f"{stem}.{{}}.{extension}", f"{stem}-{{}}.{extension}", f"{stem}_{{}}.{extension}")
    paths = (posixpath.join(directory, form.format(kind)) for kind in ENV_EXAMPLE_SUFFIXES for form in forms)
    return next((found for found in paths if files.exists(found)), None)


def _translate_host_mount(mount: ComposeMount, mounts: ServiceMounts) -> None:
    source = posixpath.normpath(mount.source)
    if _SYSTEM_PATH.fullmatch(source) or mount.read_only or _FILE_NAME.fullmatch(posixpath.basename(source)):
        message = f"Host path {mount.source} is not mounted at {mount.target}: repositories cannot access host files."
        mounts.warn("blocked", message, mount)
        if source in _KERNEL_PATHS:
            mounts.kernel_paths[posixpath.normpath(mount.target)] = source
    else:
        mounts.add_volume(f"folder-{source}", mount)
        message = f"Host path {mount.source} is not mounted at {mount.target}; a volume is mounted instead."
        mounts.warn("host-folder", message, mount)


def to_repository_path(source: str) -> str | None:
    """Normalize a path relative to the repository, or return None if it points outside."""
    path = posixpath.normpath(source)
    return None if source.startswith(("/", "~")) or path.startswith("..") or "\0" in path else path


def _has_content(files: RepoFiles, path: str) -> bool:
    if files.exists(path):
        return True
    return any(posixpath.basename(found) not in _GIT_PLACEHOLDERS for found in files.paths(path))


def _parse_mounts(node: YamlNode) -> Iterator[ComposeMount]:
    for item in node.items("volumes"):
        yield _long_form(item) if isinstance(item.value, dict) else _short_form(item)


_DRIVE = re.compile(r"^([A-Za-z]):(?=/[^:]*:/)")


def _short_form(item: YamlNode) -> ComposeMount:
    r"""Parse the short syntax, including Windows paths: `.\data` is in the repository, `D:\data` on the host."""
    parts = _DRIVE.sub(r"/\1", item.text("volumes").replace("\\", "/")).split(":")
    if len(parts) == 1:
        return ComposeMount(item, "volume", "", parts[0])
    read_only = len(parts) > 2 and "ro" in parts[2].split(",")
    return ComposeMount(item, _kind(parts[0]), parts[0], parts[1], read_only)


def _long_form(item: YamlNode) -> ComposeMount:
    nodes = item.mapping("volumes")
    spec = {key: node.raw for key, node in nodes.items()}
    source = spec.get("source", spec.get("src", ""))
    target = spec.get("target", spec.get("dst", spec.get("destination", "")))
    kind = spec.get("type") or _kind(source)
    if kind == "bind" and not source.startswith((".", "/", "~")):
        source = f"./{source}"
    memory = nodes["tmpfs"].mapping("tmpfs") if "tmpfs" in nodes else {}
    options = [f"size={parse_memory_bytes(memory['size'].raw, item.where)}"] if "size" in memory else []
    options += [f"mode={_mode(memory['mode']):o}"] if "mode" in memory else []
    return ComposeMount(item, kind, source, target, spec.get("read_only", "").lower() == "true", ",".join(options))


def _kind(source: str) -> str:
    return "bind" if source.startswith((".", "/", "~")) else "volume"
