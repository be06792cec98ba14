"""Connection variables that Java frameworks read implicitly."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

MAIN = "class App { public static void main(String[] a) {} }"
SPRING = "org.springframework.boot:spring-boot-starter-web"
MONGO = "mongodb://app:{secret}@mongo:27017/app?authSource=admin"
LOGIN = {"USERNAME": "app", "PASSWORD": "{secret}"}


def java_env(*dependencies: str, code: str = "", **resources: str) -> dict[str, str | None]:
    """Return the environment of a project with these dependencies and resource files (such as `application_yml`)."""
    listed = "".join(
        f"<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId></dependency>"
        for group, _, artifact in (name.partition(":") for name in dependencies)
    )
    files = {
        "pom.xml": f"<project><dependencies>{listed}</dependencies></project>",
        "src/main/java/App.java": MAIN + code,
    }
    files |= {f"src/main/resources/{name.replace('_', '.')}": text for name, text in resources.items()}
    program = next(one for one in analyze(InMemorySourceTree(files)).components if one.language == "java")
    return {variable.name: variable.value for variable in program.env}


@pytest.mark.parametrize(
    ("dependencies", "expected"),
    [
        ((SPRING, "org.postgresql:postgresql"), {"SPRING_DATASOURCE_URL": "jdbc:postgresql://postgres:5432/app"}),
        (
            (SPRING, "org.mariadb.jdbc:mariadb-java-client"),
            {"SPRING_DATASOURCE_URL": "jdbc:mariadb://mysql:3306/app"},
        ),
        ((SPRING, "com.mysql:mysql-connector-j"), {"SPRING_DATASOURCE_URL": "jdbc:mysql://mysql:3306/app"}),
        (
            (SPRING, "org.postgresql:r2dbc-postgresql"),
            {"SPRING_R2DBC_URL": "r2dbc:postgresql://postgres:5432/app", "SPRING_R2DBC_USERNAME": "app"},
        ),
        (
            (SPRING, "org.springframework.boot:spring-boot-starter-data-mongodb"),
            dict.fromkeys(("SPRING_DATA_MONGODB_URI", "SPRING_MONGODB_URI"), MONGO),
        ),
        (
            ("io.quarkus:quarkus-rest", "io.quarkus:quarkus-jdbc-postgresql"),
            {
                "QUARKUS_DATASOURCE_JDBC_URL": "jdbc:postgresql://postgres:5432/app",
                "QUARKUS_DATASOURCE_USERNAME": "app",
            },
        ),
        (
            ("io.quarkus:quarkus-rest", "io.quarkus:quarkus-reactive-pg-client"),
            {"QUARKUS_DATASOURCE_REACTIVE_URL": "postgresql://app:{secret}@postgres:5432/app"},
        ),
        (
            ("io.micronaut:micronaut-http-server", "org.postgresql:postgresql"),
            {"DATASOURCES_DEFAULT_URL": "jdbc:postgresql://postgres:5432/app", "DATASOURCES_DEFAULT_USERNAME": "app"},
        ),
    ],
)
def test_uses_framework_specific_variables(dependencies: tuple[str, ...], expected: dict[str, str]) -> None:
    assert expected.items() <= java_env(*dependencies).items()


@pytest.mark.parametrize(
    "configuration",
    [
        {
            "application_yml": "app:\n  name: '@name@'\nspring:\n  datasource:\n    type: Pool\n    main-one:\n"
            "      url: jdbc:p6spy:mysql://localhost:3306/shop?useSSL=true\n      username: root\n      password: x\n"
            "    second:\n      url:\n      username:\n"
        },
        {
            "application_properties": "spring.datasource.main-one.url = jdbc:p6spy:mysql://localhost:3306/shop\n"
            "spring.datasource.main-one.username=root\nspring.datasource.main-one.password=x\n"
        },
    ],
)
def test_overrides_custom_datasource_and_its_credentials(configuration: dict[str, str]) -> None:
    env = java_env(SPRING, "com.mysql:mysql-connector-j", **configuration)
    prefix = "SPRING_DATASOURCE_MAINONE"
    assert env[f"{prefix}_URL"] == "jdbc:p6spy:mysql://mysql:3306/app"
    assert {name: env[f"{prefix}_{name}"] for name in LOGIN} == LOGIN
    assert not any("SECOND" in name for name in env)


@pytest.mark.parametrize(
    ("more", "login"),
    [("", "?user=app&password={secret}"), ('String p = System.getenv("DB_PASSWORD");', "")],
)
def test_plain_jdbc_code_gets_jdbc_url(more: str, login: str) -> None:
    code = f'String u = System.getenv().getOrDefault("DB_URL", "jdbc:postgresql://localhost/shop");{more}'
    env = java_env("io.javalin:javalin", "org.postgresql:postgresql", code=code)
    assert env["DB_URL"] == f"jdbc:postgresql://postgres:5432/app{login}"


def test_signing_keys_are_long_enough_after_decoding() -> None:
    env = java_env(SPRING, application_yml="a: ${JWT_OAUTH2_SECRET}\nb: ${APP_ENCRYPTION_KEY}\n")
    assert (env["JWT_OAUTH2_SECRET"], env["APP_ENCRYPTION_KEY"]) == ("{secret}" * 3, "{secret}")


def test_many_unset_variables_become_empty() -> None:
    asked = "".join(f"a{number}: ${{SHOP_{number}}}\n" for number in range(12))
    env = java_env(
        SPRING,
        application_yml=f"{asked}# b: ${{COMMENTED}}\n"
        "c: ${JWT_SECRET_REFRESH}\nd: ${JWT_SECRET_KEY_EXPIRE_COUNT}\n",
    )
    assert {env[f"SHOP_{number}"] for number in range(12)} == {""}
    assert (env["JWT_SECRET_REFRESH"], env["JWT_SECRET_KEY_EXPIRE_COUNT"]) == ("{secret}" * 3, "")
    assert "COMMENTED" not in env


@pytest.mark.parametrize(
    ("name", "text", "line"),
    [
        ("src/main/resources/application.properties", "a=b\nserver.address=127.0.0.1\n", 2),
        ("src/main/resources/application.yml", "server:\n  port: 8080\n  address: localhost\n", 3),
        (
            "src/main/resources/application.conf",
            'ktor {\n  deployment {\n    port = 8080\n    port = ${?PORT}\n    host = "localhost"\n  }\n}\n',
            5,
        ),
        ("src/main/kotlin/A.kt", 'fun main() {\n  embeddedServer(Netty, port = 8080, host = "127.0.0.1") {}\n}\n', 2),
    ],
)
def test_localhost_servers_bind_all_interfaces(name: str, text: str, line: int) -> None:
    dependency = "<dependency><groupId>io.ktor</groupId><artifactId>ktor-server-netty</artifactId></dependency>"
    manifest = f"<project><dependencies>{dependency}</dependencies></project>"
    files = {"pom.xml": manifest, "src/main/java/App.java": MAIN, name: text}
    files["src/a/test/application.yml"] = "server:\n  address: localhost\n"
    [component] = analyze(InMemorySourceTree(files)).components
    assert component.build
    [rewrite] = component.rewrites
    assert (rewrite.file, rewrite.line, rewrite.new.strip('"')) == (name, line, "0.0.0.0")
    assert rewrite.old.strip('"') in ("localhost", "127.0.0.1")
    assert f'{rewrite.step}, "./{name}"' in (component.build.dockerfile_inline or "")
