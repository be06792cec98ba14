"""The copy of a store to PostgreSQL, and the configuration that selects it, without a running node."""

import asyncio
import json
from collections.abc import Iterator
from contextlib import aclosing
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest
from typer.testing import CliRunner, Result

from iarnet.config.file_update import set_config_keys
from iarnet.config.settings import parse_config_file
from iarnet.errors import InvalidConfig
from iarnet.models.node_process import NodeRecord
from iarnet.store.factory import open_store
from tests.contract.store.builders import GIT
from tests.integration.data.test_node_backups import create_node, read_error
from tests.support import postgres
from tests.support.cli import app as program
from workers.process.data_directory import lock_data_directory

now = partial(datetime.now, UTC)


@pytest.fixture
def url() -> Iterator[str]:
    with postgres.temporary_cluster() as server:
        yield f"{server}/postgres"


@pytest.mark.needs("postgresql")
def test_unused_copy_is_replaced_and_a_used_one_is_not(url: str, tmp_path: Path) -> None:
    data, sqlite = tmp_path / "data", f"sqlite:///{tmp_path}/data/iarnet.db"

    def migrate(target: str = url, *words: str, **environ: str) -> Result:
        environ |= {"HOME": str(tmp_path), "IARNET_DATA_DIR": str(data)}
        arguments = ["--json", "node", "migrate", target, *words]
        return CliRunner().invoke(program, arguments, env=environ, catch_exceptions=False)

    def go_back() -> None:
        (data / "config.before-migration.yaml").replace(data / "config.yaml")
        with pytest.raises(InvalidConfig, match="has moved to PostgreSQL"):
            asyncio.run(open_store(sqlite, now))
        (data / "iarnet.db.migrated").rename(data / "iarnet.db")

    async def lead(database_url: str) -> None:
        async with aclosing(await open_store(database_url, now)) as store:
            await store.processes.initialize_node(NodeRecord(name="one"))
            assert await store.processes.acquire("process", await store.processes.read())
            assert [app.name for app in await store.apps.list()] == ["shop"]

    async def finish_changes() -> None:
        async with aclosing(await open_store(sqlite, now)) as store:
            await store.apps.delete("shop")
            await store.apps.create("shop", GIT)

    with lock_data_directory(data):
        asyncio.run(create_node(data))
    asyncio.run(lead(sqlite))
    assert read_error(migrate("sqlite:///other.db")) == "InvalidInput"
    assert read_error(migrate(url, "-o", "tasks.directory=/mnt")) == "InvalidInput"
    assert read_error(migrate(PGPASSWORD="secret")) == "InvalidInput"
    assert read_error(migrate(IARNET_DATABASE_URL=sqlite)) == "InvalidConfig"
    assert "change of shop" in migrate().stderr
    asyncio.run(finish_changes())

    for _ in range(2):
        assert json.loads((done := migrate()).stdout or "{}").get("rows"), done.stderr
        go_back()
    asyncio.run(lead(url))
    assert "not empty" in migrate().stderr
    assert "postgresql" not in (data / "config.yaml").read_text()


@pytest.mark.parametrize("text", ["", "temporal:\n  port: 1", '{"temporal": {"port": 1}}', "temporal: {address: a}"])
def test_keys_are_set_in_any_style_of_file(text: str, tmp_path: Path) -> None:
    file = tmp_path / "config.yaml"
    before = {key: entry.value for key, entry in parse_config_file(file, text).items()}
    values = {"database_url": "postgresql://a:%23'@b/c", "temporal.address": "t:7233", "temporal.tls.enabled": True}
    after = parse_config_file(file, set_config_keys(file, text, values))
    assert {key: entry.value for key, entry in after.items()} == before | values
