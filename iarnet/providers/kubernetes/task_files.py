"""The input and output directories of a task's pod (decision 0146).

Both are `emptyDir` volumes. An init container holds the task back until its inputs are complete, and a second
container keeps the pod alive until its outputs have been read. Both run `tar`, so the task's image needs no program.
"""

import asyncio
import re
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, closing, suppress
from typing import IO

from iarnet.errors import IarnetError, InstanceFailed, NotFound, PayloadTooLarge
from iarnet.models.instance import ExecResult, InstanceSpec
from iarnet.models.task_files import INPUT_DIR_VARIABLE, OUTPUT_DIR_VARIABLE
from iarnet.providers.exec_result import collect_exec_result
from iarnet.providers.file_transfer import SILENCE_TIMEOUT_S
from iarnet.providers.kubernetes import task_workdir as workdir
from iarnet.providers.kubernetes.cluster import is_terminating
from iarnet.providers.kubernetes.controllers import Workload, is_finished
from iarnet.providers.kubernetes.exec import open_exec_session
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.names import INDEX_CONTAINER_NAME, INPUT_CONTAINER_NAME, OUTPUT_CONTAINER_NAME
from iarnet.providers.kubernetes.pod_template import build_copy_container
from iarnet.providers.kubernetes.volume_seeding import VOLUME_DIRECTORY
from iarnet.providers.kubernetes.workloads import WorkloadView
from iarnet.runtime import fault_injection

_INPUTS, _OUTPUTS = "/iarnet/inputs", "/iarnet/outputs"
_MARKER = "/dev/shm/iarnet-staged"
# A shell that is PID 1 ignores SIGTERM unless it has a trap.
_AWAIT_INPUTS = ("sh", "-c", "trap 'exit 143' TERM; until [ -e \"$0\" ]; do sleep 0.1; done", _MARKER)
_KEEP_ALIVE = ("sh", "-c", "trap 'exit 143' TERM; while :; do sleep 86400 & wait; done")
# Once the marker exists, the task may start at any moment, so its files must not be written again.
_EXTRACT = ("sh", "-c", '[ -e "$0" ] || exec tar -x -o -f - -C "$1"', _MARKER, _INPUTS)
# Prints the line of `sha256sum` in place of the first bytes, so they stay in the pod. `head` would read ahead.
_RESUME_SCRIPT = """
set -o pipefail
tar -c -f - -C "$0" . | { dd bs=1M count="$1" iflag=count_bytes,fullblock 2>/dev/null | sha256sum; cat; }
"""
_DIGEST_LINE = re.compile(rb"([0-9a-f]{64})  -\n")
_DIGEST_LINE_BYTES = 68
# The containers share a PID namespace, in which only the first process of each has no parent.
_SIGNAL_SCRIPT = """
for status in `grep -ls '^PPid:[[:space:]]*0$' /proc/[0-9]*/status`; do
  process=${status%/status}
  grep -qs "$1" "$process/cgroup" && kill -s "$0" "${process#/proc/}" && exit 0
done
exit 1
"""
_RESOURCES = {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"cpu": "500m", "memory": "128Mi"}}
_NOBODY = 65534
_CHUNK_BYTES = 1 << 20
_MAX_ERROR_BYTES = 500
_MAX_LISTING_BYTES = 64 << 20
_ADDED_AT_ONCE = 500
_STATUS_TIMEOUT_S = 60.0


def add_file_containers(template: Object, spec: InstanceSpec, image: str, image_directory: str) -> None:
    """Give a pod template, whose first container runs the task, both directories and their containers, in place.

    Args:
        template: The template.
        spec: The task's instance.
        image: That of the added containers.
        image_directory: The `WORKDIR` of the task's image.

    Raises:
        ProviderRefused: The files that the task writes to its working directory are outputs, and cannot be kept.
    """
    pod = template["spec"]
    main = pod["containers"][0]
    inputs, outputs = (
        {"name": "inputs", "mountPath": _INPUTS},
        {"name": workdir.OUTPUT_DIRECTORY, "mountPath": _OUTPUTS},
    )
    pod.setdefault("volumes", []).extend({"name": each["name"], "emptyDir": {}} for each in (inputs, outputs))
    main.setdefault("volumeMounts", []).extend((inputs, outputs))
    variables = {INPUT_DIR_VARIABLE: _INPUTS, OUTPUT_DIR_VARIABLE: _OUTPUTS}
    main.setdefault("env", []).extend({"name": name, "value": value} for name, value in variables.items())
    security = main["securityContext"]
    if "runAsUser" not in security:  # Only the image knows which user the task has.
        root = {"runAsUser": 0, "capabilities": {"drop": ["ALL"], "add": ["DAC_OVERRIDE", "KILL"]}}
        security = security | ({"runAsUser": _NOBODY} if security.get("runAsNonRoot") else root)

    def build(name: str, command: Sequence[str], *mounts: Object) -> Object:
        common = {"image": image, "resources": _RESOURCES, "securityContext": security}
        return common | {"name": name, "command": list(command), "volumeMounts": list(mounts)}

    pod.setdefault("initContainers", []).append(build(INPUT_CONTAINER_NAME, _AWAIT_INPUTS, inputs))
    shared = []
    mounted = [each["mountPath"] for each in main["volumeMounts"]]
    if directory := workdir.find_kept_directory(spec, image_directory, mounted):
        outputs["subPath"] = workdir.OUTPUT_DIRECTORY
        main["volumeMounts"].append(outputs | {"mountPath": directory, "subPath": VOLUME_DIRECTORY})
        shared.append({"name": outputs["name"], "mountPath": workdir.VOLUME_PATH})
        # After the inputs, so that the task can be stopped while its image is pulled.
        pod["initContainers"] += (
            build_copy_container(main, (directory, workdir.VOLUME_PATH, ""), [outputs["name"]]),
            build(INDEX_CONTAINER_NAME, workdir.INDEX_COMMAND, *shared),
        )
    pod["containers"].append(build(OUTPUT_CONTAINER_NAME, _KEEP_ALIVE, outputs | {"readOnly": True}, *shared))


def has_input_container_started(workload: Workload) -> bool:
    """Return whether the pod waits for its inputs, or has them."""
    return bool({"running", "terminated"} & _get_state(workload, INPUT_CONTAINER_NAME).keys())


async def copy_inputs(view: WorkloadView, name: str, inputs: IO[bytes]) -> None:
    """Extract an archive into the input directory and let the task start, if its pod still waits for that.

    Raises:
        InstanceFailed: The archive could not be extracted.
        ProviderUnavailable: The transfer was interrupted, and can be repeated.
    """

    def find_waiting_pod() -> Object | None:
        found = view.get(name)
        return found.pod if found and "running" in _get_state(found, INPUT_CONTAINER_NAME) else None

    if (pod := find_waiting_pod()) is None:
        return
    try:
        await _run(view, pod, _EXTRACT, inputs)
        fault_injection.crash_if_fault_armed("kubernetes.inputs.copied")
        # A separate command, because `tar` takes a connection that ends between two files for the archive's end.
        await _run(view, pod, ("touch", _MARKER))
    except TimeoutError:
        raise _build_input_error(name, f"the transfer stalled for {SILENCE_TIMEOUT_S:g} s") from None
    except IarnetError as error:
        # A command also fails if its container has seen the marker and exited, or was ended. The pod's status tells.
        try:
            await view.cluster.cache.wait_for(lambda: find_waiting_pod() is None, timeout_s=_STATUS_TIMEOUT_S)
        except TimeoutError:
            raise error from None


async def stream_outputs(view: WorkloadView, name: str, offset: int) -> AsyncGenerator[bytes, None]:
    """Stream the output directory as `TaskFiles.export_outputs` does. Raises `NotFound` if its pod has ended."""
    if workdir.get_kept_directory(pod := await _require_running_pod(view, name)):
        await _add_written_files(view, pod, name)
    whole = ("tar", "-c", "-f", "-", "-C", _OUTPUTS, ".")
    command = ("sh", "-c", _RESUME_SCRIPT, _OUTPUTS, str(offset)) if offset else whole
    async with aclosing(_read_outputs(view, pod, name, command)) as chunks:
        if offset:
            start = b""
            while len(start) < _DIGEST_LINE_BYTES and (chunk := await anext(chunks, b"")):
                start += chunk
            # An image whose programs cannot skip gives no matching digest, so the caller starts over.
            yield bytes.fromhex(found[1].decode()) if (found := _DIGEST_LINE.match(start)) else bytes(32)
            yield start[_DIGEST_LINE_BYTES:]
        async for chunk in chunks:
            yield chunk


async def signal_program(view: WorkloadView, workload: Workload, signal: str) -> bool:
    """Send a signal such as `TERM` to the program of a task that has files. Return whether it was delivered."""
    container_id = workload.container.get("containerID", "").rpartition("/")[2]
    if not (workload.pod and container_id and "running" in _get_state(workload, OUTPUT_CONTAINER_NAME)):
        return False
    client, command = view.cluster.client, ("sh", "-c", _SIGNAL_SCRIPT, signal, container_id)
    with suppress(IarnetError, TimeoutError):
        async with asyncio.timeout(_STATUS_TIMEOUT_S):
            session = await open_exec_session(client, workload.pod, command, container=OUTPUT_CONTAINER_NAME)
            return (await collect_exec_result(session)).exit_code == 0
    return False


async def _require_running_pod(view: WorkloadView, name: str) -> Object:
    def is_settled() -> bool:
        found = view.get(name)
        return not (found and found.pod and not is_finished(found.pod)) or (
            "waiting" not in _get_state(found, OUTPUT_CONTAINER_NAME)
        )

    # A short task ends before the kubelet has started the next container.
    with suppress(TimeoutError):
        await view.cluster.cache.wait_for(is_settled, timeout_s=_STATUS_TIMEOUT_S)
    workload = view.get(name)
    pod = workload.pod if workload and "running" in _get_state(workload, OUTPUT_CONTAINER_NAME) else None
    if pod is None or is_terminating(pod):
        raise NotFound(
            "The task's pod has ended, and Kubernetes has deleted its output directory.",
            where=name,
            hint="If the task was evicted for its disk limit, request more disk space. Otherwise submit it again.",
        )
    return pod


async def _add_written_files(view: WorkloadView, pod: Object, name: str) -> None:
    """Add the files that the task has written below its working directory to its output directory. Idempotent."""

    async def read(command: Sequence[str], stdin: bytes = b"") -> bytes:
        output = bytearray()
        async with aclosing(_read_outputs(view, pod, name, command, stdin)) as chunks:
            async for chunk in chunks:
                output += chunk
                if len(output) > _MAX_LISTING_BYTES:
                    hint = "Write scratch data to /tmp."
                    raise PayloadTooLarge("The working directory has too many files.", where=name, hint=hint)
        return bytes(output)

    listings = await read(workdir.READ_INDEX_COMMAND), await read(workdir.LIST_COMMAND)
    paths = await asyncio.to_thread(workdir.select_written_paths, pod, *listings)
    for start in range(0, len(paths), _ADDED_AT_ONCE):
        names = "".join(f"{path}\0" for path in paths[start : start + _ADDED_AT_ONCE])
        await read(workdir.ADD_COMMAND, names.encode(errors="surrogateescape"))


async def _read_outputs(
    view: WorkloadView, pod: Object, name: str, command: Sequence[str], stdin: bytes = b""
) -> AsyncGenerator[bytes, None]:
    errors, client = b"", view.cluster.client
    session = await open_exec_session(client, pod, command, stdin=bool(stdin), container=OUTPUT_CONTAINER_NAME)
    with closing(session):
        if stdin:
            with suppress(ConnectionError):  # the command's result tells why it has stopped reading
                await session.write(stdin)
                await session.close_stdin()
        while (chunk := await session.read()).data:
            if chunk.stream == "stdout":
                yield chunk.data
            else:
                errors = (errors + chunk.data)[-_MAX_ERROR_BYTES:]
        if code := await session.exit_code():
            message = _describe_failure(ExecResult(exit_code=code, output=errors.decode(errors="replace")))
            raise InstanceFailed(f"Reading them failed: {message}.", where=name, hint="Leave all outputs readable.")


async def _run(view: WorkloadView, pod: Object, command: Sequence[str], stdin: IO[bytes] | None = None) -> None:
    client, has_input = view.cluster.client, stdin is not None
    async with asyncio.timeout(SILENCE_TIMEOUT_S) as silence:
        session = await open_exec_session(client, pod, command, stdin=has_input, container=INPUT_CONTAINER_NAME)
        with closing(session):
            if stdin:
                with suppress(ConnectionError):  # the command's result tells why it has stopped reading
                    while chunk := await asyncio.to_thread(stdin.read, _CHUNK_BYTES):
                        await session.write(chunk)
                        silence.reschedule(asyncio.get_running_loop().time() + SILENCE_TIMEOUT_S)
                    await session.close_stdin()
            result = await collect_exec_result(session)
    if result.exit_code:
        raise _build_input_error(pod["metadata"]["name"], _describe_failure(result))


def _get_state(workload: Workload, container: str) -> Object:
    return dict(get_container_status(workload.pod or {}, container).get("state", {}))


def _describe_failure(result: ExecResult) -> str:
    return result.output.strip()[-_MAX_ERROR_BYTES:] or f"exit code {result.exit_code}"


def _build_input_error(where: str, reason: str) -> InstanceFailed:
    return InstanceFailed(
        f"The input files could not be copied into the pod: {reason}.",
        where=where,
        hint="Check the disk space of the cluster's nodes, and that `task_files_image` has `sh` and `tar`.",
    )
