"""Base images: pulled if a registry is reachable, otherwise built as substitutes from Debian packages.

A substitute has the label `iarnet.stand-in=true`, and a hash of its inputs in `iarnet.stand-in.key`. A changed
Dockerfile rebuilds it and the images based on it. An image without the label is never replaced.
"""

import functools
import hashlib
import io
import json
import subprocess
import tarfile
import tempfile
from collections.abc import Iterable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import IO

from base_images import IMAGES, TOOLCHAINS, Image
from packages import require_programs
from paths import Stopwatch, print_progress, run_logged

SUITE = "bookworm"
ROOTFS = f"iarnet-rootfs:{SUITE}"
IMAGES_DIRECTORY = Path(__file__).parent / "images"
PARALLEL = 2  # apt in two builds fills two cores and the disk
PROBE_SECONDS = 10
PULL_SECONDS = 600
BUILD_SECONDS = 1800


def ensure_images(host: str, wanted: Sequence[Image]) -> None:
    """Pull or build the images that the engine lacks. A base must be listed before the images that need it."""
    require_programs({"docker": "docker.io"})
    watch = Stopwatch()
    images = Images(host)
    missing = images.find_missing(wanted)
    if missing and images.can_pull():
        missing = images.pull(missing)
    if not any(image.base == "conda" for image in missing):
        missing = [image for image in missing if image.folder != "conda"]  # Only substitutes need it.
    if any(image.folder == "debian" for image in missing):
        require_programs({"mmdebstrap": "mmdebstrap"})
    if missing:
        require_programs({"busybox": "busybox-static"})
        images.build(missing)
    print_progress(f"images  {len(wanted)} ready ({watch})")


class Images:
    """The images of one Docker engine."""

    def __init__(self, host: str) -> None:
        self._docker = ("docker", "--host", host)

    def find_missing(self, wanted: Sequence[Image]) -> list[Image]:
        """Return the images that have a tag which is neither pulled nor built from the current files."""
        present = self._inspect_tags(tag for image in wanted for tag in image.tags)

        def is_present(image: Image) -> bool:
            keys = [present.get(tag) for tag in image.tags]
            return keys[0] == "real" or all(key in ("real", _input_hash(image)) for key in keys)

        return [image for image in wanted if not is_present(image)]

    def can_pull(self) -> bool:
        """Probe the registry once with the smallest image; without one, every pull would run into its timeout."""
        return self._try_pull("busybox:stable", PROBE_SECONDS)

    def pull(self, images: Sequence[Image]) -> list[Image]:
        """Pull the first tag of each image and return the images that failed."""
        with ThreadPoolExecutor(PARALLEL) as pool:
            pulled = list(pool.map(lambda image: self._try_pull(image.tags[0], PULL_SECONDS), images))
        return [image for image, done in zip(images, pulled, strict=True) if not done]

    def build(self, images: Sequence[Image]) -> None:
        """Build the images in parallel, each after its base."""
        if any(image.folder == "debian" for image in images) and not self._inspect_tags([ROOTFS]):
            self._import_rootfs()
        present = self._inspect_tags(tag for image in images for tag in image.tags)
        taken = {tag for tag, key in present.items() if key == "real"}
        builds: dict[str, Future[None]] = {}
        running: list[Future[None]] = []
        with ThreadPoolExecutor(PARALLEL) as pool:
            for image in images:
                # Bases come first in the list, so a build only waits for one that has started: no deadlock.
                builds[image.folder] = pool.submit(self._build_after, builds.get(image.base or ""), image, taken)
                running.append(builds[image.folder])
            for build in running:
                build.result()

    def _build_after(self, base: Future[None] | None, image: Image, taken: set[str]) -> None:
        if base:
            base.result()
        watch = Stopwatch()
        labels = ("iarnet.stand-in=true", f"iarnet.stand-in.key={'real' if image.exact else _input_hash(image)}")
        argv = [*self._docker, "build", "--force-rm", *(f"--label={label}" for label in labels)]
        argv += [f"--tag={tag}" for tag in image.tags if tag not in taken]
        with tempfile.TemporaryFile() as context:
            _write_context(image, context)
            # The legacy builder, because Debian's docker.io lacks the buildx plugin.
            env = {"DOCKER_BUILDKIT": "0"}
            run_logged(f"image-{image.folder}", [*argv, "-"], timeout=BUILD_SECONDS, env=env, stdin=context)
        print_progress(f"built   {image.tags[0]} ({watch})")

    def _import_rootfs(self) -> None:
        watch = Stopwatch()
        with tempfile.TemporaryDirectory() as folder:
            # Not debootstrap: here apt resolves and unpacks everything at once, 20 seconds instead of two minutes.
            tar = f"{folder}/rootfs.tar"
            argv = ["mmdebstrap", "--variant=minbase", "--include=ca-certificates", SUITE, tar]
            run_logged("rootfs", argv, timeout=BUILD_SECONDS)
            run_logged("rootfs", [*self._docker, "import", tar, ROOTFS], timeout=BUILD_SECONDS)
        print_progress(f"built   {ROOTFS} ({watch})")

    def _inspect_tags(self, tags: Iterable[str]) -> dict[str, str]:
        """Map each tag that the engine has to its substitute key, or to `real`."""
        argv = [*self._docker, "image", "inspect", *tags]
        # The exit status is non-zero if any tag is missing, but the others are still printed.
        found = json.loads(subprocess.run(argv, capture_output=True, timeout=60, check=False).stdout or "[]")
        labels = {tag: image["Config"].get("Labels") or {} for image in found for tag in image["RepoTags"]}
        return {tag: label.get("iarnet.stand-in.key", "real") for tag, label in labels.items()}

    def _try_pull(self, tag: str, timeout: float) -> bool:
        watch = Stopwatch()
        try:
            subprocess.run([*self._docker, "pull", tag], capture_output=True, timeout=timeout, check=True)
        except subprocess.SubprocessError:
            return False
        print_progress(f"pulled  {tag} ({watch})")
        return True


@functools.cache
def _input_hash(image: Image) -> str:
    digest = hashlib.sha256(f"{SUITE} {image.context_files()[0]}".encode())
    for file in sorted((IMAGES_DIRECTORY / image.folder).iterdir()):
        digest.update(file.name.encode() + file.read_bytes())
    if image.base:
        digest.update(
            _input_hash(next(base for base in (*IMAGES, *TOOLCHAINS) if base.folder == image.base)).encode()
        )
    return digest.hexdigest()[:16]


def _write_context(image: Image, target: IO[bytes]) -> None:
    # Docker does not recognize an archive whose first header is an extended (PAX) one.
    with tarfile.open(fileobj=target, mode="w", format=tarfile.GNU_FORMAT) as context:
        context.add(IMAGES_DIRECTORY / image.folder, ".")
        for source, destination in image.context_files()[1]:
            if isinstance(source, Path):
                context.add(source, destination)
            else:
                entry = tarfile.TarInfo(destination)
                entry.size = len(source.encode())
                context.addfile(entry, io.BytesIO(source.encode()))
