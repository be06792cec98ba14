"""The PostgreSQL servers that IARNet provides accept TLS and plain connections, each with a key of its own."""

from pathlib import Path

from tests.support.node.harness import HTTP, NodeProcess
from tests.support.node.repository import repository

PACKAGE = '{"name": "signups", "scripts": {"start": "node server.js"}, "dependencies": {"pg": "8.13.1"}}'
SERVER = """const { Client } = require("pg");
require("http").createServer(async (request, response) => {
  const ssl = request.url === "/tls" && { rejectUnauthorized: false };
  const client = new Client({ connectionString: process.env.DATABASE_URL, ssl });
  try {
    await client.connect();
    const { rows } = await client.query("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()");
    response.end(`encrypted: ${rows[0].ssl}`);
  } catch (error) {
    response.end(error.message);
  }
  await client.end();
}).listen(process.env.PORT || 3000);
"""
PSQL = 'PGPASSWORD="$POSTGRES_PASSWORD" psql "host=$HOSTNAME user=app sslmode=$0" -Atc "$1"'
KEY = "SELECT md5(pg_read_file(current_setting('ssl_key_file')))"


def query(node: NodeProcess, app: str, component: str, sql: str, mode: str = "require") -> str:
    return node.ok("exec", "-a", app, component, "--", "sh", "-c", PSQL, mode, sql).out.strip()


def test_an_inferred_database_with_data_gains_tls(running: NodeProcess, repositories: Path) -> None:
    source = repository(repositories / "signups", **{"package.json": PACKAGE, "server.js": SERVER})
    running.ok("deploy", source.url, "--name", "signups", "--set", "postgres.command=postgres", timeout_s=300)
    url = running.ok("open", "signups").out.strip()
    assert HTTP.get(f"{url}/tls").text == "The server does not support SSL connections"
    query(running, "signups", "postgres", "CREATE TABLE kept AS SELECT 7", "disable")

    running.ok("deploy", "signups", "--set", "postgres.command=")
    assert [HTTP.get(f"{url}/{path}").text for path in ("tls", "plain")] == ["encrypted: true", "encrypted: false"]
    assert query(running, "signups", "postgres", "TABLE kept") == "7"


def test_managed_databases_have_their_own_keys_and_keep_their_own_settings(running: NodeProcess) -> None:
    for name in ("first", "second"):
        running.ok("resources", "create", "postgres", name)
    assert query(running, "first", "server", KEY) != query(running, "second", "server", KEY)
    query(running, "first", "server", "ALTER SYSTEM SET ssl = off")
    for name in ("first", "second"):
        running.ok("apps", "restart", name)
    assert query(running, "first", "server", "SHOW ssl", "disable") == "off"
    assert query(running, "second", "server", "SHOW ssl") == "on"
