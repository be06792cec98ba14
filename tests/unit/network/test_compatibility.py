"""Messages from a member with a later version."""

import json

import pytest

from iarnet import __version__
from iarnet.errors import InvalidInput
from iarnet.models.control import WitnessQuery
from iarnet.models.network import AdvertisedProvider, NodeInfo
from iarnet.network import gossip_codec
from iarnet.network.compatibility import encode_request, parse_request
from iarnet.network.gossip.messages import Claim, Update
from iarnet.network.gossip_codec import Notary, UnverifiedUpdate, decode_message, encode_message
from tests.support.network.member_credentials import Network


def test_new_option_is_refused_only_if_it_is_used() -> None:
    class LaterQuery(WitnessQuery):
        scope: str = ""

    query = LaterQuery(origin_id="a", app="shop", controller_id="b")
    assert parse_request(WitnessQuery, encode_request(query), "The question").app == "shop"
    with pytest.raises(InvalidInput, match=f"IARNet {__version__}, which lacks the field `scope`") as raised:
        parse_request(WitnessQuery, encode_request(query.model_copy(update={"scope": "s3cret"})), "The question")
    assert "s3cret" not in str(raised.value.details())


def test_description_keeps_everything_that_is_understood(monkeypatch: pytest.MonkeyPatch) -> None:
    credentials = Network().add("later")
    identity = {"id": credentials.member.id, "name": credentials.member.name}
    providers = [
        {"id": "new", "type": "docker", "status": "sleeping", "capabilities": {"workloads": ["wasm"]}},
        {"id": "old", "type": "docker", "shelf": 1, "capabilities": {"workloads": ["wasm", "container", "fpga"]}},
    ]
    described = json.dumps(identity | {"rack": "r1", "providers": providers}).encode()
    monkeypatch.setattr(gossip_codec, "encode_info", lambda _: described)
    notary = Notary(credentials)
    signed = notary.sign_claim(Claim(NodeInfo.model_validate(identity), version=1, incarnation=1))

    update = decode_message(encode_message(Update(entries=(signed,))))
    assert isinstance(update, UnverifiedUpdate)
    entry = notary.verify_entry(update.entries[0])
    assert entry.claim.info.providers == (AdvertisedProvider(id="old", type="docker"),)
    assert described in entry.encoded, "other members get the whole description"
