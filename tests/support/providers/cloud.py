"""Moto's EC2 server, and test hosts that play its instances. Nothing here can reach a real vendor."""

import json
import logging
import subprocess
import threading
from base64 import b64decode
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from typing import Any
from urllib.parse import parse_qs

from werkzeug import Response

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.conftest import skip_missing
from tests.support.node.harness import NodeProcess, until
from tests.support.node.hosts import Host, Internet
from tests.support.providers.docker_engine import engine_url
from tests.support.providers.sshd import SSHD
from tools.cluster.engines import create_engine, ensure_template

REGION, KEY_ID, SECRET_KEY = "us-east-1", "AKIATESTKEY", "the-secret-half-of-the-key"
CREDENTIAL = "credentials/aws"
_IMAGES = ("busybox:stable", "debian:bookworm-slim", HELPER_IMAGE)
# The installer writes to these directories, and finds the engine at its usual path.
_BOOT = """
mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/log; mkdir /run/sshd
ln -s "$PWD/docker.sock" /run/docker.sock
exec "$@"
"""


class Ec2:
    """An EC2 API on a loopback port. Unlike Moto alone, it checks the key's ID.

    Attributes:
        refusal: The error code with which it answers requests for new instances.
        requests: The number of those requests.
        on_change: Called before the response to one that creates or terminates an instance.
    """

    def __init__(self, stack: ExitStack, cidr: str, host: Host | None) -> None:
        import boto3
        from botocore.config import Config
        from moto.ec2 import ec2_backends
        from moto.server import create_backend_app
        from werkzeug.serving import make_server

        self.key_id, self.refusal, self.requests = KEY_ID, "", 0
        self.on_change: Callable[[], None] = lambda: None
        self._enter = host.enter if host else nullcontext
        self._moto = create_backend_app("ec2")
        stack.callback(ec2_backends.reset)
        logging.getLogger("werkzeug").setLevel(logging.WARNING)
        with self._enter():
            server = make_server("127.0.0.1", 0, self._respond, threaded=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.server_close)
        stack.callback(server.shutdown)
        self.url = f"http://127.0.0.1:{server.port}"
        keys = {"aws_access_key_id": "operator", "aws_secret_access_key": "operator"}
        self._client = boto3.client("ec2", REGION, endpoint_url=self.url, config=Config(proxies={}), **keys)
        vpc = self.call("create_vpc", CidrBlock=cidr)["Vpc"]["VpcId"]
        self.subnet = self.call("create_subnet", VpcId=vpc, CidrBlock=cidr)["Subnet"]["SubnetId"]
        images = self.call("describe_images", Owners=["amazon"])["Images"]
        self.image = next(each["ImageId"] for each in images if each["Architecture"] == "x86_64")

    @property
    def settings(self) -> dict[str, Any]:
        """A pool's cloud settings, without the maximum."""
        place = {"vendor": "ec2", "region": REGION, "endpoint": self.url, "subnet": self.subnet}
        return place | {"image": self.image, "size": "t3.small", "price": 36, "credential": CREDENTIAL}

    def call(self, operation: str, **arguments: Any) -> Any:
        """Call the API as the account's owner."""
        with self._enter():
            return getattr(self._client, operation)(**arguments)

    def list_instances(self, *states: str) -> list[Any]:
        """Return the instances in some states, or all that have ever existed."""
        found = (i for each in self.call("describe_instances")["Reservations"] for i in each["Instances"])
        return [each for each in found if not states or each["State"]["Name"] in states]

    def create_pool(self, node: NodeProcess, name: str, *options: str) -> None:
        """Store the credential, and create a pool with the CLI."""
        node.api("PUT", f"/api/v1/secrets/{CREDENTIAL}", {"value": f"{KEY_ID}:{SECRET_KEY}"}).raise_for_status()
        node.ok("providers", "pools", "create", name, *(f"--{k}={v}" for k, v in self.settings.items()), *options)

    def _respond(self, environ: dict[str, Any], start_response: Any) -> Iterable[bytes]:
        signature = environ.get("HTTP_AUTHORIZATION", "")
        (action,) = parse_qs(environ["QUERY_STRING"]).get("Action", [""])
        code = "" if f"={self.key_id}/" in signature or "=operator/" in signature else "AuthFailure"
        if action == "RunInstances":
            self.requests += 1
            code = code or self.refusal
        if code:
            start_response("401 Unauthorized" if code == "AuthFailure" else "400 Bad Request", [])
            error = f"<Error><Code>{code}</Code><Message>The test refuses this</Message></Error>"
            return [f"<Response><Errors>{error}</Errors></Response>".encode()]
        response = Response.from_app(self._moto, environ)
        # Libcloud expects EC2's XML namespace, which ends with a slash. Moto leaves that out.
        response.set_data(response.get_data().replace(b'/doc/2016-11-15"', b'/doc/2016-11-15/"'))
        if action in ("RunInstances", "TerminateInstances"):
            self.on_change()
        return response(environ, start_response)


class Hypervisor:
    """Boots a host with an engine and sshd for each instance, and does what cloud-init does with its keys."""

    def __init__(self, stack: ExitStack, ec2: Ec2, internet: Internet) -> None:
        if SSHD is None:
            skip_missing("sshd (openssh-server)")
        self.has_wrong_host_key = False
        self._ec2, self._internet, self._template = ec2, internet, ensure_template(engine_url(), _IMAGES)
        self._machines: dict[str, ExitStack] = {}
        self._lock = threading.Lock()
        ec2.on_change = self.synchronize
        stack.callback(lambda: [each.close() for each in self._machines.values()])

    def synchronize(self) -> None:
        """Boot the instances that are new, and remove the hosts of those that were terminated."""
        with self._lock:
            running = {each["InstanceId"]: each["PrivateIpAddress"] for each in self._ec2.list_instances("running")}
            for id in self._machines.keys() - running.keys():
                self._machines.pop(id).close()
            for id in running.keys() - self._machines.keys():
                self._machines[id] = ExitStack()
                attribute = self._ec2.call("describe_instance_attribute", InstanceId=id, Attribute="userData")
                if user_data := attribute.get("UserData", {}).get("Value"):
                    self._boot(self._machines[id], running[id], b64decode(user_data).decode())

    def _boot(self, stack: ExitStack, address: str, user_data: str) -> None:
        config, host = json.loads(user_data.removeprefix("#cloud-config\n")), self._internet.add_host()
        host.run("ip", "address", "add", f"{address}/24", "dev", "eth0")
        stack.callback(host.run, "ip", "address", "delete", f"{address}/24", "dev", "eth0")
        engine = stack.enter_context(create_engine(host, self._template))
        engine.start()
        key, users = engine.directory / "host_key", engine.directory / "authorized_keys"
        if self.has_wrong_host_key:
            host.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(key))
        else:
            key.touch(mode=0o600)
            key.write_text(config["ssh_keys"]["ed25519_private"])
        users.write_text("" if config["disable_root"] else "\n".join(config["ssh_authorized_keys"]))
        engine.wait_until_up()
        options = (f"HostKey={key}", f"AuthorizedKeysFile={users}", "StrictModes=no", "UsePAM=no", "PidFile=none")
        argv = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", _BOOT, "sh", str(SSHD)]
        argv += ["-D", "-e", "-f/dev/null", *(f"-o{each}" for each in options)]
        with host.enter(), (engine.directory / "sshd.log").open("wb") as log:
            sshd = stack.enter_context(subprocess.Popen(argv, cwd=engine.directory, stderr=log))
        stack.callback(sshd.kill)
        until(lambda: "listening" in (engine.directory / "sshd.log").read_text(), "sshd listens")


@contextmanager
def run_ec2(cidr: str, host: Host | None = None) -> Iterator[Ec2]:
    """Yield a server whose instances get private addresses in `cidr`. It listens on the loopback of `host`."""
    with ExitStack() as stack:
        yield Ec2(stack, cidr, host)


def get_pool(node: NodeProcess, name: str) -> Any:
    return node.api("GET", f"/api/v1/pools/{name}").raise_for_status().json()
