"""Names and labels of Kubernetes objects. No other module derives them.

A name is a readable prefix and a hash. The hash covers the owner, so installations in one cluster don't collide,
and it keeps names distinct after they are shortened to a DNS label.
"""

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from iarnet.models.instance import InstanceSpec
from iarnet.models.workload import TASK_APP, is_task_app

OWNER_LABEL = "iarnet.owner"
APP_LABEL = "iarnet.app"
PROJECT_LABEL = "iarnet.project"
"""On the objects of a task, its project. A NetworkPolicy admits only the pods of the same one."""
COMPONENT_LABEL = "iarnet.component"
NAME_LABEL = "iarnet.name"
"""Selects the objects of one instance. Its value is shortened if necessary; `NAME_ANNOTATION` has the full name."""
REVISION_LABEL = "iarnet.revision"
REPLICA_LABEL = "iarnet.replica"
TRAFFIC_LABEL = "iarnet.traffic"
"""On the objects that carry an application's traffic, the ID of the provider whose gateway manages them."""
ADDRESS_INDEX_LABEL = "iarnet.address-index"
"""On a component's Service, the index by which `InstanceSpec.gateway_hosts` refers to its cluster IP."""
GATEWAY_LABEL = "iarnet.gateway"
"""Marks the objects of an application's gateway pod. They belong to no instance, and only `gateway_pods` sets it."""
KIND_LABEL = "app.kubernetes.io/component"
"""On the objects of an instance, its kind. The run of a job has `job`, whatever the kind of its component."""
ADMITTED_LABEL = "iarnet.admitted"
"""Services select only the pods on which this is `true`. See `traffic_admission`."""

NAME_ANNOTATION = "iarnet.name"
"""The name of the instance, or the key of the volume, that an object belongs to."""

SEED_ANNOTATION = "iarnet.seed"
"""Marks an object that IARNet creates and deletes, but whose content another controller maintains."""

CREDENTIAL_ANNOTATION = "iarnet.credential-project"
"""On a pull secret, the project whose credential it holds, unless that is the default project."""

CONTAINER_NAME = "main"
"""The container of a pod that runs the instance."""
COPY_CONTAINER_NAME = "copy-files"
"""The init container that gives empty volumes the image's files."""
INPUT_CONTAINER_NAME = "stage-inputs"
"""The init container that receives a task's input files."""
INDEX_CONTAINER_NAME = "index-files"
"""The init container that records the files in a task's working directory."""
OUTPUT_CONTAINER_NAME = "export-outputs"
"""The container from which a task's output files are read."""

MAX_LABEL_LENGTH = 63
# A StatefulSet appends 11 characters to its name for the label `controller-revision-hash`.
_MAX_CONTROLLER_LENGTH = 52
_HASH_LENGTH = 8
_DNS_LABEL = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_LABEL_VALUE = re.compile(r"([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?")


@dataclass(frozen=True)
class KubernetesNames:
    """Builds the object names and labels of the installation `owner`.

    Attributes:
        shared_namespace: The one namespace that holds all applications. If empty, each has a namespace of its own.
    """

    owner: str
    shared_namespace: str = ""

    def namespace(self, app: str) -> str:
        """Return the namespace of an application."""
        return self.shared_namespace or self._build(f"iarnet-{app}", "namespace", app)

    def controller(self, instance: str) -> str:
        """Return the name of an instance's Deployment, StatefulSet or Job, and of its Secret and ConfigMap."""
        return self._build(instance.removeprefix("iarnet-"), "instance", instance, length=_MAX_CONTROLLER_LENGTH)

    def claim(self, app: str, key: str) -> str:
        """Return the name of the PersistentVolumeClaim of the volume `{component}/{volume}`."""
        return self._build(f"{app}-{key}", "volume", app, key)

    def volume_label(self, app: str, key: str) -> str:
        """Return the key of the label that the pods which mount a volume have."""
        return f"volume.iarnet/{self.claim(app, key)}"

    def service(self, app: str, host: str) -> str:
        """Return the name of the Service for a component or alias.

        This is `host` itself if the application has its own namespace and `host` is a valid Service name, so that
        cluster DNS resolves it.
        """
        if not self.shared_namespace and is_service_name(host):
            return host
        return self._build(f"{app}-{host}", "service", app, host)

    def app_object(self, app: str, *parts: str) -> str:
        """Return the name of any other object of an application, such as `app_object("shop", "web", "public")`."""
        return self._build("-".join((app, *parts)), "object", app, *parts)

    def provider_object(self, *parts: str) -> str:
        """Return the name of an object that belongs to no application, such as `provider_object("gateway")`."""
        return self._build("-".join(("iarnet", *parts)), "provider", *parts)

    def selector(self, app: str = "", component: str = "", *, instance: str = "") -> dict[str, str]:
        """Return the labels that select the owner's objects, or those of one application, component or instance."""
        values = {OWNER_LABEL: self.owner, APP_LABEL: app, COMPONENT_LABEL: component, NAME_LABEL: instance}
        return {key: to_label_value(value) for key, value in values.items() if value}

    def task_selector(self, project: str) -> dict[str, str]:
        """Return the labels that select the pods of a project's tasks."""
        return self.selector(TASK_APP) | {PROJECT_LABEL: project}

    def gateway_selector(self, app: str) -> dict[str, str]:
        """Return the labels that select an application's gateway pod."""
        return self.selector(app) | {GATEWAY_LABEL: "envoy"}

    def labels(self, app: str = "", component: str = "") -> dict[str, str]:
        """Return the labels of an object: its selector and the recommended `app.kubernetes.io` labels.

        See https://kubernetes.io/docs/concepts/overview/working-with-objects/common-labels/.
        """
        recommended = {
            "managed-by": "iarnet",
            "part-of": app,
            "name": component or app,
            "instance": f"{app}-{component}" if component else app,
        }
        labels = {f"app.kubernetes.io/{key}": to_label_value(value) for key, value in recommended.items() if value}
        return labels | self.selector(app, component)

    def instance_labels(self, spec: InstanceSpec) -> dict[str, str]:
        """Return the labels of an instance's controller, pods, Secret and ConfigMap."""
        return self.labels(spec.app, spec.component) | {
            KIND_LABEL: spec.kind,
            "app.kubernetes.io/version": f"r{spec.revision}",
            NAME_LABEL: to_label_value(spec.name),
            REVISION_LABEL: str(spec.revision),
            REPLICA_LABEL: str(spec.replica),
            **(self.task_selector(spec.project) if is_task_app(spec.app) else {}),
        }

    def owns(self, manifest: Mapping[str, Any]) -> bool:
        """Return whether an object has the owner's label. Other objects must never be changed or deleted."""
        return bool((manifest["metadata"].get("labels") or {}).get(OWNER_LABEL) == to_label_value(self.owner))

    def belongs_to(self, manifest: Mapping[str, Any], app: str) -> bool:
        """Return whether an object is one of the owner's application `app`.

        Its name does not prove that: the hash is short enough for a repository to choose names that collide.
        """
        return self.owns(manifest) and manifest["metadata"]["labels"].get(APP_LABEL, "") == to_label_value(app)

    def _build(self, readable: str, *identity: str, length: int = MAX_LABEL_LENGTH) -> str:
        return _append_hash(readable, "\n".join((self.owner, *identity)), length)


def build_port_name(port: int, transport: str) -> str:
    """Return the name of a port in containers and Services, such as `tcp-8080`."""
    return f"{transport}-{port}"


def is_dns_label(name: str) -> bool:
    """Return whether a name is an RFC 1123 label, as namespaces and host names must be."""
    return _DNS_LABEL.fullmatch(name) is not None


def is_service_name(name: str) -> bool:
    """Return whether a name is an RFC 1035 label, as the name of a Service must be."""
    return is_dns_label(name) and name[0].isalpha()


def is_label_value(value: str) -> bool:
    """Return whether Kubernetes accepts a string as the value of a label."""
    return _LABEL_VALUE.fullmatch(value) is not None


def to_label_value(value: str) -> str:
    """Return a string unchanged if it is a valid label value, and otherwise shortened and with a hash."""
    return value if is_label_value(value) else _append_hash(value, value, MAX_LABEL_LENGTH)


def _append_hash(readable: str, identity: str, length: int) -> str:
    """Return an RFC 1035 label of at most `length` characters."""
    prefix = "-".join(re.findall(r"[a-z0-9]+", readable.lower()))
    prefix = prefix if prefix[:1].isalpha() else f"x{prefix}"
    digest = hashlib.sha256(identity.encode()).hexdigest()[:_HASH_LENGTH]
    return f"{prefix[: length - _HASH_LENGTH - 1].rstrip('-')}-{digest}"
