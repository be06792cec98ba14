"""`iarnet doctor` asks a real engine for the images that the node runs."""

import os
from pathlib import Path

import pytest

from iarnet.cli.doctor.docker import check_docker
from iarnet.cli.doctor.result import DoctorCheckContext
from iarnet.config.settings import load_settings


def test_missing_helper_image_fails_for_an_ordinary_user(
    tmp_path: Path, docker_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    images = {"gateway.image": "localhost:1/none", "volumes.helper_image": "busybox:stable"}
    settings = load_settings(None, {}, {"data_dir": str(tmp_path), "docker.host": docker_url, **images}).settings
    states = {each.name: each.state for each in check_docker(DoctorCheckContext(settings, {}, running=False))}
    assert (states["network helper"], states["volume helper"]) == ("fail", "ok")
