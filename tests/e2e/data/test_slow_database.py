"""A database that serves its clients while its health check times out is restarted only if that lasts."""

from pathlib import Path

from tests.support.node.harness import run_node, until

# The first check passes, which ends the start period. Each later one times out, until a restart empties /dev/shm.
_CHECK = """#!/bin/sh
[ -e /dev/shm/checks ] || exit 0
echo >> /dev/shm/checks
[ $(wc -l < /dev/shm/checks) = 1 ] || sleep 9
"""
_INSTALL = """at=$(command -v pg_isready)
printf %s "$0" > "$at.new" && chmod +x "$at.new"
touch /dev/shm/checks && mv "$at.new" "$at"
"""


def test_slow_database_is_not_restarted_until_its_limit(tmp_path: Path, docker_url: str) -> None:
    def run(*command: str) -> str:
        return node.ok("exec", "-a", "busy", "server", "--", *command).out

    read_start = ("psql", "-U", "app", "-Atc", "SELECT pg_postmaster_start_time()")
    with run_node(tmp_path, docker_url) as node:
        node.ok("resources", "create", "postgres", "busy")
        started = run(*read_start)
        run("sh", "-ec", _INSTALL, _CHECK)
        until(lambda: len(run("cat", "/dev/shm/checks")) > 7, "six checks in a row time out", 200)
        assert run(*read_start) == started

        node.ok("resources", "set", "busy", "--set", "restart_after=1s")
        run("sh", "-ec", _INSTALL, _CHECK)
        until(lambda: "health check failed" in node.ok("apps", "events", "busy").out, "it is restarted", 200)
