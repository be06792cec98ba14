"""Hard-coded localhost database credentials, and SQL init scripts."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

NODE = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "%s": "1"}}'
SERVER = "require('express')().listen(4321)\n"
TABLE = "CREATE DATABASE shop;\nUSE shop;\nCREATE TABLE `goods` (id INT);\nINSERT INTO goods VALUES (1);\n"


def dockerfile_and_database(files: dict[str, str]) -> tuple[str, Component]:
    """Return the project's generated Dockerfile and its database."""
    components = analyze(InMemorySourceTree(files)).components
    dockerfile = next(c.build.dockerfile_inline or "" for c in components if c.build)
    return dockerfile, next(c for c in components if c.kind == "database")


def env(component: Component) -> dict[str, str | None]:
    return {variable.name: variable.value for variable in component.env}


@pytest.mark.parametrize(
    ("path", "code"),
    [
        ("index.php", "<?php\n$db = new mysqli('localhost', 'root', '', 'shop');"),
        ("index.php", "<?php\ndefine('DB_HOST', 'localhost'); define('DB_USER', 'root'); define('DB_NAME', 'shop');"
         "define('DB_PASS', ''); $db = new mysqli(DB_HOST, DB_USER, DB_PASS, DB_NAME);"),
        ("index.php", "<?php\n$db = new PDO('mysql:host=localhost;dbname=shop;charset=utf8', 'root', '');"),
        ("a.js", SERVER + "require('mysql2').createConnection({host: 'localhost', user: 'root', password: '',"
         " database: 'shop'})"),
    ],
)  # fmt: skip
def test_database_adopts_hardcoded_credentials(path: str, code: str) -> None:
    manifest = {"package.json": NODE % "mysql2"} if path == "a.js" else {}
    dockerfile, database = dockerfile_and_database({path: code, **manifest})
    assert rf'RUN ["sed", "-i", "2s/\\blocalhost\\b/mysql/g", "./{path}"]' in dockerfile
    assert env(database) == {"MYSQL_ALLOW_EMPTY_PASSWORD": "yes", "MYSQL_DATABASE": "shop"}


def test_patches_hardcoded_url() -> None:
    code = f"{SERVER}mongoose.connect('mongodb://127.0.0.1:27017/shop')"
    dockerfile, database = dockerfile_and_database({"package.json": NODE % "mongoose", "a.js": code})
    assert r'RUN ["sed", "-i", "2s/\\b127\\.0\\.0\\.1\\b/mongo/g", "./a.js"]' in dockerfile
    assert env(database) == {}


def test_bind_address_is_not_patched() -> None:
    login = "mysql.createConnection({host: 'localhost', user: 'root', password: 'a', database: 'shop'})"
    code = f"{login}\nconst hostname = '127.0.0.1'\n{SERVER}"
    dockerfile, _ = dockerfile_and_database({"package.json": NODE % "mysql2", "a.js": code})
    assert r'RUN ["sed", "-i", "1s/\\blocalhost\\b/mysql/g", "./a.js"]' in dockerfile
    login = "db = mysql.connector.connect(host='localhost', user='root', password='a', database='shop')"
    code = f"app = flask.Flask('a')\n{login}\napp.run(host='127.0.0.1')"
    dockerfile, _ = dockerfile_and_database({"requirements.txt": "flask\nmysql-connector-python", "app.py": code})
    assert r'RUN ["sed", "-i", "2s/\\blocalhost\\b/mysql/g", "./app.py"]' in dockerfile


def test_takes_database_name_from_sql_file() -> None:
    code = (
        f"{SERVER}const open = (name) => mysql.createConnection({{host: 'localhost', user: 'root', database: name}})"
    )
    _, database = dockerfile_and_database({"package.json": NODE % "mysql2", "a.js": code, "db/shop.sql": TABLE})
    assert env(database)["MYSQL_DATABASE"] == "shop"


def test_code_that_reads_the_url_from_env_is_not_patched() -> None:
    code = f"{SERVER}mongoose.connect(process.env.MONGO_URI || 'mongodb://localhost:27017/shop')"
    dockerfile, database = dockerfile_and_database({"package.json": NODE % "mongoose", "a.js": code})
    assert "sed" not in dockerfile
    assert "MONGO_INITDB_ROOT_PASSWORD" in env(database)


def test_adds_sql_files_as_init_scripts() -> None:
    others = {"db/backup/old.sql": TABLE, "db/more.sql": "INSERT INTO goods VALUES (2);"}
    _, database = dockerfile_and_database(
        {"package.json": NODE % "mysql2", "a.js": SERVER, "db/shop.sql": TABLE, **others}
    )
    assert [file.path for file in database.files] == [
        "/docker-entrypoint-initdb.d/00-shop.sql",
        "/docker-entrypoint-initdb.d/01-more.sql",
        "/etc/mysql/conf.d/ignore-errors.cnf",
    ]
    script = database.files[0].value or ""
    assert "USE" not in script
    assert "CREATE TABLE IF NOT EXISTS `goods`" in script


def test_adds_no_init_scripts_with_migrations() -> None:
    files = {"package.json": NODE % "pg", "a.js": SERVER, "shop.sql": TABLE, "prisma/schema.prisma": ""}
    files["package.json"] = files["package.json"].replace(
        '"express"', '"prisma": "6", "@prisma/client": "6", "express"'
    )
    assert dockerfile_and_database({**files, "prisma/migrations/1/migration.sql": TABLE})[1].files == ()


def test_legacy_node_mysql_driver_gets_mariadb() -> None:
    assert dockerfile_and_database({"package.json": NODE % "mysql", "a.js": SERVER})[1].image == "mariadb:11"
    assert dockerfile_and_database({"package.json": NODE % "mysql2", "a.js": SERVER})[1].image == "mysql:8"


def test_php_scripts_next_to_static_index_are_executed() -> None:
    component = analyze(InMemorySourceTree({"index.html": "", "send.php": "<?php mail('a', 'b', 'c');"})).components[
        0
    ]
    assert (component.language, component.kind) == ("php", "web")


@pytest.mark.parametrize(
    ("driver", "address", "expected"),
    [
        ("github.com/go-sql-driver/mysql", "me:x@tcp(127.0.0.1:3306)/shop", {"MYSQL_PASSWORD": "x"}),
        ("github.com/jackc/pgx/v5", "postgres://me:x@localhost:5432/shop", {"POSTGRES_DB": "shop"}),
        ("github.com/lib/pq", "host=localhost port=5432 user=me password=x dbname=shop", {"POSTGRES_PASSWORD": "x"}),
    ],
)
def test_go_connection_strings(driver: str, address: str, expected: dict[str, str]) -> None:
    main = f'package main\n\nfunc main() {{\n\topen("postgres", "{address}")\n\thttp.ListenAndServe(":80", nil)\n}}\n'
    main = main.replace('"postgres"', '"mysql"') if "mysql" in driver else main
    dockerfile, database = dockerfile_and_database(
        {"go.mod": f"module shop\n\nrequire {driver} v1.0.0\n", "main.go": main}
    )
    host = r"127\\.0\\.0\\.1" if "mysql" in driver else "localhost"
    assert rf"4s/\\b{host}\\b/{database.name}/g" in dockerfile
    assert expected.items() <= env(database).items()


def test_adds_database_that_compose_expects_on_localhost() -> None:
    """A database is added with the example's credentials. An external host is left alone."""
    compose = "services:\n  app:\n    build: .\n    ports: ['80:80']\n    env_file: .env\n"
    files = {"docker-compose.yml": compose, "Dockerfile": "FROM php:8.3-apache\nCOPY . .\n", "shop.sql": TABLE}
    files["index.php"] = "<?php new PDO('mysql:host=' . getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASS'));"
    _, database = dockerfile_and_database(
        {**files, ".env.example": "DB_HOST=localhost\nDB_NAME=shop\nDB_USER=ann\nDB_PASS=secret\n"}
    )
    assert {"MYSQL_DATABASE": "shop", "MYSQL_USER": "ann", "MYSQL_PASSWORD": "secret"}.items() <= env(
        database
    ).items()
    assert database.files
    elsewhere = {**files, ".env.example": "DB_HOST=db.example.org\nDB_USER=ann\n"}
    assert [component.name for component in analyze(InMemorySourceTree(elsewhere)).components] == ["app"]


def test_points_localhost_variables_at_declared_database() -> None:
    compose = (
        "services:\n  db:\n    image: mysql:8\n    environment: {MYSQL_ROOT_PASSWORD: secret}\n"
        "  app:\n    build: .\n    ports: ['80:80']\n    environment:\n      DB_HOST: $DB_HOST\n"
        "      DATABASE_URL: mysql://root:secret@localhost:3307/shop\n      APP_HOST: localhost\n"
    )
    files = {"docker-compose.yml": compose, "Dockerfile": "FROM php:8.3-apache\nCOPY . .\n", "index.php": "<?php"}
    components = analyze(InMemorySourceTree({**files, ".env": "DB_HOST=localhost\n"})).components
    values = env(next(component for component in components if component.name == "app"))
    assert values == {"DB_HOST": "db", "DATABASE_URL": "mysql://root:secret@db:3306/shop", "APP_HOST": "localhost"}
