"""Instance names identify their application and component."""

from itertools import product

from iarnet.planning.desired_state import format_instance_name


def test_no_two_components_share_an_instance_name() -> None:
    names = ["a", "a-a", "a--a", "a-a-a", "a-a--a", "a--a-a", "r1", "a-r1", "r1-0", "a-r1-0"]
    assert len({format_instance_name(app, component, 1, 0) for app, component in product(names, names)}) == 100
    assert format_instance_name("a-shop", "web", 1, 0) == "iarnet-a-shop-web-r1-0"
