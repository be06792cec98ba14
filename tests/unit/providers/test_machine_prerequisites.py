"""The prerequisites of a machine that is registered over SSH."""

import pytest

from iarnet.providers.docker.machine import list_missing_prerequisites

_BARE = {"system": "Linux", "user": "ana", "dockerd": "", "memory_kib": "4000000", "disk_kib": "9000000"}
_READY = _BARE | {"socket": "present", "access": "granted"}


@pytest.mark.parametrize(
    ("facts", "needs"),
    [
        (_READY, []),
        ({}, ["Linux with a POSIX shell"]),
        (_BARE | {"disk_kib": "1024"}, ["Docker Engine", "1Gi of free disk space (it has 1Mi)"]),
        (_BARE | {"dockerd": "/usr/bin/dockerd"}, ["a running Docker engine at /s"]),
        (_BARE | {"socket": "present"}, ["access to /s for the user ana"]),
        (_READY | {"memory_kib": "131072", "disk_kib": "?"}, ["256Mi of memory (it has 128Mi)"]),
    ],
)
def test_everything_that_is_missing_is_listed(facts: dict[str, str], needs: list[str]) -> None:
    assert [each.need for each in list_missing_prerequisites(facts, "/s")] == needs
