"""The setup of a member's container, before its supervisor starts."""

import os
import pwd
import shutil
import signal
import sys

from .settings import POSTGRES_PORT, RUNTIME_DIRECTORY, SOCKET_DIRECTORY
from .volume import Volume

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)


def prepare_container(volume: Volume) -> None:
    """Hand the directories to the user `postgres`, become that user, and make sure that orphans are reaped."""
    os.umask(0o077)
    for directory in (volume.data, volume.state, SOCKET_DIRECTORY):
        directory.mkdir(parents=True, exist_ok=True)
    if os.getuid() == 0:
        _drop_privileges(volume)
    volume.data.chmod(0o700)
    # Patroni removes the data directory before a clone.
    os.chdir("/")
    shutil.rmtree(RUNTIME_DIRECTORY, ignore_errors=True)
    RUNTIME_DIRECTORY.mkdir()
    (SOCKET_DIRECTORY / f".s.PGSQL.{POSTGRES_PORT}.lock").unlink(missing_ok=True)
    if os.getpid() == 1 and (child := os.fork()):
        _run_init(child)


def _drop_privileges(volume: Volume) -> None:
    user = pwd.getpwnam("postgres")
    for top in (volume.data, volume.state):
        if top.stat().st_uid != user.pw_uid:
            for path in (*top.rglob("*"), top):
                os.chown(path, user.pw_uid, user.pw_gid, follow_symlinks=False)
    for directory in (volume.data.parent, SOCKET_DIRECTORY):
        os.chown(directory, user.pw_uid, user.pw_gid)
    os.setgroups([])
    os.setgid(user.pw_gid)
    os.setuid(user.pw_uid)


def _run_init(child: int) -> None:
    """Forward stop signals and reap orphans until the child exits. Patroni detaches the server from itself."""
    for number in STOP_SIGNALS:
        signal.signal(number, lambda received, _: os.kill(child, received))
    while True:
        pid, status = os.wait()
        if pid == child:
            sys.exit(abs(os.waitstatus_to_exitcode(status)))
