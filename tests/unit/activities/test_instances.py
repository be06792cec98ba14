"""Operations of a superseded change, and operations on a provider without optional protocols."""

from pathlib import Path
from typing import Any

import pytest
from temporalio.testing import ActivityEnvironment

from activities.instances import InstanceActivities
from iarnet.errors import ProviderRefused, StaleEpoch
from iarnet.models.activity_io import OperationInput
from iarnet.models.component import HealthCheck
from iarnet.models.plan import Operation
from iarnet.models.traffic import AppNetwork, ServedPort
from iarnet.providers.capabilities import require_exec
from iarnet.providers.memory.provider import MemoryProvider
from tests.contract.store.builders import GIT, NAME, ManualClock, begin_input, lease, spec
from tests.support.providers.core_provider import CoreProvider
from tests.support.stores import new_store
from tests.support.traffic.gateway_doubles import RecordingGateway, SingleItemRegistry, ignore_expected_events

NETWORK = AppNetwork(addresses=("10.210.8.1",), subnet="10.210.8.0/26")


def operation_input(epoch: int, kind: str, **values: Any) -> OperationInput:
    operation = Operation.model_validate({"id": kind, "kind": kind, "provider_id": "box"} | values)
    return OperationInput(app="shop", deployment_id=f"shop.{epoch}", epoch=epoch, operation=operation)


async def test_stale_operations_do_not_affect_newer_deployment(tmp_path: Path) -> None:
    """The gateway is called before the provider, and only the provider checks epochs itself."""
    store = await new_store(tmp_path / "iarnet.db", ManualClock())
    gateway, provider = RecordingGateway(), MemoryProvider("box", network=NETWORK)
    activities, run = (
        InstanceActivities(
            store,
            SingleItemRegistry(provider),
            SingleItemRegistry(None),
            SingleItemRegistry(gateway),
            ignore_expected_events,
        ),
        ActivityEnvironment().run,
    )
    await store.deployments.begin(begin_input(git=GIT))
    newer = (await store.deployments.begin(begin_input())).epoch
    await store.ledger.reserve([lease(NAME)], {"box": lease(NAME).resources})
    wanted = spec(epoch=newer, health=HealthCheck(type="tcp"))
    await run(activities.serve_app, operation_input(newer, "serve", serves=(ServedPort(component="web", port=80),)))
    await run(activities.deploy_instance, operation_input(newer, "deploy", spec=wanted))
    stale = (
        (activities.serve_app, operation_input(newer - 1, "serve")),
        (activities.remove_instance, operation_input(newer - 1, "remove", instance=NAME)),
        (activities.release_provider, operation_input(newer - 1, "release")),
    )
    for activity, old in stale:
        with pytest.raises(StaleEpoch, match=r"Epoch 1 .* superseded by a newer change \(epoch 2\)"):
            await run(activity, old)
    assert gateway.admitted == {NAME}
    assert [service.port for service in gateway.services] == [80]
    await store.aclose()


async def test_core_protocol_suffices_to_run_an_instance(tmp_path: Path) -> None:
    store = await new_store(tmp_path / "iarnet.db", ManualClock())
    provider: Any = CoreProvider(MemoryProvider("box"))
    registries: list[Any] = [SingleItemRegistry(each) for each in (provider, None, RecordingGateway())]
    activities = InstanceActivities(store, registries[0], registries[1], registries[2], ignore_expected_events)
    run = ActivityEnvironment().run
    epoch = (await store.deployments.begin(begin_input(git=GIT))).epoch
    await store.ledger.reserve([lease(NAME)], {"box": lease(NAME).resources})
    wanted = spec(epoch=epoch, health=HealthCheck(type="tcp"))
    await run(activities.pull_image, operation_input(epoch, "pull", image=wanted.image))
    assert (await run(activities.deploy_instance, operation_input(epoch, "deploy", spec=wanted))).state == "running"
    with pytest.raises(ProviderRefused, match="box does not support application networks"):
        await run(
            activities.serve_app, operation_input(epoch, "serve", serves=(ServedPort(component="web", port=80),))
        )
    with pytest.raises(ProviderRefused, match="box does not support running commands"):
        require_exec(provider)
    await run(activities.remove_instance, operation_input(epoch, "remove", instance=NAME))
    await run(activities.release_provider, operation_input(epoch, "release"))
    assert await provider.list_managed_objects(wanted.owner) == []
    await store.aclose()
