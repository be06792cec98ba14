"""The environment, command and files of a pod. Secret values go into its Secret and never into its spec."""

import base64
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from iarnet.models.component import EnvVar
from iarnet.models.instance import InstanceSpec
from iarnet.models.variables import SECRET_REFERENCE
from iarnet.providers.base import SecretReader
from iarnet.providers.container_inputs import rewrite_fixed_addresses
from iarnet.providers.kubernetes.kinds import Object
from iarnet.secrets.base import resolve_secret_references

PULL_SECRET_KEY = ".dockerconfigjson"


@dataclass
class PodData:
    """The parts of a pod that depend on secrets. `source` names its Secret and its ConfigMap."""

    source: str
    env: list[Object] = field(default_factory=list)
    command: list[str] = field(default_factory=list)
    args: list[str] = field(default_factory=list)
    probe_command: list[str] = field(default_factory=list)
    volumes: list[Object] = field(default_factory=list)
    mounts: list[Object] = field(default_factory=list)
    secret: dict[str, str] = field(default_factory=dict, repr=False)
    config: dict[str, str] = field(default_factory=dict)

    def add_secret_variable(self, name: str, value: str) -> None:
        """Add an environment variable whose value is in the Secret."""
        key = f"env-{len(self.env)}"
        self.secret[key] = value
        self.env.append({"name": name, "valueFrom": {"secretKeyRef": {"name": self.source, "key": key}}})

    def add_pull_credentials(self, docker_config: str) -> None:
        """Make the Secret a pull secret too. `docker_config` has the format of Docker's `config.json`."""
        self.secret[PULL_SECRET_KEY] = docker_config

    @property
    def has_pull_credentials(self) -> bool:
        """Whether the Secret is a pull secret."""
        return PULL_SECRET_KEY in self.secret

    def build_secret(self, metadata: Object) -> Object:
        """Return the manifest of the Secret."""
        kind = "kubernetes.io/dockerconfigjson" if self.has_pull_credentials else "Opaque"
        data = {key: base64.b64encode(value.encode()).decode() for key, value in self.secret.items()}
        return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": kind, "data": data}

    def build_config_map(self, metadata: Object) -> Object:
        """Return the manifest of the ConfigMap."""
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": self.config}


async def resolve_pod_data(
    spec: InstanceSpec, secrets: SecretReader, source: str, addresses: Mapping[int, str]
) -> PodData:
    """Resolve an instance's secrets. `addresses` holds the cluster IP for each index in `spec.gateway_hosts`.

    Raises:
        NotFound: A referenced secret doesn't exist.
    """
    data = PodData(source)
    resolver = _Resolver(spec, secrets, data)
    hosts = {host: index for host, index in spec.gateway_hosts.items() if index in addresses}
    for variable in {variable.name: variable for variable in spec.env}.values():
        if (value := await resolver.resolve(variable)) is None:
            continue
        value = rewrite_fixed_addresses(value, hosts, addresses)
        if _is_secret(variable):
            data.add_secret_variable(variable.name, value)
        else:
            data.env.append({"name": variable.name, "value": _escape(value)})
    entrypoint, command = spec.entrypoint or (), spec.command or ()
    # Kubernetes cannot clear an image's entrypoint, so the command takes its place.
    if spec.entrypoint is not None and not any(entrypoint):
        entrypoint, command = command, ()
    data.command = await resolver.resolve_words(entrypoint)
    data.args = await resolver.resolve_words(command)
    if spec.health and spec.health.type == "command":
        data.probe_command = await resolver.resolve_probe(spec.health.command)
    await resolver.add_files()
    return data


class _Resolver:
    def __init__(self, spec: InstanceSpec, secrets: SecretReader, data: PodData) -> None:
        self._spec = spec
        self._secrets = secrets
        self._data = data

    async def resolve(self, variable: EnvVar) -> str | None:
        value = await self._secrets.resolve(variable)
        return value and await resolve_secret_references(self._secrets.get, self._spec.app, value)

    async def resolve_words(self, words: Sequence[str]) -> list[str]:
        return [f"$({await self._store(word)})" if SECRET_REFERENCE.search(word) else _escape(word) for word in words]

    async def resolve_probe(self, words: Sequence[str]) -> list[str]:
        if not any(map(SECRET_REFERENCE.search, words)):
            return [_escape(word) for word in words]
        # The kubelet expands no secret variable in a probe, so a shell does. Its script has only generated names.
        names = [await self._store(word) for word in words]
        return ["sh", "-c", " ".join(("exec", *(f'"$${name}"' for name in names)))]

    async def add_files(self) -> None:
        for index, file in enumerate(self._spec.files):
            key, variable = f"file-{index}", EnvVar(name="FILE", value=file.value, secret=file.secret)
            content = await self.resolve(variable) or ""
            items = [{"key": key, "path": key, "mode": file.mode & 0o777}]
            if _is_secret(variable):
                self._data.secret[key] = content
                self._data.volumes.append({"name": key, "secret": {"secretName": self._data.source, "items": items}})
            else:
                self._data.config[key] = content
                self._data.volumes.append({"name": key, "configMap": {"name": self._data.source, "items": items}})
            self._data.mounts.append({"name": key, "mountPath": file.path, "subPath": key, "readOnly": True})

    async def _store(self, word: str) -> str:
        """Put a word of a command into the Secret, and return the environment variable that holds it."""
        name = f"IARNET_ARGUMENT_{len(self._data.env)}"
        self._data.add_secret_variable(name, await resolve_secret_references(self._secrets.get, self._spec.app, word))
        return name


def _is_secret(variable: EnvVar) -> bool:
    return bool(variable.secret or SECRET_REFERENCE.search(variable.value or ""))


def _escape(text: str) -> str:
    """Protect text from Kubernetes, which expands `$(NAME)` and reduces `$$` to `$`."""
    return text.replace("$", "$$")
