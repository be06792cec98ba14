"""Process 1 of an engine's PID and mount namespaces. Its containers and mounts end when it does."""

import os
import subprocess
import sys


def main(argv: list[str]) -> None:
    """Run the engine, and reap orphaned processes until it exits."""
    # As after a reboot, the engine finds no runtime state, and it does not find the machine's containerd.
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True, timeout=60)
    engine = os.posix_spawnp(argv[0], argv, os.environ)
    while os.wait()[0] != engine:
        pass


if __name__ == "__main__":
    main(sys.argv[1:])
