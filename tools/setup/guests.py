"""Build disk images for virtual machines from Debian packages, without a download of a cloud image.

`minimal` is BusyBox with a script in place of cloud-init, and boots in a few seconds under emulation. `debian` has
systemd and the real cloud-init.
"""

import hashlib
import re
import shutil
import struct
import subprocess
import tempfile
from pathlib import Path

from packages import APT, APT_ENV, APT_SECONDS, EXTRA_PATH, FOR_VIRTUAL_MACHINES, require_programs
from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged

NAMES = ("minimal", "debian")

_INIT = Path(__file__).with_name("guest") / "init"
_KERNEL_PACKAGE = "linux-image-cloud-amd64"
# In the order in which they must be loaded. Those that a kernel has built in are skipped.
_MODULES = (
    *("virtio_ring", "virtio", "virtio_pci_modern_dev", "virtio_pci_legacy_dev", "virtio_pci", "virtio_blk"),
    *("virtio_console", "failover", "net_failover", "virtio_net", "cdrom", "isofs", "evdev", "button"),
)
_DEBIAN_PACKAGES = ("cloud-init", "systemd-sysv", "udev", "dbus", "ifupdown", "kmod", "tiny-initramfs")
_MIB = 1 << 20
_BOOT_MIB, _ROOT_MIB = 40, 1024
_BUILD_SECONDS = 1800


def ensure_guest(name: str) -> Path:
    """Return the path of a guest's qcow2 image, which is built unless it is cached."""
    version = hashlib.sha256(Path(__file__).read_bytes() + _INIT.read_bytes()).hexdigest()[:12]
    image = cache_directory() / "guests" / version / f"{name}.qcow2"
    with exclusive_lock("guests"):
        require_programs(FOR_VIRTUAL_MACHINES, EXTRA_PATH)
        if image.exists():
            return image
        watch = Stopwatch()
        image.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=image.parent) as directory:
            work = Path(directory)
            disk = _build_minimal(work) if name == "minimal" else _build_debian(work)
            _run("qemu-img", "convert", "-f", "raw", "-O", "qcow2", disk, work / image.name)
            (work / image.name).rename(image)
        print_progress(f"guest   {name} ({watch})")
    return image


def _build_minimal(work: Path) -> Path:
    kernel, root = _unpack_kernel(work), work / "root"
    for name in ("bin", "dev", "modules", "parts", "proc", "root", "run", "seed", "sys", "tmp"):
        (root / name).mkdir(parents=True)
    shutil.copy(shutil.which("busybox") or "/bin/busybox", root / "bin")
    (root / "bin" / "sh").symlink_to("busybox")
    shutil.copy(_INIT, root / "init")
    (root / "init").chmod(0o755)
    modules = {path.name.partition(".")[0]: path for path in kernel.rglob("*.ko*")}
    for index, name in enumerate(name for name in _MODULES if name in modules):
        shutil.copy(modules[name], root / "modules" / f"{index:02}-{modules[name].name}")
    names = "".join(f"{path.relative_to(root)}\n" for path in sorted(root.rglob("*")))
    with (work / "initrd").open("wb") as initrd:
        argv = ["busybox", "cpio", "-o", "-H", "newc"]
        subprocess.run(argv, input=names.encode(), stdout=initrd, cwd=root, timeout=60, check=True)
    return _create_boot_disk(work, next(kernel.glob("boot/vmlinuz-*")), work / "initrd", "loglevel=0 panic=-1")


def _unpack_kernel(work: Path) -> Path:
    run_logged("guests", [*APT, "update"], timeout=APT_SECONDS, env=APT_ENV)
    depends = subprocess.run(
        ["apt-cache", "depends", _KERNEL_PACKAGE], capture_output=True, text=True, timeout=APT_SECONDS, check=False
    )
    if not (package := re.search(r"linux-image-\d\S+", depends.stdout)):
        raise SystemExit(f"apt does not know {_KERNEL_PACKAGE}; the guests are built on Debian for amd64")
    _run("env", f"--chdir={work}", *APT, "download", package[0])
    _run("dpkg-deb", "--extract", next(work.glob("*.deb")), work / "kernel")
    return work / "kernel"


def _build_debian(work: Path) -> Path:
    require_programs({"mmdebstrap": "mmdebstrap", "mke2fs": "e2fsprogs"}, EXTRA_PATH)
    root, include = work / "root", ",".join((*_DEBIAN_PACKAGES, _KERNEL_PACKAGE))
    _run("mmdebstrap", "--variant=minbase", "--dpkgopt=force-unsafe-io", f"--include={include}", "bookworm", root)
    (root / "etc/fstab").write_text("/dev/vda2 / ext4 defaults 0 0\n")
    (root / "etc/resolv.conf").write_text("nameserver 10.0.2.3\n")
    kernel, initrd = next(root.glob("boot/vmlinuz-*")), next(root.glob("boot/initrd.img-*"))
    # The package has included the modules of the building machine.
    modules, version = "--include-modules=virtio_pci,virtio_blk", kernel.name.removeprefix("vmlinuz-")
    _run("chroot", root, "mktirfs", "-m", "no", "-M", "no", modules, "-o", f"/boot/{initrd.name}", version)
    options = "root=/dev/vda2 rootfstype=ext4 rw quiet systemd.default_timeout_start_sec=900"
    disk = _create_boot_disk(work, kernel, initrd, options, _ROOT_MIB)
    mke2fs = shutil.which("mke2fs", path=f"{EXTRA_PATH}:/sbin") or "mke2fs"
    _run(mke2fs, "-qF", "-t", "ext4", "-d", root, "-E", f"offset={(1 + _BOOT_MIB) * _MIB}", disk, f"{_ROOT_MIB}M")
    return disk


def _create_boot_disk(work: Path, kernel: Path, initrd: Path, options: str, root_mib: int = 0) -> Path:
    """Return a raw disk whose first partition boots the kernel with SYSLINUX. The second one is left empty."""
    disk, sectors = work / "disk.raw", _MIB // 512
    # An MBR partition entry: boot flag, type, first sector and number of sectors.
    table = struct.pack("<B3xB3xII", 0x80, 0x0E, sectors, _BOOT_MIB * sectors)
    if root_mib:
        table += struct.pack("<B3xB3xII", 0, 0x83, (1 + _BOOT_MIB) * sectors, root_mib * sectors)
    with disk.open("wb") as file:
        loader = Path("/usr/lib/SYSLINUX/mbr.bin").read_bytes()
        file.write(loader.ljust(446, b"\0") + table.ljust(64, b"\0") + b"\x55\xaa")
        file.truncate((1 + _BOOT_MIB + root_mib) * _MIB)
    config = work / "syslinux.cfg"
    # The kernel's check of the timer fails under emulation on a busy machine.
    options = f"initrd=initrd console=ttyS0 no_timer_check {options}"
    config.write_text(f"DEFAULT linux\nLABEL linux\nKERNEL kernel\nAPPEND {options}\n")
    partition = f"{disk}@@{_MIB}"
    _run("mformat", "-i", partition, "-T", _BOOT_MIB * sectors, "-h", 64, "-s", 32, "-H", sectors, "::")
    for source, name in ((kernel, "kernel"), (initrd, "initrd"), (config, config.name)):
        _run("mcopy", "-i", partition, source, f"::{name}")
    _run("syslinux", "--offset", _MIB, "--install", disk)
    return disk


def _run(*argv: object) -> None:
    run_logged("guests", [str(argument) for argument in argv], timeout=_BUILD_SECONDS)
