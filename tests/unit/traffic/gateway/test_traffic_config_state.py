"""The gateway finds an endpoint's application at any moment."""

from iarnet.models.traffic import Endpoint
from iarnet.traffic.gateway.traffic_config_state import EMPTY_TRAFFIC_CONFIG, TrafficConfigState


def test_instance_is_found_while_a_new_configuration_is_applied() -> None:
    state = TrafficConfigState()
    endpoint = Endpoint(app="shop", component="web", instance="old", provider_id="local", address="192.0.2.1")
    state.mark_applied("shop", EMPTY_TRAFFIC_CONFIG.with_endpoint(endpoint))

    before = state.pop_applied("shop")
    assert state.app_of("old") == "shop"

    state.mark_applied("shop", EMPTY_TRAFFIC_CONFIG, before)
    assert state.app_of("old") is None
