import pytest

from tests.support.providers.docker_engine import engine_url


@pytest.fixture(scope="session")
def docker_url() -> str:
    return engine_url()
