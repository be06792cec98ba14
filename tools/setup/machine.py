"""Prepare this machine to run containers and tests.

Every command uses what is already installed, adds only what is missing and can be repeated.
"""

import argparse
import sys

import alertmanager
import conda_programs
import engine
import go_programs
import guests
import images
import packages
import prometheus
import servers
from base_images import IMAGES, TOOLCHAINS
from paths import exclusive_lock, print_progress
from prerequisites import PREREQUISITES, install_prerequisites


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
    commands.add_parser("all", help="provide an engine, the core base images and restic")
    base_images = commands.add_parser("images", help="provide an engine and the core base images")
    base_images.add_argument("--all", action="store_true", help="also the images that only slow tests need")
    base_images.add_argument("--toolchains", action="store_true", help="also those, and images of more languages")
    tests = commands.add_parser("tests", help="install what tiers of tests or groups of journeys need")
    tests.add_argument("names", nargs="+", choices=list(PREREQUISITES))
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
    with exclusive_lock("machine"):
        _change_machine(arguments)


def _change_machine(arguments: argparse.Namespace) -> None:
    if arguments.command == "engine-down":
        engine.stop_engine()
        return
    if arguments.command == "cluster":
        packages.require_programs(packages.FOR_CLUSTER)
        return
    if arguments.command == "tests":
        for name in arguments.names:
            install_prerequisites(name)
        return

    host = engine.start_engine()
    print_progress(f"engine  {host}")
    if arguments.command == "engine-up":
        return
    wanted = [image for image in IMAGES if image.core]
    if arguments.command == "all":
        packages.offer_programs(packages.FOR_BACKUPS)
    elif arguments.toolchains:
        wanted = [*IMAGES, *TOOLCHAINS]
    elif arguments.all:
        wanted = list(IMAGES)
    images.ensure_images(host, wanted)


def _running_host() -> str:
    if host := engine.find_host():
        return host
    sys.exit("no Docker engine responds; `make machine` starts one")


if __name__ == "__main__":
    main()
