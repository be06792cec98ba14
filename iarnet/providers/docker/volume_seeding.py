"""Delivery of an image's files to the volumes that replace writable bind mounts (decision 0084). Blocking.

The files are reached through a helper container of the instance's image, in which the volume is mounted elsewhere.
"""

import hashlib
import json
import posixpath
import tarfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from typing import Any, NamedTuple

import docker

from iarnet.errors import ProviderError
from iarnet.models.component import Volume
from iarnet.models.instance import InstanceSpec
from iarnet.models.volume import build_volume_key
from iarnet.providers.docker.container_archive import (
    ArchiveEntry,
    ContainerArchive,
    compute_version,
    copy_entry,
    create_file_entry,
)
from iarnet.providers.docker.container_spec import APP_LABEL, INTERNAL_DIRECTORY, OWNER_LABEL
from iarnet.providers.docker.container_user import FileOwner, read_home, resolve_user
from iarnet.providers.docker.file_merge import (
    ABSENT,
    DIRECTORY,
    FileMerge,
    SeedManifest,
    SeedSource,
    find_changed_paths,
    list_parents,
    merge_files,
    select_subtrees,
)
from iarnet.providers.docker.names import manifest_volume_name, seeding_container_name
from iarnet.providers.written_paths import is_source

_VOLUME = f"{INTERNAL_DIRECTORY}/volume"
_STATE = f"{INTERNAL_DIRECTORY}/state"
_MANIFEST = "manifest.json"
_REPLACED = ".iarnet-conflicts-code"
_MAX_DOWNLOADS = 16
_PATHS_PER_COMMAND = 2000
_COMMAND_TIMEOUT_S = 120
_KILLED_STATUS = 128 + 9
_LISTED_PATHS = 5
_EMPTY_FILE_VERSION = f"{hashlib.sha256().hexdigest()}:666"


class SeedResult(NamedTuple):
    """Notes for the user and, for a single file, its name in the volume. An empty name means: mount nothing."""

    notes: tuple[str, ...] = ()
    file: str = ""


def seed_volume(client: docker.APIClient, spec: InstanceSpec, volume: Volume, name: str, user: str) -> SeedResult:
    """Deliver the files at the mount's path in the instance's image to the engine's volume `name`.

    `user` is the instance's `USER[:GROUP]`. It gets the files that would belong to root, and a volume without a seed
    if that is empty and the image lacks its path. Idempotent. The caller must not seed one volume twice at the same
    time.
    """
    return _VolumeSeeder(client, spec, volume, name, user).seed()


def find_user_home(client: docker.APIClient, spec: InstanceSpec, name: str, user: str) -> str:
    """Return the home directory of `user` in the instance's image, or "". `name` is the volume to mount there."""
    return _VolumeSeeder(client, spec, spec.volumes[0], name, user).find_home()


def remove_volume(client: docker.APIClient, name: str) -> None:
    """Remove a volume if it exists, with its manifest and any helper container that a crash left behind."""
    for role in ("files", "command"):
        _remove_container(client, seeding_container_name(name, role))
    with suppress(docker.errors.NotFound):
        client.remove_volume(name)
    remove_manifest(client, name)


def remove_manifest(client: docker.APIClient, volume: str) -> None:
    """Remove the manifest of a volume that no longer exists, so that its successor gets all files."""
    with suppress(docker.errors.NotFound):
        client.remove_volume(manifest_volume_name(volume))


class _VolumeSeeder:
    def __init__(self, client: docker.APIClient, spec: InstanceSpec, volume: Volume, name: str, user: str) -> None:
        self._client = client
        self._spec = spec
        self._volume = volume
        self._name = name
        self._user = user
        self._labels = {OWNER_LABEL: spec.owner, APP_LABEL: spec.app}

    def seed(self) -> SeedResult:
        """Deliver the directory or file."""
        if self._volume.seed == "directory":
            # In a volume of its own, so that the program neither sees nor serves the manifest.
            self._client.create_volume(manifest_volume_name(self._name), labels=self._labels)
        with self._create_helper(["true"], "files", self._list_archive_mounts()) as id:
            files = ContainerArchive(self._client, id)
            if self._volume.seed:
                return self._seed_directory(files) if self._volume.seed == "directory" else self._seed_file(files)
            # Where the image has the path, the engine copies its owner.
            if files.resolve(self._volume.path) is None and files.is_empty(_VOLUME):
                self._claim(files)
            return SeedResult()

    def find_home(self) -> str:
        """Read the user's home directory from the image."""
        with self._create_helper(["true"], "files", []) as id:
            return read_home(ContainerArchive(self._client, id), self._user)

    def _claim(self, files: ContainerArchive, delivered: Sequence[str] = ()) -> FileOwner:
        """Give a volume that belongs to root, and the paths `delivered` to it, to the user. Return its owner.

        Under Docker Compose, mounted files belong to whoever cloned the repository, and not to root. A volume that
        has another owner keeps it, because the program or a component that shares the volume depends on that.
        """
        root = files.stat(_VOLUME)
        if root.uid:
            return FileOwner(root.uid, root.gid)
        owner = resolve_user(files, self._user)
        if owner.uid:
            # The archive API could change the owner of a file only by replacing it.
            self._run(["chown", "-h", f"{owner.uid}:{owner.gid}"], list(delivered))
            entry = tarfile.TarInfo(posixpath.basename(_VOLUME))
            entry.type, entry.mode, entry.mtime = tarfile.DIRTYPE, root.mode, root.mtime
            files.upload(INTERNAL_DIRECTORY, [_assign_owner((entry, None), owner)])
        return owner

    def _seed_file(self, files: ContainerArchive) -> SeedResult:
        """Choose among the volume's files, each of which is named after the version that it started as.

        None is ever replaced, because a running instance would keep writing to the unlinked file.
        """
        with files.download(files.resolve(self._volume.path)) as image, files.download(_VOLUME) as stored:
            member = image.next()
            # The engine follows a link on the host when it mounts it, so only regular files are accepted.
            member = member if member and member.isreg() else None
            version = compute_version(image, member) if member else _EMPTY_FILE_VERSION
            name = version.replace(":", ".")
            existing = {posixpath.basename(each.name): each for each in stored if each.isreg()}
            owner = self._claim(files, list(existing))
            changed = [
                n for n, each in existing.items() if not compute_version(stored, each).startswith(n.partition(".")[0])
            ]
            if changed:
                newest = max(changed, key=lambda n: (existing[n].mtime, n))
                is_conflict = len(changed) > 1 or not version.startswith(newest.partition(".")[0])
                return SeedResult((self._describe_conflicts([""]),) if is_conflict else (), newest)
            if member is None and self._volume.concurrent:
                return SeedResult()
            if name not in existing:
                entry = copy_entry(image, member, name) if member else create_file_entry(name, b"", 0o666)
                files.upload(_VOLUME, [_assign_owner(entry, owner)])
            return SeedResult(file=name)

    def _seed_directory(self, files: ContainerArchive) -> SeedResult:
        manifest = _read_manifest(files)
        component = self._spec.image_volumes.owner or self._spec.component
        before = manifest.sources.get(component, SeedSource())
        origin = f"{self._client.inspect_image(self._spec.image)['Id']}:{self._volume.path}"  # type: ignore[no-untyped-call]
        if before.image == origin:
            self._claim(files, list(manifest.versions))
            return SeedResult()
        with files.download(files.resolve(self._volume.path)) as image:
            members = {each.name.partition("/")[2]: each for each in image}
            if (root := members.pop("", None)) and root.isdir() and not manifest.sources and files.is_empty(_VOLUME):
                files.upload(INTERNAL_DIRECTORY, [copy_entry(image, root, posixpath.basename(_VOLUME))])
            owner = self._claim(files, list(manifest.versions))
            wanted = self._exclude_other_mounts([path for path, each in members.items() if not each.isdev()])
            incoming = {path: compute_version(image, members[path]) for path in wanted}
            changed = find_changed_paths(manifest, self._exclude_other_mounts(before.paths), incoming)
            current = _read_versions(files, changed)
            merge = merge_files(manifest, changed, incoming, current)
            if replaced := self._set_aside_code(files, merge.conflicts, current):
                delivered = manifest.versions | {path: (current[path],) for path in replaced}
                manifest = manifest.model_copy(update={"versions": delivered})
                merge = merge_files(manifest, changed, incoming, current)
            if merge.writes or merge.deletions:
                # After a crash, either version of a path counts as delivered and not as the program's.
                either = {p: (*manifest.versions.get(p, (ABSENT,)), incoming[p]) for p in merge.writes}
                intent = SeedSource(paths=tuple({*before.paths, *incoming}))
                _write_manifest(files, manifest.versions | either, manifest.sources | {component: intent})
                entries = (copy_entry(image, members[path], path) for path in merge.writes)
                files.upload(_VOLUME, (_assign_owner(entry, owner) for entry in entries))
        undeleted = self._delete(merge, current)
        unsettled = {*(incoming.keys() & merge.conflicts), *undeleted}
        settled = set(changed) - unsettled
        versions = {path: each for path, each in manifest.versions.items() if path not in settled}
        versions |= {path: (incoming[path],) for path in settled & incoming.keys()}
        source = SeedSource(image="" if unsettled else origin, paths=tuple(sorted({*incoming, *unsettled})))
        _write_manifest(files, versions, manifest.sources | {component: source})
        notes = [self._describe_conflicts(merge.conflicts)] if merge.conflicts else []
        if replaced:
            notes.append(
                f"{self._spec.component}: the repository's code replaces the program's changes to "
                f"{self._format_paths(replaced)}. A copy is in {posixpath.join(self._volume.path, _REPLACED)}."
            )
        if undeleted:
            notes.append(
                f"{self._spec.component}: {self._format_paths(undeleted)} was deleted from the repository but "
                "remains, because `rm` failed in the image. Add `rm` to the image, or make the mount read-only."
            )
        return SeedResult(tuple(notes))

    def _set_aside_code(
        self, files: ContainerArchive, conflicts: Sequence[str], current: dict[str, str]
    ) -> list[str]:
        """Copy the conflicting source files of a data volume, and return them, so that the commit can replace them.

        Otherwise a file that an entrypoint edits would stay at an old commit, only because a database is next to it.
        """
        paths = [
            path
            for path in (() if self._volume.concurrent else conflicts)
            if is_source(posixpath.join(self._volume.path, path))
            and not current.get(path, DIRECTORY).startswith(DIRECTORY)
        ]
        directory = tarfile.TarInfo(_REPLACED)
        directory.type, directory.mode = tarfile.DIRTYPE, 0o700
        for path in paths:
            with files.download(f"{_VOLUME}/{path}") as stored:
                name = f"{_REPLACED}/{current[path][:12]}/{path}"
                files.upload(_VOLUME, [(directory, None), *(copy_entry(stored, each, name) for each in stored)])
        return paths

    def _exclude_other_mounts(self, paths: Sequence[str]) -> list[str]:
        """Drop the paths that other mounts cover. Deleting a mount point would detach it from running instances."""
        targets = (*(volume.path for volume in self._spec.volumes), *self._spec.container.tmpfs)
        covered = {posixpath.relpath(target, self._volume.path) for target in targets}
        return [path for path in paths if covered.isdisjoint((path, *list_parents(path)))]

    def _delete(self, merge: FileMerge, current: dict[str, str]) -> list[str]:
        """Delete with the image's own commands, because the archive API cannot. Return the files that remain."""
        replaced = {path for path in merge.writes if current.get(path, "").startswith(DIRECTORY)}
        paths = [path for path in merge.deletions if replaced.isdisjoint(list_parents(path))]
        directories = {path for path in paths if current[path].startswith(DIRECTORY)}
        remaining = self._run(["rm", "-f"], [path for path in paths if path not in directories])
        self._run(["rmdir"], [path for path in paths if path in directories])
        return remaining

    def _run(self, command: list[str], paths: list[str]) -> list[str]:
        """Run a command on paths in the volume, and return those for which it failed."""
        failed: list[str] = []
        for start in range(0, len(paths), _PATHS_PER_COMMAND):
            batch = paths[start : start + _PATHS_PER_COMMAND]
            argv = [*command, *(f"{_VOLUME}/{path}" for path in batch)]
            with self._create_helper(argv, "command", self._list_command_mounts(batch)) as id:
                try:
                    self._client.start(id)
                    status = self._client.wait(id, timeout=_COMMAND_TIMEOUT_S)["StatusCode"]
                except docker.errors.APIError:  # the image lacks the command
                    status = 127
            if status == _KILLED_STATUS:
                raise ProviderError(
                    f"`{command[0]}` was killed while it updated the files of {self._volume.path}.",
                    where=self._spec.name,
                    component=self._spec.component,
                    hint="Raise the component's memory limit if it ran out of memory, and deploy again.",
                )
            failed += batch if status else []
        return failed

    def _list_archive_mounts(self) -> list[dict[str, Any]]:
        """Return the mounts of the helper that is never started."""
        state = [_mount_volume(manifest_volume_name(self._name), _STATE)] if self._volume.seed == "directory" else []
        return [_mount_volume(self._name, _VOLUME), *state]

    def _list_command_mounts(self, paths: Sequence[str]) -> list[dict[str, Any]]:
        """Return the mounts of a helper that runs a program of the image, which is not trusted.

        A single file is the source of an instance's bind mount. With access to its directory, the program could
        replace it with a link to any path of the host.
        """
        if self._volume.seed != "file":
            return [_mount_volume(self._name, _VOLUME)]
        directory = self._client.inspect_volume(self._name)["Mountpoint"]
        return [{"Type": "bind", "Source": f"{directory}/{path}", "Target": f"{_VOLUME}/{path}"} for path in paths]

    @contextmanager
    def _create_helper(self, command: list[str], role: str, mounts: list[dict[str, Any]]) -> Iterator[str]:
        name = seeding_container_name(self._name, role)
        body = {
            "Image": self._spec.image,
            "Entrypoint": command,
            "User": "0:0",
            "Labels": self._labels,
            "Healthcheck": {"Test": ["NONE"]},
            "HostConfig": {
                "Mounts": mounts,
                "NetworkMode": "none",
                "CapDrop": ["ALL"],
                "CapAdd": ["CHOWN", "DAC_OVERRIDE", "FOWNER"],
                "SecurityOpt": ["no-new-privileges"],
                "Memory": self._spec.memory_limit_bytes,
                "NanoCpus": 10**9,
                "PidsLimit": self._spec.container.pids,
                "LogConfig": {"Type": "none"},
            },
        }
        _remove_container(self._client, name)
        id = self._client.create_container_from_config(body, name=name)["Id"]  # type: ignore[no-untyped-call]
        try:
            yield id
        finally:
            _remove_container(self._client, id)

    def _describe_conflicts(self, paths: Sequence[str]) -> str:
        remedy = (
            "delete the file in the instance"
            if self._volume.seed == "directory"
            else f"stop the application and run `iarnet volumes rm {self._spec.app}/"
            f"{build_volume_key(self._spec.component, self._volume)} --force`, which deletes the program's version"
        )
        return (
            f"{self._spec.component}: both the program and the repository changed {self._format_paths(paths)}. The "
            f"program's version is kept. For the next instance to get the repository's, {remedy}."
        )

    def _format_paths(self, paths: Sequence[str]) -> str:
        full = [posixpath.normpath(posixpath.join(self._volume.path, path)) for path in sorted(paths)]
        more = f" and {len(full) - _LISTED_PATHS} more" if len(full) > _LISTED_PATHS else ""
        return ", ".join(full[:_LISTED_PATHS]).encode(errors="replace").decode() + more


def _mount_volume(name: str, target: str) -> dict[str, Any]:
    return {"Type": "volume", "Source": name, "Target": target, "VolumeOptions": {"NoCopy": True}}


def _assign_owner(entry: ArchiveEntry, owner: FileOwner) -> ArchiveEntry:
    """Give an entry that belongs to root to `owner`, and return it."""
    member, _ = entry
    if owner.uid and not member.uid:
        member.uid, member.gid = owner
    return entry


def _remove_container(client: docker.APIClient, name: str) -> None:
    with suppress(docker.errors.NotFound):
        client.remove_container(name, v=True, force=True)


def _read_manifest(files: ContainerArchive) -> SeedManifest:
    """Read the manifest. Without an intact one, every file that differs from the image counts as the program's."""
    try:
        return SeedManifest.model_validate(json.loads(files.read_file(f"{_STATE}/{_MANIFEST}") or b"{}"))
    except ValueError:
        return SeedManifest()


def _write_manifest(
    files: ContainerArchive, versions: dict[str, tuple[str, ...]], sources: dict[str, SeedSource]
) -> None:
    document = json.dumps(SeedManifest(versions=versions, sources=sources).model_dump())
    files.upload(_STATE, [create_file_entry(_MANIFEST, document.encode())])


def _read_versions(files: ContainerArchive, paths: Sequence[str]) -> dict[str, str]:
    """Return the volume's versions at and below `paths`, without reading the rest of a large volume.

    A file or link in place of a parent directory is returned instead, because the engine would follow the link.
    """
    versions: dict[str, str] = {}
    if paths and files.is_empty(_VOLUME):
        return versions
    is_directory = cache(lambda path: files.is_directory(f"{_VOLUME}/{path}"))
    roots = {
        next((parent for parent in reversed(list_parents(root)) if not is_directory(parent)), root)
        for root in select_subtrees(paths, _MAX_DOWNLOADS)
    }
    for root in roots:
        with files.download(f"{_VOLUME}/{root}") as archive:
            parent = posixpath.dirname(root)
            versions |= {posixpath.join(parent, each.name): compute_version(archive, each) for each in archive}
    return versions
