"""The check of QEMU and KVM."""

from collections.abc import Iterator

from iarnet.cli.doctor.egress import check_host_egress
from iarnet.cli.doctor.result import DoctorCheckContext, DoctorCheckResult
from iarnet.errors import PrerequisiteMissing
from iarnet.providers.host.cgroups import find_cgroups
from iarnet.providers.qemu.installation import KVM_HINT, inspect_installation


def check_virtual_machines(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Probe QEMU as the node does. Most machines need none, so only a configured one that is unusable fails."""
    vm, name = machine.settings.tasks.vm, "virtual machines"
    if not vm.enabled:
        return
    try:
        qemu = inspect_installation(vm.binary, vm.accelerator)
    except PrerequisiteMissing as error:
        if vm != type(vm)():
            yield DoctorCheckResult(name=name, state="fail", message=error.message, fix=error.hint)
        else:
            yield DoctorCheckResult(name=name, state="ok", message=f"not available (optional): {error.message}")
        return
    message = f"{qemu.description}, images in {machine.settings.vm_image_dir}"
    if qemu.accelerator == "tcg" and vm.accelerator == "auto":
        message = f"{message}; guests are slow without KVM: {qemu.kvm_problem}"
        yield DoctorCheckResult(name=name, state="warn", message=message, fix=KVM_HINT)
    else:
        yield DoctorCheckResult(name=name, state="ok", message=message)
    if vm.network:
        yield from check_host_egress(name, "tasks.vm.network", find_cgroups())
