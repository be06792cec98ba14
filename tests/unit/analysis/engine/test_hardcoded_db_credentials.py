"""Databases that code looks for on its author's machine, and tables that people load by hand."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component

NODE = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "%s": "1"}}'
SERVES = "require('express')().listen(4321)\n"
TABLE = "CREATE DATABASE shop;\nUSE shop;\nCREATE TABLE `goods` (id INT);\nINSERT INTO goods VALUES (1);\n"


def parts(files: dict[str, str]) -> tuple[str, Component]:
    """The recipe of the program, and its database."""
    components = analyze(MemoryTree(files)).components
    recipe = next(c.build.dockerfile_inline or "" for c in components if c.build)
    return recipe, next(c for c in components if c.kind == "database")


def env(component: Component) -> dict[str, str | None]:
    return {variable.name: variable.value for variable in component.env}


@pytest.mark.parametrize(
    ("path", "code"),
    [
        ("index.php", "<?php\n$db = new mysqli('localhost', 'root', '', 'shop');"),
        ("index.php", "<?php\ndefine('DB_HOST', 'localhost'); define('DB_USER', 'root'); define('DB_NAME', 'shop');"
         "define('DB_PASS', ''); $db = new mysqli(DB_HOST, DB_USER, DB_PASS, DB_NAME);"),
        ("index.php", "<?php\n$db = new PDO('mysql:host=localhost;dbname=shop;charset=utf8', 'root', '');"),
        ("a.js", SERVES + "require('mysql2').createConnection({host: 'localhost', user: 'root', password: '',"
         " database: 'shop'})"),
    ],
)  # fmt: skip
def test_a_login_in_code_is_that_of_the_database(path: str, code: str) -> None:
    manifest = {"package.json": NODE % "mysql2"} if path == "a.js" else {}
    recipe, database = parts({path: code, **manifest})
    assert f'RUN ["sed", "-i", "2s/localhost/mysql/g; 2s/127[.]0[.]0[.]1/mysql/g", "./{path}"]\n' in recipe
    assert env(database) == {"MYSQL_ALLOW_EMPTY_PASSWORD": "yes", "MYSQL_DATABASE": "shop"}


def test_an_address_in_code() -> None:
    code = f"{SERVES}mongoose.connect('mongodb://127.0.0.1:27017/shop')"
    recipe, database = parts({"package.json": NODE % "mongoose", "a.js": code})
    assert 'RUN ["sed", "-i", "2s/localhost/mongo/g; 2s/127[.]0[.]0[.]1/mongo/g", "./a.js"]\n' in recipe
    assert env(database) == {}


def test_where_the_program_itself_listens_is_no_database() -> None:
    login = "mysql.createConnection({host: 'localhost', user: 'root', password: 'a', database: 'shop'})"
    code = f"{login}\nconst hostname = '127.0.0.1'\n{SERVES}"
    recipe, _ = parts({"package.json": NODE % "mysql2", "a.js": code})
    assert 'RUN ["sed", "-i", "1s/localhost/mysql/g; 1s/127[.]0[.]0[.]1/mysql/g", "./a.js"]\n' in recipe
    login = "db = mysql.connector.connect(host='localhost', user='root', password='a', database='shop')"
    code = f"app = flask.Flask('a')\n{login}\napp.run(host='127.0.0.1')"
    recipe, _ = parts({"requirements.txt": "flask\nmysql-connector-python", "app.py": code})
    assert 'RUN ["sed", "-i", "2s/localhost/mysql/g; 2s/127[.]0[.]0[.]1/mysql/g", "./app.py"]\n' in recipe


def test_a_name_that_only_the_tables_have() -> None:
    code = (
        f"{SERVES}const open = (name) => mysql.createConnection({{host: 'localhost', user: 'root', database: name}})"
    )
    _, database = parts({"package.json": NODE % "mysql2", "a.js": code, "db/shop.sql": TABLE})
    assert env(database)["MYSQL_DATABASE"] == "shop"


def test_where_a_setting_says_it_code_stays() -> None:
    code = f"{SERVES}mongoose.connect(process.env.MONGO_URI || 'mongodb://localhost:27017/shop')"
    recipe, database = parts({"package.json": NODE % "mongoose", "a.js": code})
    assert "sed" not in recipe
    assert "MONGO_INITDB_ROOT_PASSWORD" in env(database)


def test_tables_that_are_there_as_sql_are_made() -> None:
    others = {"db/backup/old.sql": TABLE, "db/more.sql": "INSERT INTO goods VALUES (2);"}
    _, database = parts({"package.json": NODE % "mysql2", "a.js": SERVES, "db/shop.sql": TABLE, **others})
    assert [file.path for file in database.files] == [
        "/docker-entrypoint-initdb.d/00-shop.sql",
        "/docker-entrypoint-initdb.d/01-more.sql",
        "/etc/mysql/conf.d/go-on.cnf",
    ]
    made = database.files[0].value or ""
    assert "USE" not in made
    assert "CREATE TABLE IF NOT EXISTS `goods`" in made


def test_migrations_make_them_otherwise() -> None:
    files = {"package.json": NODE % "pg", "a.js": SERVES, "shop.sql": TABLE, "prisma/schema.prisma": ""}
    files["package.json"] = files["package.json"].replace(
        '"express"', '"prisma": "6", "@prisma/client": "6", "express"'
    )
    assert parts({**files, "prisma/migrations/1/migration.sql": TABLE})[1].files == ()


def test_nodes_first_driver_gets_a_server_that_it_can_log_in_to() -> None:
    assert parts({"package.json": NODE % "mysql", "a.js": SERVES})[1].image == "mariadb:11"
    assert parts({"package.json": NODE % "mysql2", "a.js": SERVES})[1].image == "mysql:8"


def test_scripts_beside_a_plain_front_page_are_run() -> None:
    component = analyze(MemoryTree({"index.html": "", "send.php": "<?php mail('a', 'b', 'c');"})).components[0]
    assert (component.language, component.kind) == ("php", "web")


@pytest.mark.parametrize(
    ("driver", "address", "given"),
    [
        ("github.com/go-sql-driver/mysql", "me:x@tcp(127.0.0.1:3306)/shop", {"MYSQL_PASSWORD": "x"}),
        ("github.com/jackc/pgx/v5", "postgres://me:x@localhost:5432/shop", {"POSTGRES_DB": "shop"}),
        ("github.com/lib/pq", "host=localhost port=5432 user=me password=x dbname=shop", {"POSTGRES_PASSWORD": "x"}),
    ],
)
def test_addresses_as_go_has_them(driver: str, address: str, given: dict[str, str]) -> None:
    main = f'package main\n\nfunc main() {{\n\topen("postgres", "{address}")\n\thttp.ListenAndServe(":80", nil)\n}}\n'
    main = main.replace('"postgres"', '"mysql"') if "mysql" in driver else main
    recipe, database = parts({"go.mod": f"module shop\n\nrequire {driver} v1.0.0\n", "main.go": main})
    assert f"4s/localhost/{database.name}/g" in recipe
    assert given.items() <= env(database).items()


def test_a_compose_file_whose_database_is_on_its_authors_machine() -> None:
    """It gets one, with the login of the example; one that leads elsewhere is believed."""
    compose = "services:\n  app:\n    build: .\n    ports: ['80:80']\n    env_file: .env\n"
    files = {"docker-compose.yml": compose, "Dockerfile": "FROM php:8.3-apache\nCOPY . .\n", "shop.sql": TABLE}
    files["index.php"] = "<?php new PDO('mysql:host=' . getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASS'));"
    _, database = parts({**files, ".env.example": "DB_HOST=localhost\nDB_NAME=shop\nDB_USER=ann\nDB_PASS=secret\n"})
    assert {"MYSQL_DATABASE": "shop", "MYSQL_USER": "ann", "MYSQL_PASSWORD": "secret"}.items() <= env(
        database
    ).items()
    assert database.files
    elsewhere = {**files, ".env.example": "DB_HOST=db.example.org\nDB_USER=ann\n"}
    assert [component.name for component in analyze(MemoryTree(elsewhere)).components] == ["app"]


def test_an_example_that_leads_a_container_to_itself() -> None:
    compose = (
        "services:\n  db:\n    image: mysql:8\n    environment: {MYSQL_ROOT_PASSWORD: secret}\n"
        "  app:\n    build: .\n    ports: ['80:80']\n    environment:\n      DB_HOST: $DB_HOST\n"
        "      DATABASE_URL: mysql://root:secret@localhost:3307/shop\n      APP_HOST: localhost\n"
    )
    files = {"docker-compose.yml": compose, "Dockerfile": "FROM php:8.3-apache\nCOPY . .\n", "index.php": "<?php"}
    components = analyze(MemoryTree({**files, ".env": "DB_HOST=localhost\n"})).components
    given = env(next(component for component in components if component.name == "app"))
    assert given == {"DB_HOST": "db", "DATABASE_URL": "mysql://root:secret@db:3306/shop", "APP_HOST": "localhost"}
