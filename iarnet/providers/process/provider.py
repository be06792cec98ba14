"""The provider that runs a task as an unprivileged process on the node's machine (decision 0142).

An instance's files are in `{work_dir}/{number}`, outside the node's private directory, so that the task's user can
reach them. The number is that user's ID, so creating the directory claims it.
"""

import asyncio
import os
import shutil
import subprocess
import tarfile
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from pathlib import Path
from secrets import choice
from typing import IO

import psutil

from iarnet.errors import ImageUnavailable, PrerequisiteMissing, ProviderRefused
from iarnet.models.instance import InstanceSpec
from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import MIB
from iarnet.models.task_files import INPUT_DIR_VARIABLE, OUTPUT_DIR_VARIABLE
from iarnet.providers.base import SecretReader
from iarnet.providers.file_transfer import skip_prefix
from iarnet.providers.host.cgroups import remove_cgroup
from iarnet.providers.host.directories import make_accessible, measure_directory, remove_directory
from iarnet.providers.host.provider import HOST_CAPABILITIES, HostProvider, HostRecord
from iarnet.providers.host.supervision import Launch
from iarnet.providers.process import sandbox
from iarnet.providers.process.isolation import SEARCH_PATH, TASK_UIDS, Isolation
from iarnet.providers.process.options import ProcessOptions
from iarnet.providers.process.sandbox import Mount
from iarnet.providers.process.seccomp import compile_filter

PROCESS_CAPABILITIES = HOST_CAPABILITIES.model_copy(
    update={"workloads": ("process",), "disk_limit": "measured", "task_files": True}
)

_WRITABLE = {"work": "/work", "tmp": "/tmp", "shm": "/dev/shm", "output": "/iarnet/output"}
"""The directories in `data`, and their paths in a sandbox."""
_INPUT = "/iarnet/input"
_ARGUMENTS, _FILTER = "{arguments}", "{filter}"
_UNCAPPED_NICE = 10
_CHUNK_BYTES = 1024 * 1024


class ProcessProvider(HostProvider):
    """Implements `Provider`, `DiskMeasurement` and `TaskFiles`."""

    def __init__(
        self,
        info: ProviderInfo,
        directory: Path,
        owner: str,
        secrets: SecretReader,
        options: ProcessOptions,
        isolation: Isolation,
    ) -> None:
        super().__init__(info.model_copy(update={"capabilities": PROCESS_CAPABILITIES}), directory, owner, secrets)
        self._options = options
        self._isolation = isolation

    async def check_platform(self) -> str:
        """Return the isolation in use."""
        if self._isolation.bubblewrap and not os.access(self._isolation.bubblewrap, os.X_OK):
            hint = "Install bubblewrap again."
            raise PrerequisiteMissing(f"{self._isolation.bubblewrap} no longer exists.", hint=hint)
        return str(self._isolation)

    async def create_record(self, spec: InstanceSpec) -> HostRecord:
        """Choose the instance's directory, user and cgroup."""
        if spec.image:
            hint = "Remove the image, or run the task as a container."
            raise ImageUnavailable(f"A process cannot use the image {spec.image}.", where="image", hint=hint)
        if spec.entrypoint or spec.user or spec.working_dir or not spec.command:
            message = "A process needs a command, and has no entrypoint, user or working directory."
            raise ProviderRefused(message, where=spec.name, hint="Run the task as a container.")
        if self._is_borrowed and not self._isolation.bubblewrap:
            message = "The processes of other members run only in a sandbox, and this node has none."
            raise ProviderRefused(message, where=self.info.id, hint="Ask its operator to install bubblewrap.")
        # Measuring a process misses the memory that it keeps in anonymous files, pipes and sockets.
        if self._is_borrowed and not self._isolation.cgroups:
            message = "The processes of other members run only in a cgroup, and this node cannot create one."
            hint = "Ask its operator to delegate a cgroup to the node; see docs/how-to/start-at-boot.md."
            raise ProviderRefused(message, where=self.info.id, hint=hint)
        record, cgroups = await super().create_record(spec), self._isolation.cgroups
        while os.path.lexists(files := self._options.work_dir.absolute() / str(choice(TASK_UIDS))):
            pass
        directories = cgroups.list_directories(record.id) if cgroups else []
        details = {"files": str(files), "cgroups": os.pathsep.join(map(str, directories))}
        return record.model_copy(update={"details": details})

    async def build_launch(self, record: HostRecord) -> Launch:
        """Create the directories and the cgroup, and resolve the environment."""
        env = {each.name: await self._secrets.resolve(each) or "" for each in record.spec.env}
        if invalid := next((name for name, value in env.items() if "\0" in name + value or "=" in name), None):
            message = f"The environment variable {invalid!r} has an invalid name or contains a null character."
            raise ProviderRefused(message, where="env", hint="Encode binary values, for example with Base64.")
        return await self.run_blocking(lambda: self._limit(record, self._isolate(record, env)))

    async def clean_up(self, record: HostRecord) -> None:
        """Remove the cgroup and the files, and any process that has outlived a killed supervisor."""
        directories = [Path(each) for each in record.details["cgroups"].split(os.pathsep) if each]
        await self.run_blocking(remove_cgroup, directories)
        if self.describe(record).state == "lost" and (uid := self._get_uid(record)):
            await self.run_blocking(_kill_user, uid)
        await self.run_blocking(remove_directory, _get_files(record))

    def get_storage_directory(self) -> Path:
        """Return the parent of the work directories."""
        return self._options.work_dir.absolute()

    async def measure_disk(self, name: str) -> int:
        """Return the size of the work, temporary and output directories."""
        return await self.run_blocking(measure_directory, _get_files(await self.require_record(name)) / "data")

    async def stage_files(self, spec: InstanceSpec, inputs: IO[bytes]) -> None:
        """Unpack the inputs, unless the instance has started."""
        async with self.lock_instance(spec) as record:
            if self.describe(record).state == "created" and not self.get_program(record).is_supervised():
                await self.run_blocking(remove_directory, _get_files(record) / "input")
                await self.run_blocking(self._create_files, record)
                await self.run_blocking(_unpack, inputs, _get_files(record) / "input")

    def export_outputs(self, name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        """Stream the output directory with `tar`, which archives a symbolic link as such."""
        return skip_prefix(self._archive_outputs(name), offset)

    async def _archive_outputs(self, name: str) -> AsyncGenerator[bytes, None]:
        directory = _get_files(await self.require_record(name)) / "data/output"
        await self.run_blocking(make_accessible, directory)
        tar = await asyncio.create_subprocess_exec(
            *("tar", "-c", "-b", "128", "-C", directory, "."),
            limit=_CHUNK_BYTES,
            env={"PATH": SEARCH_PATH},
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        )
        try:
            while tar.stdout and (chunk := await tar.stdout.read(_CHUNK_BYTES)):
                yield chunk
            if await tar.wait():
                hint = "Check that the task leaves its output directory readable."
                raise ProviderRefused(f"The output files of {name} could not be read.", where=name, hint=hint)
        finally:
            with suppress(ProcessLookupError):
                tar.kill()
            await tar.communicate()

    def _get_uid(self, record: HostRecord) -> int | None:
        return int(_get_files(record).name) if self._isolation.has_own_user else None

    def _create_files(self, record: HostRecord) -> None:
        """Create the directories. The task's user can enter all of them, but owns only the writable ones."""
        files, uid = _get_files(record), self._get_uid(record)
        if not files.parent.exists():
            files.parent.mkdir(parents=True, exist_ok=True)
            files.parent.chmod(0o711 if uid else 0o700)
        if files.parent.stat().st_uid != os.geteuid() or files.parent.stat().st_mode & 0o022:
            hint = "Set tasks.process.work_dir to a directory that only the node's user can change."
            raise ProviderRefused(f"Another user can change {files.parent}.", where=self.info.id, hint=hint)
        for directory in (files, files / "input", files / "data", *(files / "data" / name for name in _WRITABLE)):
            directory.mkdir(0o700, exist_ok=True)
            if uid:
                os.chown(directory, uid if directory.name in _WRITABLE else 0, uid)
                directory.chmod(0o750)

    def _isolate(self, record: HostRecord, variables: dict[str, str]) -> Launch:
        self._create_files(record)
        files, command, bubblewrap = _get_files(record), record.spec.command or (), self._isolation.bubblewrap
        own = [Mount(files / "data" / name, Path(path), is_writable=True) for name, path in _WRITABLE.items()]
        own.append(Mount(files / "input", Path(_INPUT)))
        paths = {mount.source.name: str(mount.target if bubblewrap else mount.source) for mount in own}
        env = {
            "PATH": SEARCH_PATH,
            "HOME": paths["work"],
            "TMPDIR": paths["tmp"],
            "LANG": "C.UTF-8",
            "USER": "nobody",
        }
        env |= variables
        if record.spec.task_files:
            env |= {INPUT_DIR_VARIABLE: paths["input"], OUTPUT_DIR_VARIABLE: paths["output"]}
        launch = Launch(argv=command, uid=self._get_uid(record), log_bytes=self._options.log_bytes)
        if not bubblewrap:
            self._require_program(command[0], env["PATH"], paths["work"], [Mount(Path("/"), Path("/"))])
            return launch.model_copy(update={"env": env, "cwd": paths["work"], "seccomp": compile_filter()})
        mounts = [*sandbox.list_system_mounts(self._options.read_only_paths), *own]
        self._require_program(command[0], env["PATH"], paths["work"], mounts)
        # The machine's network includes its loopback interface, whose servers expect only local users.
        has_network = self._options.has_network and not self._is_borrowed
        private_paths = (*self._options.private_paths, self._directory, files.parent)
        options = sandbox.build_sandbox_options(mounts, private_paths, has_network=has_network)
        arguments = sandbox.encode_arguments([*options, "--chdir", paths["work"]], env)
        # Bubblewrap loads the filter itself, after it has created the namespaces that the filter denies.
        wrapped = {
            "argv": (bubblewrap, "--args", _ARGUMENTS, "--seccomp", _FILTER, "--", *command),
            "files": {_ARGUMENTS: arguments.encode(), _FILTER: compile_filter()},
            "wrapper_depth": sandbox.WRAPPER_DEPTH,
        }
        return launch.model_copy(update=wrapped)

    def _require_program(self, program: str, search_path: str, cwd: str, mounts: Sequence[Mount]) -> None:
        for directory in [""] if "/" in program else search_path.split(os.pathsep):
            found = sandbox.find_host_path(mounts, Path(os.path.normpath(Path(cwd, directory, program))))
            if found and os.path.isfile(found) and os.access(found, os.X_OK):
                return
        raise ProviderRefused(
            f"The program {program[:200]!r} was not found on {self.info.id}, or is not executable.",
            where="command",
            hint="Install it below /usr, or add its directory to tasks.process.read_only_paths and give its path.",
        )

    def _limit(self, record: HostRecord, launch: Launch) -> Launch:
        spec, processes = record.spec, self._options.max_processes
        memory_bytes, rlimits = spec.resources.memory_bytes, {"RLIMIT_CORE": 0}
        if spec.resources.storage_bytes:
            # It bounds one file between two measurements, and is high enough for the next one to see the excess.
            rlimits["RLIMIT_FSIZE"] = spec.resources.storage_bytes + MIB
        if cgroups := self._isolation.cgroups:
            limits = {"memory_bytes": memory_bytes, "cpu_millis": spec.cpu_limit_millis, "processes": processes}
            launch = cgroups.confine(launch.model_copy(update={"rlimits": rlimits}), record.id, **limits)
            cgroups.block_metadata(record.id, self._options.egress)
            return launch
        # The kernel counts all threads of the user.
        rlimits["RLIMIT_NPROC"] = processes + (0 if launch.uid else _count_threads(os.getuid()))
        # Thread stacks and reserved heaps count too, so this only bounds the growth between two measurements.
        rlimits["RLIMIT_DATA"] = 2 * memory_bytes + 256 * MIB
        fallback = {"rlimits": rlimits, "nice": _UNCAPPED_NICE, "measured_memory_bytes": memory_bytes}
        return launch.model_copy(update=fallback)


def _get_files(record: HostRecord) -> Path:
    return Path(record.details["files"])


def _unpack(inputs: IO[bytes], directory: Path) -> None:
    """Unpack the files and directories of an archive, readable by everyone who can enter `directory`."""
    inputs.seek(0)
    with tarfile.open(fileobj=inputs, mode="r:") as archive:
        for member in archive:
            path = Path(os.path.normpath(directory / member.name))
            if not path.is_relative_to(directory) or not (member.isreg() or member.isdir()):
                message = f"The input {member.name[:200]!r} is not a file or directory with a relative name."
                raise ProviderRefused(message, where="inputs", hint="Submit the task again.")
            if member.isdir():
                path.mkdir(exist_ok=True)
            elif content := archive.extractfile(member):
                with path.open("wb") as file:
                    shutil.copyfileobj(content, file)
            path.chmod(0o755 if member.isdir() or member.mode & 0o100 else 0o644)


def _list_processes(uid: int) -> list[psutil.Process]:
    found = psutil.process_iter(["uids", "num_threads"])
    return [each for each in found if each.info["uids"] and each.info["uids"].real == uid]


def _count_threads(uid: int) -> int:
    return sum(each.info["num_threads"] or 0 for each in _list_processes(uid))


def _kill_user(uid: int) -> None:
    """Kill the processes of a task's own user. They are suspended first, so that none can replace another."""
    suspended: set[psutil.Process] = set()
    while found := set(_list_processes(uid)) - suspended:
        for process in found:
            with suppress(psutil.NoSuchProcess):
                process.suspend()
        suspended |= found
    for process in suspended:
        with suppress(psutil.NoSuchProcess):
            process.kill()
