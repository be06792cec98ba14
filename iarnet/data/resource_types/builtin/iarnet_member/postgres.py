"""This container's PostgreSQL server: its options, its state, and its preparation for a new cluster."""

import json
import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

from .certificates import TLS_DIRECTORY
from .report import ServerState
from .settings import CLUSTER_ROLE, LIMIT_MINIMUMS, SOCKET_DIRECTORY, MemberError, Settings
from .volume import Volume, write_durably

WRAPPER_DIRECTORY = "/opt/iarnet/bin"
"""Holds the program `postgres` that Patroni starts, which calls `execute_server`."""

_ACCESS_RULES = "".join(
    f"{kind} {database} {CLUSTER_ROLE} {rule}\n"
    for kind, rule in (("local", "trust"), ("host", "all scram-sha-256"))
    for database in ("all", "replication")
)
_WAITING_TITLE = re.compile(rb"postgres: .* waiting for [0-9A-F]+/[0-9A-F]+")
_CREATE_ROLE = rf"""
SET synchronous_commit = local;
SET default_transaction_read_only = off;
SET password_encryption = 'scram-sha-256';
SET log_statement = none;
SET log_min_duration_statement = -1;
\getenv password ROLE_PASSWORD
SELECT 'CREATE ROLE {CLUSTER_ROLE}' WHERE to_regrole('{CLUSTER_ROLE}') IS NULL \gexec
ALTER ROLE {CLUSTER_ROLE} LOGIN SUPERUSER REPLICATION PASSWORD :'password';
ALTER SYSTEM RESET synchronous_standby_names;
"""
# The name of a WAL file is its timeline, the upper half of its position, and its number within that half.
_READ_STATE = f"""
SELECT json_build_object(
  'is_primary', NOT pg_is_in_recovery(),
  'is_streaming', EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
  'timeline', CASE WHEN pg_is_in_recovery()
    THEN greatest((SELECT received_tli FROM pg_stat_wal_receiver), (SELECT timeline_id FROM pg_control_checkpoint()))
    ELSE ('x' || left(pg_walfile_name(lsn), 8))::bit(32)::int END,
  'position', lsn - '0/0',
  'oldest_position', (
    SELECT min(('x' || substr(name, 9, 8))::bit(32)::bigint * 4294967296
      + ('x' || substr(name, 17, 8))::bit(32)::bigint * pg_size_bytes(current_setting('wal_segment_size')))
    FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{{24}}$'),
  'standby_names', current_setting('synchronous_standby_names'),
  'standbys', (
    SELECT coalesce(json_agg(json_build_object(
      'node', application_name, 'is_streaming', state = 'streaming', 'is_synchronous', sync_state = 'sync',
      'lag', lsn - flush_lsn, 'replay_lag', lsn - replay_lsn)), '[]')
    FROM pg_stat_replication),
  'lost_slots', (
    SELECT coalesce(json_agg(slot_name), '[]') FROM pg_replication_slots
    WHERE wal_status = 'lost' AND NOT active AND starts_with(slot_name, 'member_')),
  'limits', json_build_object({", ".join(f"'{name}', current_setting('{name}')::int" for name in LIMIT_MINIMUMS)}))
FROM (SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END) t (lsn)
"""


def execute_server(settings: Settings, arguments: list[str]) -> NoReturn:
    """Replace this process with `postgres`, with the TLS and parameter options that the single server has.

    As options, the parameters outrank `ALTER SYSTEM`. Patroni sets the limits, because a standby may need more.
    """
    if arguments[:1] == ["-D"]:
        own = {name: value for name, value in settings.parameters.items() if name not in LIMIT_MINIMUMS}
        arguments = [*arguments, *_format_options(_build_tls_parameters(settings.data_directory) | own)]
    path = settings.environment["PATH"].removeprefix(f"{WRAPPER_DIRECTORY}:")
    # The server finds its installation from the path in its first argument.
    program = shutil.which("postgres", path=path) or "postgres"
    os.execve(program, [program, *arguments], {**settings.environment, "PATH": path})


def check_parameters(settings: Settings) -> None:
    """Raise `MemberError` if PostgreSQL rejects the name or the value of a parameter."""
    _run("postgres", "-C", "port", "-D", "/", "--config-file=/dev/null", *_format_options(settings.parameters))


def read_configured_parameter(volume: Volume, name: str) -> str:
    """Return the value that the configuration files of the data directory give a parameter."""
    return _run("postgres", "-C", name, "-D", str(volume.data)).strip()


def read_server_state() -> ServerState | None:
    """Return the state of the server, or None unless it accepts connections."""
    try:
        state: ServerState = json.loads(_run_sql(_READ_STATE))
    except MemberError:
        return None
    return state


def read_checkpoint(volume: Volume) -> list[int]:
    """Return the timeline and the WAL position that the data of a stopped server has at least reached."""
    text = _run("pg_controldata", str(volume.data))
    timelines = re.findall(r"(?:checkpoint's TimeLineID|loc's timeline): +(\d+)", text)
    positions = re.findall(r"(?:checkpoint|ending) location: +(\w+)/(\w+)", text)
    return [max(map(int, timelines)), max((int(high, 16) << 32) + int(low, 16) for high, low in positions)]


def reset_slot(name: str) -> None:
    """Replace a replication slot that has lost its WAL, so that it protects the member's next clone."""
    _run_sql(
        "SELECT pg_drop_replication_slot(:'slot'); SELECT pg_create_physical_replication_slot(:'slot');",
        f"--set=slot={name}",
    )


def list_waiting_commits() -> set[tuple[int, bytes]]:
    """Return the process ID and title of each session that waits for a synchronous standby, without connecting."""
    found = set()
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            if _WAITING_TITLE.match(title := path.read_bytes()):
                found.add((int(path.parent.name), title))
    return found


def is_writable(volume: Volume) -> bool:
    """Return whether a primary is running, without connecting to it."""
    return _read_pid_file(volume)[1] == "ready" and not (volume.data / "standby.signal").exists()


def stop_server(volume: Volume, timeout_s: float) -> None:
    """End all sessions and wait for the server's last checkpoint, as `pg_ctl stop --mode=fast` does."""
    deadline = time.monotonic() + timeout_s
    if pid := _read_pid_file(volume)[0]:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGINT)
        while _read_pid_file(volume)[0] and time.monotonic() < deadline:
            time.sleep(0.1)


def kill_server(volume: Volume) -> None:
    """End the server and all its sessions at once, as `pg_ctl stop --mode=immediate` does."""
    if pid := _read_pid_file(volume)[0]:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGQUIT)
            # The server kills its children after five seconds.
            for _ in range(100):
                time.sleep(0.1)
                os.kill(pid, 0)
            os.kill(pid, signal.SIGKILL)


def prepare_founder(settings: Settings, volume: Volume, is_stopping: Callable[[], bool]) -> None:
    """Initialize the data directory with the image's entrypoint unless it has data, and admit the other members."""
    if volume.data_kind == "none":
        volume.begin_initialization()
        volume.discard_data()
    volume.remove_replication_files()
    options = _format_options({**settings.parameters, "listen_addresses": "", "wal_log_hints": "on"})
    server = subprocess.Popen(["docker-entrypoint.sh", "postgres", *options], stdin=subprocess.DEVNULL)
    try:
        # The entrypoint first runs a temporary server, and then becomes the server itself.
        while _read_pid_file(volume) != (server.pid, "ready"):
            if server.poll() is not None or is_stopping():
                raise MemberError("PostgreSQL did not start. See its messages above.")
            time.sleep(0.1)
        rules = volume.data / "pg_hba.conf"
        if _ACCESS_RULES not in (text := rules.read_text()):
            write_durably(rules, _ACCESS_RULES + text)
        environment = {
            "PGPASSWORD": settings.environment.get("POSTGRES_PASSWORD", ""),
            "ROLE_PASSWORD": settings.derive_secret("postgres"),
        }
        _run_sql(_CREATE_ROLE, f"--username={settings.user}", environment=environment, timeout_s=60)
    finally:
        server.send_signal(signal.SIGINT)
        server.wait()
    volume.finish_initialization()


def _build_tls_parameters(directory: Path) -> dict[str, str]:
    files = [*directory.glob("*.conf"), *directory.glob("*/*.conf")]
    pattern = re.compile(rb"^ *ssl(_key_file)?[ =]", re.MULTILINE)
    if (directory / "server.key").exists() or any(pattern.search(file.read_bytes()) for file in files):
        return {}
    base = TLS_DIRECTORY / "postgres"
    return {"ssl": "on", "ssl_cert_file": f"{base}.crt", "ssl_key_file": f"{base}.key"}


def _format_options(parameters: Mapping[str, str]) -> list[str]:
    return [argument for name, value in parameters.items() for argument in ("-c", f"{name}={value}")]


def _read_pid_file(volume: Volume) -> tuple[int, str]:
    """Return the server's process ID, or 0, and its status. A single-user server writes a negative ID."""
    try:
        lines = (volume.data / "postmaster.pid").read_text().splitlines()
        pid = abs(int(lines[0]))
        os.kill(pid, 0)  # a killed server leaves the file
        return pid, "".join(lines[7:8]).strip()
    except (OSError, IndexError, ValueError):
        return 0, ""


def _run_sql(script: str, *options: str, environment: Mapping[str, str] | None = None, timeout_s: float = 3) -> str:
    connection = (f"--host={SOCKET_DIRECTORY}", f"--username={CLUSTER_ROLE}", "--dbname=postgres", "--no-password")
    argv = ("psql", "--no-psqlrc", "-qAt", "--set=ON_ERROR_STOP=1", *connection, *options)
    return _run(*argv, stdin=script, environment=environment, timeout_s=timeout_s)


def _run(*argv: str, stdin: str = "", environment: Mapping[str, str] | None = None, timeout_s: float = 60) -> str:
    # `pg_controldata` translates its labels.
    variables = {"PATH": os.pathsep.join(os.get_exec_path()), "LC_ALL": "C", **(environment or {})}
    try:
        done = subprocess.run(
            argv, input=stdin, env=variables, capture_output=True, errors="replace", timeout=timeout_s, check=False
        )
    except subprocess.TimeoutExpired:
        raise MemberError(f"{argv[0]} did not finish within {timeout_s} s.") from None
    if done.returncode:
        raise MemberError(f"{argv[0]} failed: {' '.join(done.stderr.split())}")
    return done.stdout
