"""What the origin and the adopter of an application may do on an owner."""

from datetime import UTC, datetime
from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.errors import ProviderUnavailable, StaleEpoch
from iarnet.models.control import ControlClaim, ControlEntry, ControlRecord
from iarnet.models.network import Member
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.sharing import join_remote_id
from tests.workflows.owner_node import build_spec, open_owner

pytestmark = pytest.mark.needs("docker")

NOW = datetime(2026, 1, 1, tzinfo=UTC)


async def test_each_controller_reaches_only_its_own_applications(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        # Each name could be that of an instance of the other application.
        adopted, kept = build_spec("web-a"), build_spec("b", app="shop-web")
        origin = await node.get_scope("ann")
        for spec in (adopted, kept):
            await origin.deploy(spec, {})
        admin = Member(id="admin", name="admin", admin=True, expires_at=NOW)
        remote_id = join_remote_id(LOCAL_PROVIDER_ID, origin.scope.origin_id)
        with pytest.raises(ProviderUnavailable):
            await node.sharing.scopes.get_scope(admin, remote_id)
        names = {"origin_name": "ann", "app": "shop", "controller_id": "admin", "controller_name": "admin"}
        claim = ControlClaim.model_validate(
            names | {"origin_id": origin.scope.origin_id, "created_at": NOW, "epoch": 9}
        )

        await node.sharing.controllers.save(
            ControlEntry(record=ControlRecord(claim=claim, certificate="", signature=""))
        )

        adopter = await node.sharing.scopes.get_scope(admin, remote_id)
        for scope, own, other, error in (
            (adopter, adopted, kept, ProviderUnavailable),
            (origin, kept, adopted, StaleEpoch),
        ):
            provider = scope.provider
            assert [each.name for each in await provider.list_instances("")] == [own.name]
            assert {each.app for each in await provider.list_managed_objects("")} == {own.app}
            assert (await scope.deploy(own.model_copy(update={"epoch": 10}), {})).state == "running"
            for call in (
                provider.list_instances("", other.app),
                provider.remove(other.name, 2**50),
                provider.release(other.app, 2**50),
                provider.execute(other.name, ["true"]),
                scope.deploy(other.model_copy(update={"epoch": 2**50}), {}),
            ):
                with pytest.raises(error):
                    await call
        with pytest.raises(ProviderUnavailable):
            await node.sharing.scopes.get_scope(admin.model_copy(update={"id": "rival"}), remote_id)
        assert len(await origin.partition.provider.list_instances(origin.owner)) == 2
