"""Model bindings in plans, configurations and keys. Requests through them are tested end to end."""

from datetime import timedelta

import pytest
from pydantic import ValidationError

from iarnet.data.bindings.connections import build_model_binding
from iarnet.data.configuration.reader import read_configuration
from iarnet.errors import InsufficientCapacity, InvalidInput
from iarnet.inference.workload_keys import verify_workload_key
from iarnet.models.app_configuration import dump_entry, parse_entry
from iarnet.models.model_binding import MODELS_APP, name_model_binding
from iarnet.models.resource_binding import BindingOptions
from iarnet.models.source import GitSource
from iarnet.models.task import TaskSpec
from tests.unit.activities.test_failover import cluster  # noqa: F401 - a fixture
from tests.unit.data.bindings.test_planning import WEB, Node, node  # noqa: F401 - a fixture


def allow_tunnels(node: Node, *, tunnels: bool) -> None:  # noqa: F811
    for id, provider in node.harness.providers.items():
        node.harness.set_info(id, capabilities=provider.info.capabilities.model_copy(update={"tunnels": tunnels}))


async def test_a_key_is_generated_for_one_binding_and_does_not_return_with_the_next(node: Node) -> None:  # noqa: F811
    store, secrets = node.store, node.harness.secrets
    allow_tunnels(node, tunnels=True)
    await node.harness.set_provider_status(one="active", two="active", three="active")
    await node.deploy(WEB)
    binding = await node.bind("", model="org/Tiny")
    await node.repeat()
    assert (await node.get_env())["OPENAI_BASE_URL"] == "http://gateway.iarnet.internal:61999/v1"
    key = await secrets.resolve(binding.env[1]) or ""
    holder = await verify_workload_key(store, secrets, key)
    assert holder
    assert (holder.models, holder.projects, holder.actions) == ({"org/Tiny"}, {"default": {"model.call"}}, set())
    for forged in (key[:-1], f"{key}é", key.replace("app.shop", "task.shop"), key.replace("shop", "other"), ""):
        assert await verify_workload_key(store, secrets, forged) is None

    await store.resource_bindings.delete("shop", binding.resource)
    later = binding.created_at + timedelta(seconds=1)
    await store.resource_bindings.add(build_model_binding(binding, "shop", actor="ada", now=later))
    assert await verify_workload_key(store, secrets, key) is None


async def test_a_provider_without_tunnels_is_refused(node: Node) -> None:  # noqa: F811
    allow_tunnels(node, tunnels=False)
    await node.harness.set_provider_status(one="active", two="active", three="active")
    await node.deploy(WEB)
    await node.bind("", model="org/Tiny")
    with pytest.raises(InsufficientCapacity, match="calls a model, but the provider has no gateway"):
        await node.repeat()


async def test_a_configuration_names_the_model_and_no_resource(node: Node) -> None:  # noqa: F811
    await node.deploy(WEB)
    binding = await node.bind("", model="org/Tiny", prefix="A_")
    configuration, key = await read_configuration(node.store, "shop"), f"bindings.{binding.resource}"
    entry = configuration.list_entries()[key]
    assert (configuration.bound_resources, dump_entry(entry)) == ([], {"model": "org/Tiny", "prefix": "A_"})
    assert parse_entry(key, dump_entry(entry)) == entry
    for name in (MODELS_APP, binding.resource):
        with pytest.raises(InvalidInput, match="reserved"):
            await node.store.apps.create(name, GitSource(url="https://example.com/a.git"))


@pytest.mark.parametrize("model", ["a", "模型", "org/" + "X" * 90, "org/"])
def test_any_model_has_a_valid_binding_name(model: str) -> None:
    assert BindingOptions(model=model).resource == name_model_binding(model) != name_model_binding(f"other/{model}")


def test_options_without_an_effect_are_refused() -> None:
    for options in ({}, {"model": "a", "resource": "main"}, {"model": "a", "read_only": True}):
        with pytest.raises(ValidationError):
            BindingOptions.model_validate(options)
    for fields in ({"type": "vm"}, {"env": {"OPENAI_API_KEY": "x"}}, {"type": "process", "image": ""}):
        with pytest.raises(ValidationError, match="models"):
            TaskSpec.model_validate({"image": "busybox", "command": ["true"], "models": ["a"]} | fields)
