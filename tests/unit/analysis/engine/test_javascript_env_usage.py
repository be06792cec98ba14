"""Environment variables whose purpose is inferred from how JavaScript code uses them."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

MANIFEST = (
    '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "mongoose": "8", "jsonwebtoken": "9"}}'
)
CODE = """
const token = jwt.sign({ id: user.id, name: user.name }, process.env.PHRASE, { expiresIn: process.env.LASTS });
mongoose.connect(
  process.env.DBHOST, {});
require('express')().listen(4321)
"""


def test_detects_signing_key_and_connection_url() -> None:
    analysis = analyze(InMemorySourceTree({"package.json": MANIFEST, "a.js": CODE}))
    api = next(c for c in analysis.components if c.build)
    env = {variable.name: (variable.value, variable.secret) for variable in api.env}
    assert env["PHRASE"] == ("{secret}", "keys/phrase")
    assert env["LASTS"] == (None, None)
    assert env["DBHOST"] == ("mongodb://app:{secret}@mongo:27017/app?authSource=admin", "mongo/password")


def test_allows_all_hosts_where_supported() -> None:
    code = "const all = process.env.BOARD_ALLOWED_HOSTS === '*'; require('express')().listen(4321)"
    manifest = MANIFEST.replace("mongoose", "next-auth")
    [found] = analyze(InMemorySourceTree({"package.json": manifest, "a.js": code})).components
    env = {variable.name: variable.value for variable in found.env}
    assert (env["BOARD_ALLOWED_HOSTS"], env["AUTH_TRUST_HOST"]) == ("*", "true")


def test_launcher_manifest_is_not_a_component() -> None:
    start = '{"scripts": {"start": "%s"}, "devDependencies": {"concurrently": "9"}}'
    program = {"api/package.json": MANIFEST, "api/a.js": CODE}
    for script in ("npm --prefix api start", "concurrently 'npm --prefix api start'", "cd api && npm start"):
        analysis = analyze(InMemorySourceTree({"package.json": start % script, **program}))
        assert [c.name for c in analysis.components if c.build] == ["api"], script


def test_detects_connection_url_in_deno() -> None:
    code = (
        "import { MongoClient } from 'https://deno.land/x/mongo@v0.31.1/mod.ts'\nconst client = new MongoClient()\n"
        "await client.connect(Deno.env.get('PLACE')!)\nDeno.serve({ port: 8000 }, () => new Response('a'))\n"
    )
    found = {component.name: component for component in analyze(InMemorySourceTree({"main.ts": code})).components}
    assert {v.name: v.value for v in found["api"].env}["PLACE"].startswith("mongodb://")


def test_replaces_guessable_key() -> None:
    compose = "services: {api: {build: ., environment: {PHRASE: secret-value, JWT_SECRET: a1b2c3, LASTS: 1d}}}"
    files = {
        "package.json": MANIFEST,
        "a.js": CODE,
        "Dockerfile": "FROM node\nCMD node a.js",
        "compose.yaml": compose,
    }
    api = next(c for c in analyze(InMemorySourceTree(files)).components if c.build)
    env = {variable.name: (variable.value, variable.secret) for variable in api.env}
    assert env["PHRASE"] == ("{secret}", "keys/phrase")
    assert env["JWT_SECRET"] == ("a1b2c3", None)


def mongo_envs(code: str) -> tuple[dict[str, str | None], dict[str, str | None]]:
    """Return the environments of a project with this code and of the database that is added for it."""
    files = {"package.json": MANIFEST, "a.js": f"{code}\nrequire('express')().listen(4321)\n"}
    api, database = sorted(
        analyze(InMemorySourceTree(files)).components, key=lambda component: component.build is None
    )
    return {v.name: v.value for v in api.env}, {v.name: v.value for v in database.env}


@pytest.mark.parametrize(
    "code",
    [
        "const uri = process.env.ATLAS || ''\nconst client = new MongoClient(uri, {})",
        "const config = { db: process.env.ATLAS }\nmongoose.connect(config.db)",
        "const { ATLAS } = process.env\nmongoose\n  .connect(ATLAS)",
        "mongoose\n  .connect(process.env.ATLAS)",
        "const DB = process.env.ATLAS.replace('<PASSWORD>', process.env.PASSWORD)\nmongoose.connect(DB)",
    ],
)
def test_follows_url_through_a_variable(code: str) -> None:
    assert mongo_envs(code)[0]["ATLAS"] == "mongodb://app:{secret}@mongo:27017/app?authSource=admin"


@pytest.mark.parametrize(
    "code",
    [
        "mongoose.connect(`${process.env.MONGODB_URI}/${NAME}`)",
        "mongoose.connect(process.env.MONGODB_URI + '/shop')",
        "const uri = `${process.env.MONGODB_URI}/shop`\nmongoose.connect(uri)",
    ],
)
def test_appended_database_name_disables_auth(code: str) -> None:
    api, database = mongo_envs(code)
    assert api["MONGODB_URI"] == "mongodb://mongo:27017"
    assert database == {"MONGO_INITDB_DATABASE": "app"}


def test_database_matches_url_assembled_from_parts() -> None:
    code = "const { DB_PORT, DB_NAME } = process.env\nconst url = `mongodb://${process.env.DB_HOST}:${DB_PORT}/${DB_NAME}`"
    api, database = mongo_envs(f"{code}\nmongoose.connect(url)")
    assert (api["DB_HOST"], api["DB_PORT"], api["DB_NAME"]) == ("mongo", "27017", "app")
    assert database == {"MONGO_INITDB_DATABASE": "app"}
    code = "const { DB_HOST, DB_USER, DB_PASSWORD, DB_NAME } = process.env\nmongoose.connect(url(DB_HOST))"
    api, database = mongo_envs(code)
    assert (api["DB_USER"], api["DB_PASSWORD"], api["DB_NAME"]) == ("app", "{secret}", "admin")
    assert mongo_envs(f"{code}\nconst options = '?authSource=admin'")[0]["DB_NAME"] == "app"


def test_warns_about_hardcoded_atlas_cluster() -> None:
    code = "mongoose.connect('mongodb+srv://me:secret@shop.ab1cd.mongodb.net/a')\nrequire('express')().listen(4321)\n"
    for text, warned in ((code, True), (f"// {code}", False), (f"{code}\nprocess.env.MONGO_URI", False)):
        warnings = analyze(InMemorySourceTree({"package.json": MANIFEST, "a.js": text})).warnings
        assert any("shop.ab1cd.mongodb.net" in w.message and "secret" not in w.message for w in warnings) == warned


def test_transactions_enable_replica_set() -> None:
    schema = 'datasource db {\n  provider = "mongodb"\n  url = env("DATABASE_URL")\n}\n'
    manifest = MANIFEST.replace("mongoose", "@prisma/client")
    server = "require('express')().listen(4321)\n"
    session = f"mongoose.connect(process.env.DATABASE_URL)\nsession.startTransaction()\n{server}"
    for files in (
        {"package.json": manifest, "prisma/schema.prisma": schema, "a.js": server},
        {"package.json": MANIFEST, "a.js": session},
    ):
        found = {component.name: component for component in analyze(InMemorySourceTree(files)).components}
        assert found["mongo"].command == ("mongod", "--replSet", "rs0")
        assert "rs.initiate" in " ".join(found["mongo"].health.command)
        env = {v.name: v.value for name, c in found.items() if name != "mongo" for v in c.env}
        assert env["DATABASE_URL"] == "mongodb://mongo:27017/app?directConnection=true"


def test_replica_set_requires_direct_connection_for_all_clients() -> None:
    """Otherwise a client discovers the members and gets the database's own loopback address."""
    with_url = "mongoose.connect(process.env.MONGO_URI)\nrequire('express')().listen(4321)\n"
    parts = with_url.replace("process.env.MONGO_URI", "`mongodb://${process.env.MONGO_HOST}/shop`")
    for other, command in ((with_url, ("mongod", "--replSet", "rs0")), (parts, None)):
        files = {f"{name}/package.json": MANIFEST for name in ("one", "two")}
        files |= {"one/a.js": f"{with_url}session.startTransaction()\n", "two/a.js": other}
        found = {component.name: component for component in analyze(InMemorySourceTree(files)).components}
        assert found["mongo"].command == command
        addresses = [v.value or "" for c in found.values() for v in c.env if v.name == "MONGO_URI"]
        assert addresses
        assert all(address.endswith("?directConnection=true") == bool(command) for address in addresses)


def test_prisma_url_variable_can_have_any_name() -> None:
    schema = 'datasource db {\n  provider = "postgresql"\n  url = env("PLACE")\n  directUrl = env("DIRECT_URL")\n}\n'
    manifest = MANIFEST.replace("mongoose", "@prisma/client")
    code = "require('express')().listen(4321)"
    files = {"package.json": manifest, "a.js": code, "prisma/schema.prisma": schema}
    api = next(c for c in analyze(InMemorySourceTree(files)).components if c.build)
    env = {variable.name: variable.value for variable in api.env}
    assert env["PLACE"] == env["DIRECT_URL"] == "postgresql://app:{secret}@postgres:5432/app"


def test_neon_driver_gets_no_local_database() -> None:
    code = "neon(process.env.DATABASE_URL!)\nrequire('express')().listen(4321)"
    manifest = MANIFEST.replace("mongoose", "@neondatabase/serverless")
    analysis = analyze(InMemorySourceTree({"package.json": manifest, "a.ts": code, "a.js": code}))
    [api] = analysis.components
    assert next(variable for variable in api.env if variable.name == "DATABASE_URL").required
    assert [warning.code for warning in analysis.warnings] == ["external-database"]
    both = manifest.replace('"express"', '"pg": "8", "express"')
    assert len(analyze(InMemorySourceTree({"package.json": both, "a.js": code})).components) == 2
