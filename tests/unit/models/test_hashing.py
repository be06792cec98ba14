"""Golden values of spec hashes and image names. A change here replaces every running instance after an upgrade."""

import hashlib
import json

import pytest
from pydantic import BaseModel, create_model

from iarnet.models.component import BuildSpec, EnvVar, HealthCheck, Volume
from iarnet.models.container import ContainerFile, ContainerOptions, Ulimit
from iarnet.models.devices import DeviceNeeds
from iarnet.models.hashing import HASH_VERSION, HASHED_FIELDS, compute_hash
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.resources import Resources
from iarnet.providers.builds.image_tags import image_name

MODELS = (
    InstanceSpec,
    BuildSpec,
    ContainerOptions,
    DeviceNeeds,
    EnvVar,
    ContainerFile,
    HealthCheck,
    PortBinding,
    Resources,
    Ulimit,
    Volume,
)
NOT_HASHED = {
    BuildSpec: {"is_custom"},
    InstanceSpec: {
        "name",
        "gang",  # follows from the attempt, which the name identifies
        "owner",
        "revision",
        "epoch",
        "gateway_hosts",
        "network_size",
        "max_price",
        "devices",
        "memory_headroom_bytes",
        "project",
        "image_app",
    },
}
SPEC = InstanceSpec(
    name="iarnet-shop-web-r1-0",
    app="shop",
    component="web",
    kind="web",
    owner="owner",
    revision=1,
    replica=0,
    epoch=1,
    image="nginx:stable",
    command=("nginx",),
    env=(EnvVar(name="MODE", value="live"),),
    ports=(PortBinding(port=80, host_port=20000),),
    volumes=(Volume(name="data", path="/data", owner_component="db"),),
    resources=Resources(cpu_millis=250),
    health=HealthCheck(type="http", interval_s=2.5),
    files=(ContainerFile(name="site", path="/etc/site", value="a"),),
    container=ContainerOptions(tty=True, ulimits={"nofile": Ulimit(soft=1, hard=2)}),
)


def test_spec_hash_matches_golden_value() -> None:
    assert SPEC.spec_hash == "c974b0174aeaffd8"


def test_image_name_matches_golden_value() -> None:
    build = BuildSpec(context="web", dockerfile_inline="FROM scratch", args={"A": "1"}, overlay=(("conf", "/etc"),))
    assert image_name("shop", "0" * 64, build, args={"B": "2"}) == "iarnet/shop:c3feb16e37a45147"


def test_defaults_match_golden_value() -> None:
    """Defaults are omitted from the hash, so changing one needs a new `HASH_VERSION`."""
    defaults = {
        f"{model.__name__}.{name}": field.default
        for model in MODELS
        for name, field in model.model_fields.items()
        if not field.is_required() and field.default and not isinstance(field.default, BaseModel)
        if name not in NOT_HASHED.get(model, ())
    }
    digest = hashlib.sha256(json.dumps(defaults, sort_keys=True).encode()).hexdigest()[:16]
    assert (HASH_VERSION, digest) == (2, "8b352bd12b06a036")


@pytest.mark.parametrize("model", MODELS)
def test_every_field_is_hashed_or_explicitly_excluded(model: type[BaseModel]) -> None:
    assert set(HASHED_FIELDS[model.__name__]) == set(model.model_fields) - NOT_HASHED.get(model, set())


def test_new_field_changes_the_hash_only_when_set(monkeypatch: pytest.MonkeyPatch) -> None:
    before = compute_hash(Resources(cpu_millis=250))
    extended = create_model("Resources", __base__=Resources, fpga=(int, 0))
    monkeypatch.setitem(HASHED_FIELDS, "Resources", (*HASHED_FIELDS["Resources"], "fpga"))
    assert compute_hash(extended(cpu_millis=250)) == before
    assert compute_hash(extended(cpu_millis=250, fpga=1)) != before
