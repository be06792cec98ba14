"""Debian servers that boot systemd, sshd and Docker in systemd-nspawn, and a laptop with only the built packages.

They reach nothing but each other. The laptop's host also runs DNS and Pebble, the certificate authority.
"""

import json
import os
import pty
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

import httpx
import psutil

from iarnet.cli.install.package import select_requirements
from iarnet.traffic.certificates.self_signed import ensure_self_signed
from tests.support.node.harness import until
from tests.support.node.hosts import Host, Internet, create_internet
from tests.support.processes import bind_to_parent
from tests.support.providers.docker_engine import engine_url
from tests.support.providers.sshd import make_key
from tests.support.traffic.pebble_server import find_pebble_programs
from tools.cluster.engines import create_engine, ensure_template
from tools.cluster.hosts import ClusterError, run_program
from tools.cluster.reaper import wait_for_containers
from tools.setup.paths import cache_directory, exclusive_lock
from workers.node import utc_now

ROOT = Path(__file__).parents[3]
DOMAIN, SUDO_PASSWORD = "lab.example", "it's $ecret"
ACME_OPTIONS = (f"-ogateway.acme.directory=https://ca.{DOMAIN}/dir", "-ogateway.acme.ca_bundle=/etc/pebble.pem")
IMAGES = ("busybox:stable", "debian:bookworm-slim")
_SETUP_TIMEOUT_S = 1200
# Its own control groups keep a server's systemd and Docker away from those of this machine.
_BOOT = """
for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/*; do
    mountpoint -q "$hierarchy" && [ -e "$hierarchy/cgroup.procs" ] || continue
    group=$hierarchy/${PWD##*/}
    mkdir -p "$group"
    [ ! -e "$hierarchy/cpuset.cpus" ] || cp "$hierarchy/cpuset.cpus" "$hierarchy/cpuset.mems" "$group"
    echo $$ >"$group/cgroup.procs"
done
mount -t tmpfs tmpfs /run
mount -t overlay -o "lowerdir=$0,upperdir=upper,workdir=work" overlay root
exec systemd-nspawn --quiet --directory=root --register=no --keep-unit --console=pipe --resolv-conf=off \
    --link-journal=no --capability=CAP_NET_ADMIN --system-call-filter='add_key keyctl bpf' "$@" /etc/test-init
"""
_INIT = """#!/bin/sh
for hierarchy in /sys/fs/cgroup/*; do ! mountpoint -q "$hierarchy" || mount -o remount,bind,rw "$hierarchy"; done
exec /sbin/init systemd.mask=systemd-sysctl.service systemd.mask=console-getty.service systemd.mask=timers.target
"""
# Runs the program of its own name from `real`, with the laptop's home and name server.
_LAPTOP_PROGRAM = """#!/bin/sh
export HOME="${0%/bin/*}"
exec unshare -m sh -ec 'mount --bind "$HOME/resolv.conf" /etc/resolv.conf; exec "$@"' sh "$HOME/real/${0##*/}" "$@"
"""


@dataclass
class Server:
    """A server. `ada` needs a password for sudo, `grace` needs none, and `guest` may not use it."""

    name: str
    host: Host
    directory: Path
    argv: list[str]

    def boot(self) -> None:
        environment = os.environ | {"SYSTEMD_NSPAWN_API_VFS_WRITABLE": "network"}
        self.host.power_on()
        with self.host.enter(), (log := self.directory / "boot.log").open("ab") as output:
            self._process = subprocess.Popen(
                self.argv, cwd=self.directory, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        until(lambda: _is_listening(self.host, 22) or self._process.poll() is not None, "sshd listens")
        assert self._process.poll() is None, log.read_text()

    def power_off(self) -> None:
        self.host.power_off()
        self._process.wait(60)
        wait_for_containers(self.directory)
        # Unlike a real machine's, the network stack survives.
        for link in json.loads(self.host.run("ip", "-json", "link", "show", "type", "bridge")):
            self.host.run("ip", "link", "delete", link["ifname"])

    def run(self, *words: str) -> str:
        """Run a program as root on the server's console."""
        (init,) = psutil.Process(self._process.pid).children()
        path = "PATH=/usr/local/bin:/usr/sbin:/usr/bin"
        return run_program(
            "nsenter", f"--target={init.pid}", "--all", "/usr/bin/env", "-i", path, *words, timeout_s=300
        )


class Lab:
    """The laptop, whose home directory is `home`, and its servers."""

    def __init__(self, stack: ExitStack, internet: Internet, home: Path) -> None:
        self._stack, self._internet, self.home = stack, internet, home
        self.host = internet.add_host()
        self._install_client()
        self._start_dns_and_ca()

    def add_server(self, label: str, images: tuple[str, ...] = IMAGES, *, opt: Path | None = None) -> Server:
        """Boot a server whose name resolves, and whose host key the laptop knows. `opt` is copied to its `/opt`."""
        host, name = self._internet.add_host(), f"{label}.{DOMAIN}"
        directory = self._stack.enter_context(create_engine(host, ensure_template(engine_url(), images))).directory
        for each in ("root", "work", "upper/etc/ssh/sshd_config.d"):
            (directory / each).mkdir(parents=True)
        files = {
            "hostname": label,
            "hosts": f"127.0.0.1 localhost\n127.0.1.1 {label}\n",
            "resolv.conf": f"nameserver {self.host.ip}\n",
            "pip.conf": "[global]\nno-index = true\nfind-links = /srv/wheels\n",
            "pebble.pem": (self.home / "pebble.pem").read_text(),
            "ssh/users": (self.home / "key.pub").read_text(),
            "ssh/sshd_config.d/test.conf": "AuthorizedKeysFile /etc/ssh/users\nHostKey /etc/ssh/host\n",
            "test-init": _INIT,
        }
        for path, text in files.items():
            (directory / "upper/etc" / path).write_text(text)
        (directory / "upper/etc/test-init").chmod(0o755)
        if opt:
            _link_tree(opt, directory / "upper/opt")
        with (self.home / "known_hosts").open("a") as known:
            known.write(f"{name},{host.ip} {make_key(directory / 'upper/etc/ssh/host')}")
        self.add_name(name, host)
        system = _run_setup("machine.py", "server").splitlines()[-1]
        mounts = [f"--bind={directory / 'data'}:/var/lib/docker", f"--bind-ro={self._download_wheels()}:/srv/wheels"]
        server = Server(name, host, directory, ["unshare", "--mount", "sh", "-ec", _BOOT, system, *mounts])
        server.boot()
        for user, groups in (("ada", "sudo"), ("grace", ""), ("guest", "")):
            server.run("useradd", "--create-home", f"--groups={groups}", user)
        server.run(
            "sh", "-c", 'echo "ada:$0" | chpasswd; echo "grace ALL=NOPASSWD: ALL" >>/etc/sudoers', SUDO_PASSWORD
        )
        return server

    def install_server(self, label: str, *options: str) -> Server:
        """Boot a server and install a node. It finds its dependencies in a cached release, which saves a minute."""
        system = Path(_run_setup("machine.py", "server").splitlines()[-1]).name
        cached = cache_directory() / f"{system}-{self._download_wheels().name}"
        server = self.add_server(label, opt=cached if cached.exists() else None)
        self.iarnet("node", "install", f"root@{server.name}", "--yes", *options)
        with exclusive_lock("release-cache"):
            if not cached.exists():
                shutil.rmtree(partial := cached.with_suffix(".partial"), ignore_errors=True)
                _link_tree(server.directory / "upper/opt", partial)
                partial.rename(cached)
        return server

    def add_name(self, name: str, host: Host) -> None:
        """Add an address record. `*` stands for all other names."""
        path, body = (
            ("set-default-ipv4", {"ip": host.ip})
            if name == "*"
            else ("add-a", {"host": name, "addresses": [host.ip]})
        )
        with self.host.enter():
            httpx.post(f"http://127.0.0.1:8055/{path}", json=body, trust_env=False).raise_for_status()

    def iarnet(
        self,
        *words: str,
        cwd: Path | None = None,
        fails: bool = False,
        on: dict[str, str | Callable[[], object]] | None = None,
    ) -> str:
        """Run the client in a terminal. Once it prints a key of `on`, type that value, or call it."""
        (keyboard, terminal), output, pending = pty.openpty(), "", dict(on or {})
        environment = {
            "PATH": f"{self.home / 'bin'}:/usr/bin:/bin",
            "NO_COLOR": "1",
            "TERM": "xterm",
            "BROWSER": "true",
        }
        argv = ["setsid", "--ctty", "--wait", "iarnet", *words]
        with self.host.enter():
            process = subprocess.Popen(
                argv, cwd=cwd or self.home, env=environment, stdin=terminal, stdout=terminal, stderr=terminal
            )
        os.close(terminal)
        with suppress(OSError):
            while chunk := os.read(keyboard, 4096):
                output += chunk.decode(errors="replace")
                for reaction in [pending.pop(text) for text in [*pending] if text in output]:
                    os.write(keyboard, f"{reaction}\n".encode()) if isinstance(reaction, str) else reaction()
        status, output = process.wait(60), re.sub(r"\x1b\[[0-9;?]*[A-Za-z]|\r", "", output)
        os.close(keyboard)
        assert (bool(status), pending) == (fails, {}), output
        return output

    def fetch(self, url: str) -> str:
        """Return the body at a URL, or "" if there is an error."""
        with suppress(ClusterError):
            return self.host.run(str(self.home / "bin/curl"), "-fsLm5", "--cacert", str(self.home / "root.pem"), url)
        return ""

    def _install_client(self) -> None:
        home, programs = self.home, self.home / "client/bin"
        _run_setup("distribution.py", "build", str(home / "downloads"))
        (wheel,) = home.glob("downloads/iarnet_client-*.whl")
        uv = shutil.which("uv") or str(cache_directory() / "uv/bin/uv")
        run_program(uv, "venv", "--seed", "--python", sys.executable, str(programs.parent))
        run_program(
            uv, "pip", "install", f"--python={programs.parent}", f"-c{ROOT / 'requirements.lock'}", str(wheel)
        )
        for each in ("bin", "real", ".pki/nssdb"):
            (home / each).mkdir(parents=True)
        for name in ("iarnet", "chromium", "curl"):
            (home / "real" / name).symlink_to(shutil.which(name, path=f"{programs}:/usr/bin") or name)
            (home / "bin" / name).write_text(_LAPTOP_PROGRAM)
        # OpenSSH ignores HOME.
        (home / "bin/ssh").write_text('#!/bin/sh\nexec /usr/bin/ssh -F "$HOME/ssh_config" "$@"\n')
        (home / "ssh_config").write_text(f"IdentityFile {home}/key\nUserKnownHostsFile {home}/known_hosts\n")
        (home / "resolv.conf").write_text(f"nameserver {self.host.ip}\n")
        make_key(home / "key")
        for program in (home / "bin").iterdir():
            program.chmod(0o755)

    def _download_wheels(self) -> Path:
        requirements = "\n".join(select_requirements((ROOT / "requirements.lock").read_text()))
        wheels = cache_directory() / f"wheels-{sha256(requirements.encode()).hexdigest()[:12]}"
        with exclusive_lock("wheels"):
            if not (wheels / "complete").exists():
                (file := self.home / "requirements.txt").write_text(requirements)
                options = (
                    "--no-deps",
                    "--only-binary=:all:",
                    "--python-version=3.11",
                    f"--dest={wheels}",
                    f"-r{file}",
                )
                run_program(str(self.home / "client/bin/pip"), "download", *options, timeout_s=_SETUP_TIMEOUT_S)
                (wheels / "complete").touch()
        return wheels

    def _start_dns_and_ca(self) -> None:
        home, programs, dns = self.home, find_pebble_programs(), f"-dnsserver={self.host.ip}:53"
        ensure_self_signed(home / "pebble.pem", home / "pebble.key", hosts=[f"ca.{DOMAIN}"], now=utc_now())
        listeners = {"listenAddress": ":443", "managementListenAddress": "127.0.0.1:15000", "httpPort": 80}
        keys = {"certificate": "pebble.pem", "privateKey": "pebble.key", "keyAlgorithm": "ecdsa"}
        (home / "pebble.json").write_text(
            json.dumps({"pebble": listeners | keys | {"retryAfter": {"authz": 1, "order": 1}}})
        )
        unused = ("-http01=", "-https01=", "-tlsalpn01=", "-doh=", "-defaultIPv4=", "-defaultIPv6=")
        for name, *options in (("pebble-challtestsrv", *unused), ("pebble", "-config=pebble.json")):
            with self.host.enter(), (home / f"{name}.log").open("wb") as log:
                argv = bind_to_parent(programs / name, dns, *options, signal="KILL")
                process = subprocess.Popen(
                    argv, cwd=home, env=os.environ | {"PEBBLE_VA_NOSLEEP": "1"}, stdout=log, stderr=log
                )
            self._stack.enter_context(process)
            self._stack.callback(process.kill)
        until(lambda: all(_is_listening(self.host, port) for port in (8055, 15000)), "Pebble listens")
        self.add_name(f"ca.{DOMAIN}", self.host)
        root = str(home / "root.pem")
        self.host.run(
            "curl", "-f", "--cacert", str(home / "pebble.pem"), "-o", root, "https://localhost:15000/roots/0"
        )
        run_program("certutil", "-A", "-d", f"sql:{home}/.pki/nssdb", "-n", "Pebble", "-t", "C,,", "-i", root)


@contextmanager
def create_lab(home: Path) -> Iterator[Lab]:
    """Yield a laptop without servers. Skips without root, except in CI."""
    with create_internet() as internet, ExitStack() as stack:
        yield Lab(stack, internet, home)


def _run_setup(script: str, *words: str) -> str:
    return run_program(sys.executable, str(ROOT / "tools/setup" / script), *words, timeout_s=_SETUP_TIMEOUT_S)


def _link_tree(source: Path, target: Path) -> None:
    is_same_disk = source.stat().st_dev == target.parent.stat().st_dev
    options = ("--recursive", "--no-dereference", "--preserve", *(("--link",) if is_same_disk else ()))
    run_program("cp", *options, str(source), str(target), timeout_s=_SETUP_TIMEOUT_S)


def _is_listening(host: Host, port: int) -> bool:
    with host.enter(), socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
