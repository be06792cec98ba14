"""The programs of the cluster. The first node also runs the control plane, DNS and the registry."""

import hashlib
import io
import json
import platform
import shutil
import socket
import ssl
import subprocess
import tarfile
import time
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, cast

from tools.cluster.hosts import ClusterError, Host, run_program
from tools.cluster.kubernetes.certificates import Authority

_POD_SUBNETS, _SERVICE_SUBNET, _API_SERVICE_IP = "10.133.0.0/16", "10.134.0.0/16", "10.134.0.1"
_SANDBOX_IMAGE = "iarnet.invalid/pause:1"
_CONTROL_GROUPS = Path("/sys/fs/cgroup")
# The kubelet has no option for this path, so all nodes share it.
_DEVICE_PLUGIN_SOCKET = Path("/var/lib/kubelet/device-plugins/kubelet.sock")
_RESTART_DELAY_S = 0.5
_TIMEOUT_S = 240


class Components:
    """Starts the programs of one cluster. Their state is in `data`, whose name is also their control group's."""

    def __init__(self, hosts: Sequence[Host], machine_ip: str, *, data: Path, logs: Path) -> None:
        self._nodes = {f"node-{number}": host for number, host in enumerate(hosts, 1)}
        self._pod_subnets = {name: f"10.133.{number}.0/24" for number, name in enumerate(self._nodes, 1)}
        self._first = hosts[0]
        self._machine_ip = machine_ip
        self._data = data
        self._logs = logs
        self._server = f"https://{self._first.ip}:6443"
        self._authority = Authority(data / "pki", self._server)
        self._pki = self._authority.directory
        self._processes: dict[str, subprocess.Popen[bytes]] = {}
        self.kubeconfig = self._authority.issue_kubeconfig("admin", "admin", "system:masters")
        self._tls = ssl.create_default_context(cafile=self._pki / "ca.crt")
        self._tls.load_cert_chain(self._pki / "admin.crt", self._pki / "admin.key")
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self._registry_port = listener.getsockname()[1]
        self.registry = f"localhost:{self._registry_port}"

    def start(self) -> None:
        """Start everything and wait until pods can run. Raises `ClusterError` with the end of a program's log."""
        self._start_api_server()
        self._start_registry()
        sandbox_image = _write_sandbox_image(self._data / "pause.tar")
        for name in self._nodes:
            self._configure_network(name)
            self._start_runtime(name, sandbox_image)
        self._wait_for("kube-apiserver", partial(self._get, f"{self._server}/readyz"))
        self._start_controllers()
        self._start_dns()
        for name in self._nodes:
            self._start_kubelet(name)
            self._start_proxy(name)
        account = f"{self._server}/api/v1/namespaces/default/serviceaccounts/default"
        self._wait_for("kube-controller-manager", partial(self._get, account))
        for name, host in self._nodes.items():
            self._wait_for(f"{name}-kubelet", partial(self._is_schedulable, name))
            self._wait_for(f"{name}-kube-proxy", partial(self._get, f"http://{host.ip}:10256/healthz"))
        self._wait_for("coredns", partial(self._get, f"http://{self._first.ip}:8181/ready"))
        self._wait_for("registry", partial(self._get, f"http://127.0.0.1:{self._registry_port}/v2/"))
        self._wait_for("mirror", partial(self._get, f"http://{self._first.ip}:5000/v2/"))

    def supervise_api_server(self) -> None:
        """Restart the API server whenever it ends, as the kubelet does on a real control plane. Never returns."""
        while True:
            process = self._processes["kube-apiserver"]
            process.wait()
            time.sleep(_RESTART_DELAY_S)
            self._spawn("kube-apiserver", self._first, *cast("tuple[str, ...]", process.args))

    def _start_api_server(self) -> None:
        self._spawn("etcd", self._first, "etcd", f"--data-dir={self._data / 'etcd'}")
        names = ("kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local")
        hosts = (*names, self._first.ip, _API_SERVICE_IP)
        self._authority.issue_certificate("server", "kube-apiserver", "system:masters", hosts)
        self._authority.issue_certificate("tokens", "service-accounts")
        options = {
            "etcd-servers": "http://127.0.0.1:2379",
            "advertise-address": self._first.ip,
            "service-cluster-ip-range": _SERVICE_SUBNET,
            "client-ca-file": self._pki / "ca.crt",
            "tls-cert-file": self._pki / "server.crt",
            "tls-private-key-file": self._pki / "server.key",
            "service-account-issuer": "https://kubernetes.default.svc",
            "service-account-key-file": self._pki / "tokens.crt",
            "service-account-signing-key-file": self._pki / "tokens.key",
            "authorization-mode": "Node,RBAC",
            "kubelet-certificate-authority": self._pki / "ca.crt",
            "kubelet-client-certificate": self._pki / "server.crt",
            "kubelet-client-key": self._pki / "server.key",
            "kubelet-preferred-address-types": "InternalIP",
            # The cache needs progress notifications, which etcd 3.4.16 cannot send on request.
            "watch-cache": "false",
        }
        self._spawn("kube-apiserver", self._first, "kube-apiserver", *_format_options(options))

    def _start_controllers(self) -> None:
        manager = {
            "service-account-private-key-file": self._pki / "tokens.key",
            "root-ca-file": self._pki / "ca.crt",
            "flex-volume-plugin-dir": self._data / "volume-plugins",
            "feature-gates": "WatchListClient=false",  # needs the watch cache
            # A busy machine delays the kubelets' heartbeats, and pods must not be evicted for that.
            "node-monitor-grace-period": "10m",
        }
        common = {"kubeconfig": self.kubeconfig, "leader-elect": "false", "secure-port": 0}
        common |= {"kube-api-qps": 500, "kube-api-burst": 1000}
        for program, options in (("kube-controller-manager", manager), ("kube-scheduler", {})):
            self._spawn(program, self._first, program, *_format_options({**common, **options}))

    def _start_dns(self) -> None:
        corefile = self._data / "Corefile"
        plugin = f'kubernetes cluster.local in-addr.arpa {{\n kubeconfig "{self.kubeconfig}"\n}}'
        corefile.write_text(f".:53 {{\nbind {self._first.ip}\nerrors\nready\n{plugin}\n}}\n")
        self._spawn("coredns", self._first, "coredns", "-conf", str(corefile))

    def _start_registry(self) -> None:
        """Start two servers on one store: Docker allows plain HTTP only on loopback, which the nodes cannot reach."""
        servers = (("registry", None, f"127.0.0.1:{self._registry_port}"), ("mirror", self._first, ":5000"))
        for name, host, address in servers:
            storage = {"filesystem": {"rootdirectory": str(self._data / "registry")}}
            settings = {"version": "0.1", "log": {"level": "warn"}, "http": {"addr": address}, "storage": storage}
            self._spawn(name, host, "docker-registry", "serve", _write_json(self._data / f"{name}.json", settings))

    def _configure_network(self, name: str) -> None:
        host = self._nodes[name]
        host.run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.bridge.bridge-nf-call-iptables=1")
        # There is no default route, so nothing leaves the machine. Service addresses need a route to reach NAT.
        host.run("ip", "route", "add", _SERVICE_SUBNET, "dev", "eth0")
        for other in self._nodes.keys() - {name}:
            host.run("ip", "route", "add", self._pod_subnets[other], "via", self._nodes[other].ip)
        # The machine has no route to pods, whose addresses are the same in every cluster.
        host.run("iptables", "--wait", "-t", "nat", "-A", "POSTROUTING", "-d", self._machine_ip, "-j", "MASQUERADE")
        addresses = {
            "type": "host-local",
            "dataDir": str(self._data / name / "addresses"),
            "ranges": [[{"subnet": self._pod_subnets[name]}]],
            "routes": [{"dst": "0.0.0.0/0"}],
        }
        bridge = {"type": "bridge", "bridge": "cni0", "isGateway": True, "hairpinMode": True, "ipam": addresses}
        plugins = [bridge, {"type": "portmap", "capabilities": {"portMappings": True}}]
        network = {"cniVersion": "0.4.0", "name": name, "plugins": plugins}
        _write_json(self._data / name / "cni" / "pods.conflist", network)

    def _start_runtime(self, name: str, sandbox_image: Path) -> None:
        directory = self._data / name
        for registry in (self.registry, "docker.io"):
            (directory / "registries" / registry).mkdir(parents=True)
            # containerd 1.6 ignores a file without a table of hosts.
            mirror = f'server = "http://{self._first.ip}:5000"\n[host]\n'
            (directory / "registries" / registry / "hosts.toml").write_text(mirror)
        settings = directory / "containerd.toml"
        settings.write_text(f"""
            version = 2
            root = "{directory}/containerd"
            state = "/run/{name}"
            grpc.address = "/run/{name}.sock"
            [plugins."io.containerd.internal.v1.opt"]
            path = "{directory}/opt"
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "{_SANDBOX_IMAGE}"
            # Root may lack CAP_SYS_RESOURCE, without which runc cannot lower the score.
            restrict_oom_score_adj = true
            registry.config_path = "{directory}/registries"
            cni.bin_dir = "/usr/lib/cni"
            cni.conf_dir = "{directory}/cni"
        """)
        self._spawn(f"{name}-containerd", self._nodes[name], "containerd", f"--config={settings}")
        load = ("ctr", f"--address=/run/{name}.sock", "--namespace=k8s.io", "images", "import", str(sandbox_image))
        self._wait_for(f"{name}-containerd", partial(run_program, *load))

    def _start_kubelet(self, name: str) -> None:
        host, directory = self._nodes[name], self._data / name
        _create_control_group(self._data.name)
        _create_control_group(f"{self._data.name}/{name}")
        kubeconfig = self._authority.issue_kubeconfig(name, f"system:node:{name}", "system:nodes", (host.ip,))
        settings = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "containerRuntimeEndpoint": f"unix:///run/{name}.sock",
            "cgroupDriver": "cgroupfs",
            "cgroupRoot": f"/{self._data.name}/{name}",
            "failSwapOn": False,
            "authentication": {"x509": {"clientCAFile": str(self._pki / "ca.crt")}},
            "tlsCertFile": str(self._pki / f"{name}.crt"),
            "tlsPrivateKeyFile": str(self._pki / f"{name}.key"),
            "clusterDomain": "cluster.local",
            "clusterDNS": [self._first.ip],
            "resolvConf": "",
            # The disk is the machine's, and may be nearly full for other reasons.
            "imageGCHighThresholdPercent": 100,
            "evictionHard": {"memory.available": "100Mi", "nodefs.available": "100Mi", "imagefs.available": "100Mi"},
            "registryPullQPS": 0,
            # A test with a small image must not wait for the large image of another.
            "serializeImagePulls": False,
            "podLogsDir": str(directory / "logs"),
            "volumePluginDir": str(directory / "volume-plugins"),
            "nodeStatusUpdateFrequency": "5s",
        }
        options = {
            "config": _write_json(directory / "kubelet.json", settings),
            "kubeconfig": kubeconfig,
            "root-dir": directory / "kubelet",
            "hostname-override": name,
            "node-ip": host.ip,
        }
        _DEVICE_PLUGIN_SOCKET.unlink(missing_ok=True)
        self._spawn(f"{name}-kubelet", host, "kubelet", *_format_options(options))
        # A kubelet removes the socket and then binds it. Of two that do so at the same time, one exits.
        self._wait_for(f"{name}-kubelet", _DEVICE_PLUGIN_SOCKET.exists)

    def _start_proxy(self, name: str) -> None:
        options = {
            "kubeconfig": self.kubeconfig,
            "hostname-override": name,
            "bind-address": self._nodes[name].ip,
            "healthz-bind-address": "0.0.0.0:10256",
            "cluster-cidr": _POD_SUBNETS,
            # The size of the connection table is a setting of the whole machine.
            "conntrack-max-per-core": 0,
            "conntrack-tcp-timeout-established": "0s",
            "conntrack-tcp-timeout-close-wait": "0s",
        }
        self._spawn(f"{name}-kube-proxy", self._nodes[name], "kube-proxy", *_format_options(options))

    def _is_schedulable(self, name: str) -> bool:
        node = json.loads(self._get(f"{self._server}/api/v1/nodes/{name}"))
        conditions = {condition["type"]: condition["status"] for condition in node["status"].get("conditions", ())}
        return conditions.get("Ready") == "True" and not node["spec"].get("taints")

    def _get(self, url: str) -> bytes:
        handlers = (urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self._tls))
        with urllib.request.build_opener(*handlers).open(url, timeout=10) as response:
            return bytes(response.read())

    def _spawn(self, name: str, host: Host | None, *argv: str) -> None:
        """Start a program on a host, or in the machine's network."""
        mode = "ab" if name in self._processes else "wb"
        with (host or Host("/proc/thread-self/ns/net")).enter(), (self._logs / f"{name}.log").open(mode) as log:
            self._processes[name] = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/")

    def _wait_for(self, name: str, is_ready: Callable[[], object]) -> None:
        deadline = time.monotonic() + _TIMEOUT_S
        while True:
            with suppress(OSError, ClusterError):
                if is_ready():
                    return
            exited = [other for other, process in self._processes.items() if process.poll() is not None]
            if exited or time.monotonic() > deadline:
                failed = exited[0] if exited else name
                lines = (self._logs / f"{failed}.log").read_text(errors="replace").splitlines()
                raise ClusterError("\n".join([f"{failed} did not start:", *lines[-15:]]))
            time.sleep(0.2)


def _create_control_group(path: str) -> None:
    """Create a control group in the hierarchy of version 2, or in every hierarchy of version 1."""
    is_unified = (_CONTROL_GROUPS / "cgroup.controllers").exists()
    for root in [_CONTROL_GROUPS] if is_unified else [file.parent for file in _CONTROL_GROUPS.glob("*/cgroup.procs")]:
        group = root / path
        group.mkdir(exist_ok=True)
        if is_unified:
            controllers = (group / "cgroup.controllers").read_text().split()
            (group / "cgroup.subtree_control").write_text(" ".join(f"+{name}" for name in controllers))
        elif root.name == "cpuset":
            for name in ("cpuset.cpus", "cpuset.mems"):
                (group / name).write_text((root / name).read_text())


def _write_sandbox_image(path: Path) -> Path:
    """Write an archive in the format of `docker save`, with the machine's static BusyBox in place of `pause`."""
    layer = _create_archive({"sleep": Path(shutil.which("busybox") or "busybox").read_bytes()})
    settings = {
        "os": "linux",
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "config": {"Entrypoint": ["/sleep", "2147483647"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [_SANDBOX_IMAGE], "Layers": ["layer.tar"]}]
    documents = {"config.json": json.dumps(settings).encode(), "manifest.json": json.dumps(manifest).encode()}
    path.write_bytes(_create_archive({"layer.tar": layer, **documents}))
    return path


def _create_archive(files: Mapping[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def _write_json(path: Path, document: Any) -> str:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(document))
    return str(path)


def _format_options(options: Mapping[str, object]) -> list[str]:
    return [f"--{name}={value}" for name, value in options.items()]
