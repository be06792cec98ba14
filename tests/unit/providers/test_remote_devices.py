"""The devices that the registration of a remote engine lists."""

from pathlib import Path

import pytest

from iarnet.errors import InvalidInput
from iarnet.models.provider import ProviderInfo, ProviderRegistration
from iarnet.providers.docker.factory import DockerOptions, DockerProviderFactory
from tests.support.providers.provider_harness import PlainSecrets


@pytest.mark.parametrize(
    ("devices", "where"),
    [
        ("[", "config.devices"),
        ("fpga0", "config.devices"),
        ("[{id: fpga0, kind: fpga}]", "config.devices.0.paths"),
        ("[{id: fpga0, kind: fpga, paths: [relative]}]", "config.devices.0.paths.0"),
    ],
)
async def test_invalid_list_is_refused_with_its_place(devices: str, where: str, tmp_path: Path) -> None:
    config = {"insecure": "true", "devices": devices}
    registration = ProviderRegistration(id="box", name="box", type="docker", url="tcp://127.0.0.1:1", config=config)
    factory = DockerProviderFactory("owner", PlainSecrets(), DockerOptions())
    with pytest.raises(InvalidInput) as refused:
        await factory.create_registered(ProviderInfo(id="box", name="box", type="docker"), registration, tmp_path)
    assert refused.value.where == where
