"""Reads NVIDIA GPUs through the NVIDIA Management Library (NVML). Every call blocks."""

from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from iarnet.errors import PrerequisiteMissing
from iarnet.models.devices import MAX_MODEL_LENGTH, Device

T = TypeVar("T")


class NvmlReader:
    """Lists the GPUs of this machine. NVML stays initialized, because that takes seconds on a host with many."""

    def __init__(self) -> None:
        self._is_initialized = False

    def list_gpus(self) -> list[Device]:
        """Return the GPUs that respond. One in MIG mode is replaced with its instances.

        Raises:
            PrerequisiteMissing: The driver is not installed or does not respond.
        """
        import pynvml

        try:
            if not self._is_initialized:
                pynvml.nvmlInit()
                self._is_initialized = True
            count = pynvml.nvmlDeviceGetCount()
        except pynvml.NVMLError as error:
            raise PrerequisiteMissing(
                f"The NVIDIA driver is unavailable: {error}.",
                where="NVML",
                hint="Install the NVIDIA driver, and check it with `nvidia-smi`. An upgrade needs a reboot.",
            ) from None
        gpus: list[Device] = []
        for index in range(count):
            try:
                gpus += _read_gpu(pynvml, pynvml.nvmlDeviceGetHandleByIndex(index))
            except pynvml.NVMLError:  # it has fallen off the bus, or needs a reset
                continue
        return gpus


def _read_gpu(nvml: Any, handle: object) -> list[Device]:
    id, problem = nvml.nvmlDeviceGetUUID(handle), _find_problem(nvml, handle)
    mig_modes = _query_optional(nvml, lambda: nvml.nvmlDeviceGetMigMode(handle))
    if mig_modes and mig_modes[0] == nvml.NVML_DEVICE_MIG_ENABLE:
        return [_describe_device(nvml, each, problem, parent_id=id) for each in _list_mig_handles(nvml, handle)]
    return [_describe_device(nvml, handle, problem)]


def _find_problem(nvml: Any, handle: object) -> str:
    """Check the memory, as in NVIDIA's guide "GPU Memory Error Management"."""
    kind = (nvml.NVML_MEMORY_ERROR_TYPE_UNCORRECTED, nvml.NVML_VOLATILE_ECC)
    if errors := _query_optional(nvml, lambda: nvml.nvmlDeviceGetTotalEccErrors(handle, *kind)):
        return f"It has had {errors} uncorrectable memory errors since its last reset."
    *_, has_failed = _query_optional(nvml, lambda: nvml.nvmlDeviceGetRemappedRows(handle)) or (False,)
    return "It could not remap defective memory rows." if has_failed else ""


def _list_mig_handles(nvml: Any, handle: object) -> Iterator[object]:
    for index in range(nvml.nvmlDeviceGetMaxMigDeviceCount(handle)):
        try:
            yield nvml.nvmlDeviceGetMigDeviceHandleByIndex(handle, index)
        except nvml.NVMLError as error:
            if error.value != nvml.NVML_ERROR_NOT_FOUND:
                raise


def _describe_device(nvml: Any, handle: object, problem: str, parent_id: str | None = None) -> Device:
    memory = _query_optional(nvml, lambda: nvml.nvmlDeviceGetMemoryInfo(handle))
    # NVML does not measure the utilization of MIG instances.
    rates = None if parent_id else _query_optional(nvml, lambda: nvml.nvmlDeviceGetUtilizationRates(handle))
    return Device(
        id=nvml.nvmlDeviceGetUUID(handle),
        model="".join(filter(str.isprintable, nvml.nvmlDeviceGetName(handle)))[:MAX_MODEL_LENGTH],
        memory_bytes=memory.total if memory else 0,
        health="unhealthy" if problem else "healthy",
        problem=problem,
        utilization=min(rates.gpu, 100) / 100 if rates else None,
        used_memory_bytes=memory.used if memory else None,
        parent_id=parent_id,
    )


def _query_optional(nvml: Any, query: Callable[[], T]) -> T | None:
    """Return None for a value that this GPU or driver does not provide. Raise only if the GPU itself has failed."""
    try:
        return query()
    except nvml.NVMLError as error:
        if error.value in (nvml.NVML_ERROR_GPU_IS_LOST, nvml.NVML_ERROR_RESET_REQUIRED):
            raise
        return None
