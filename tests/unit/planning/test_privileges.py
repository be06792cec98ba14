"""Which changes of a privileged component need `app.add_capabilities`."""

from datetime import UTC, datetime
from typing import Any

import pytest

from iarnet.errors import Forbidden
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.planning.privileges import require_approved_privileges

PRIVILEGES = [
    {"capabilities": ["NET_ADMIN"]},
    {"container": {"runtime": "nvidia"}},
    {"container": {"sysctls": {"net.ipv4.ip_forward": "1"}}},
]


def build_revision(image: str = "iarnet/shop:1", **fields: Any) -> Revision:
    components = (Component(name="web", kind="web", image="busybox", **fields),)
    now = datetime.now(UTC)
    return Revision(
        app="shop", number=1, commit="", tree="", components=components, images={"web": image}, created_at=now
    )


def test_default_settings_need_no_approval() -> None:
    container = {"sysctls": {"net.core.somaxconn": "1024"}}
    require_approved_privileges(build_revision(capabilities=["CHOWN"], container=container), [])


@pytest.mark.parametrize("privileges", PRIVILEGES)
def test_approved_component_can_be_scaled_but_not_changed(privileges: dict[str, Any]) -> None:
    approved = [build_revision(**privileges)]
    require_approved_privileges(build_revision(replicas=3, **privileges), approved)
    for revision, known in (
        (approved[0], [build_revision()]),
        (build_revision("iarnet/shop:2", **privileges), approved),
        (build_revision(command=["sh"], **privileges), approved),
        (build_revision(env=[{"name": "LD_PRELOAD", "value": "/x"}], **privileges), approved),
    ):
        with pytest.raises(Forbidden, match=r"app\.add_capabilities"):
            require_approved_privileges(revision, known)
