"""Prepare this machine to run containers and tests.

Every command uses what is already installed, adds only what is missing and can be repeated.
"""

import argparse
import platform
import sys
from concurrent.futures import ThreadPoolExecutor

import alertmanager
import conda_programs
import console
import engine
import go_programs
import guests
import images
import packages
import prometheus
import servers
from paths import exclusive_lock, print_progress


def main() -> None:
    """Run one command; exits with a message on stderr when the machine lacks something."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("engine-up", help="use or start a Docker engine")
    commands.add_parser("engine-down", help="stop the engine that engine-up started")
    commands.add_parser("host", help="print the engine's DOCKER_HOST value")
    commands.add_parser("alertmanager", help="install Alertmanager without its service, and print where it is")
    commands.add_parser("cluster", help="install the programs that `make cluster` needs")
    commands.add_parser("kubernetes", help="install the programs of the test cluster, and print where they are")
    commands.add_parser("prometheus", help="unpack Prometheus for the tests, and print where it is")
    commands.add_parser("server", help="build the Debian system of the test servers, and print where it is")
    guest = commands.add_parser("guest", help="install QEMU, build a disk image for it, and print where it is")
    guest.add_argument("name", choices=guests.NAMES)
    for name in go_programs.PROGRAMS:
        commands.add_parser(name, help=f"build {name} for the tests, and print where it is")
    for name in conda_programs.VERSIONS:
        commands.add_parser(name, help=f"install {name} for the tests, and print where it is")
    for name in ("images", "all"):
        command = commands.add_parser(name, help="engine and base images")
        command.add_argument("--tests", action="store_true", help="also the programs that `make test` needs")
        command.add_argument("--journeys", action="store_true", help="also the programs that `make journeys` needs")
        command.add_argument("--all", action="store_true", help="also everything that `make test-all` needs")
        command.add_argument("--toolchains", action="store_true", help="also base images of more languages")
    arguments = parser.parse_args()
    if arguments.command == "host":
        print(_running_host())
        return
    if arguments.command == "alertmanager":
        print(alertmanager.ensure_alertmanager())
        return
    if arguments.command == "server":
        print(servers.ensure_server())
        return
    if arguments.command == "guest":
        print(guests.ensure_guest(arguments.name))
        return
    if arguments.command == "prometheus":
        print(prometheus.ensure_prometheus() or sys.exit("Prometheus is not installed, and apt-get is missing"))
        return
    if arguments.command in go_programs.PROGRAMS:
        print(
            go_programs.ensure_programs(arguments.command) or sys.exit("Go is not installed; the build needs Go 1.26")
        )
        return
    if arguments.command in conda_programs.VERSIONS:
        print(conda_programs.ensure_package(arguments.command) or sys.exit("micromamba is not installed"))
        return
    if arguments.command == "kubernetes":
        packages.require_programs(packages.FOR_KUBERNETES, packages.EXTRA_PATH)
        print(conda_programs.ensure_kubernetes() or sys.exit("micromamba is not installed"))
        return
    with exclusive_lock("machine"), ThreadPoolExecutor(1) as background:
        if arguments.command == "engine-down":
            engine.stop_engine()
            return
        if arguments.command == "cluster":
            packages.require_programs(packages.FOR_CLUSTER)
            return
        is_for_tests = arguments.command != "engine-up" and (arguments.tests or arguments.journeys or arguments.all)
        # About 300 MB, which are downloaded while the images build.
        download = background.submit(conda_programs.ensure_kubernetes) if is_for_tests else None
        host = engine.start_engine()
        print_progress(f"engine  {host}")
        if arguments.command == "engine-up":
            return
        if arguments.command == "all" and not is_for_tests:
            packages.offer_programs(packages.FOR_BACKUPS)
        if arguments.journeys or arguments.all:
            packages.require_programs(packages.FOR_JOURNEYS, packages.EXTRA_PATH)
        if arguments.tests or arguments.all:
            packages.require_programs(packages.FOR_TESTS, packages.EXTRA_PATH)
            if arguments.all:
                alertmanager.ensure_alertmanager()
            for name in go_programs.PROGRAMS if arguments.all else ["pebble"]:
                go_programs.ensure_programs(name)
        if is_for_tests and arguments.all:
            prometheus.ensure_prometheus()
        if arguments.all and platform.machine() == "x86_64":
            guests.ensure_guest("minimal")
        images.ensure_images(host, journeys=arguments.journeys, every=arguments.all, toolchains=arguments.toolchains)
        if download:
            download.result()
            console.ensure_node()
        if arguments.journeys or arguments.all:  # after the download, which uses the same package cache
            conda_programs.ensure_package("seaweedfs")


def _running_host() -> str:
    if host := engine.find_host():
        return host
    sys.exit("no Docker engine responds; `make machine` starts one")


if __name__ == "__main__":
    main()
