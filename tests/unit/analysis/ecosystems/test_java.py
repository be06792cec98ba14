import pytest

from iarnet.analysis.ecosystems.java.detector import Java
from iarnet.analysis.services import by_driver
from iarnet.errors import InvalidComponent
from tests.unit.analysis.ecosystems.recognising import ask, clue, found, given, optional, port, required

J = Java()
MAIN = "package shop;\npublic class App {\n  public static void main(String[] args) {%s}\n}\n"
SOURCE = "src/main/java/shop/App.java"
RESOURCES = "src/main/resources"


def pom(*dependencies: str, parent: str = "", plugins: str = "", more: str = "") -> str:
    listed = "".join(
        f"<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId></dependency>"
        for group, _, artifact in (d.partition(":") for d in dependencies)
    )
    above = f"<parent><groupId>{parent}</groupId><artifactId>p</artifactId></parent>" if parent else ""
    return (
        f'<project xmlns="http://maven.apache.org/POM/4.0.0">{above}<artifactId>shop</artifactId>{more}'
        f"<dependencies>\n{listed}</dependencies><build><plugins>{plugins}</plugins></build></project>"
    )


SPRING = pom(
    "org.springframework.boot:spring-boot-starter-web",
    "org.postgresql:postgresql",
    parent="org.springframework.boot",
    plugins="<plugin><artifactId>spring-boot-maven-plugin</artifactId></plugin>",
)


def test_folders_of_another_kind() -> None:
    assert ask(J, {SOURCE: MAIN % ""}) is None


def test_spring_boot() -> None:
    settings = "server.port=${PORT:8090}\nspring.datasource.url=${DATABASE_URL}\nspring.x=${NAME:shop}\n"
    profile = found(J, {"pom.xml": SPRING, SOURCE: MAIN % "", f"{RESOURCES}/application.properties": settings})
    assert (profile.framework, profile.kind, port(profile)) == ("spring-boot", "api", 8090)
    assert profile.start_command == "java -jar app.jar"
    assert (given(profile), required(profile), optional(profile)) == ({"PORT": "8090"}, {"DATABASE_URL"}, {"NAME"})
    assert {"org.postgresql:postgresql", "postgresql"} <= profile.dependencies
    assert clue(profile, "ports") == ("8090", f"{RESOURCES}/application.properties", 1)


def test_vertx_is_told_the_port_of_its_configuration() -> None:
    launched = pom("io.vertx:vertx-web", plugins="<plugin><artifactId>vertx-maven-plugin</artifactId></plugin>")
    verticle = "package shop;\npublic class App extends AbstractVerticle {}\n"
    settings = '{"http.port": 2321, "word": "x"}'
    profile = found(J, {"pom.xml": launched, SOURCE: verticle, "src/main/conf/web.json": settings})
    assert port(profile) == 2321
    assert profile.start_command == "java -jar app.jar -conf '{\"http.port\": 2321}'"


def test_the_port_in_yaml_and_the_health_of_actuator() -> None:
    files = {
        "pom.xml": SPRING.replace("</dependencies>", "<dependency><groupId>org.springframework.boot</groupId>"
                                  "<artifactId>spring-boot-starter-actuator</artifactId></dependency></dependencies>"),
        SOURCE: MAIN % "", f"{RESOURCES}/application.yml": "spring:\n  a: b\nserver:\n  port: 8091\n",
    }  # fmt: skip
    profile = found(J, files)
    assert port(profile) == 8091
    assert profile.health
    assert profile.health.path == "/actuator/health"


@pytest.mark.parametrize(
    ("dependency", "framework", "opened", "command"),
    [
        ("io.quarkus:quarkus-rest", "quarkus", 8080, "java -jar quarkus-run.jar"),
        ("io.micronaut:micronaut-http-server", "micronaut", 8080, "java -cp 'app.jar:lib/*' shop.App"),
        ("io.javalin:javalin", "javalin", 7070, "java -cp 'app.jar:lib/*' shop.App"),
    ],
)
def test_other_frameworks(dependency: str, framework: str, opened: int, command: str) -> None:
    profile = found(J, {"pom.xml": pom(dependency), SOURCE: MAIN % ""})
    assert (profile.framework, port(profile), profile.start_command) == (framework, opened, command)


@pytest.mark.parametrize(
    ("code", "opened"),
    [
        ("HttpServer.create(new InetSocketAddress(8123), 0);", 8123),
        ("int PORT = 8124; HttpServer.create(new InetSocketAddress(PORT), 0);", 8124),
        ('app.start(Integer.parseInt(System.getenv().getOrDefault("PORT", "8125")));', 8125),
    ],
)
def test_plain_servers(code: str, opened: int) -> None:
    profile = found(J, {"pom.xml": pom(), SOURCE: MAIN % code})
    assert (profile.kind, port(profile)) == ("api", opened)
    assert 'CMD ["java", "-cp", "app.jar:lib/*", "shop.App"]' in (profile.recipe or "")


def test_a_program_without_a_server() -> None:
    once = found(J, {"pom.xml": pom(), SOURCE: MAIN % ""})
    used = MAIN % "com.rabbitmq.client.Channel channel;"
    listening = found(J, {"pom.xml": pom("com.rabbitmq:amqp-client"), SOURCE: used})
    assert [once.kind, listening.kind] == ["job", "worker"]


def test_a_client_that_no_code_imports_is_none() -> None:
    files = {"pom.xml": pom("io.lettuce:lettuce-core", "org.postgresql:postgresql"), SOURCE: MAIN % ""}
    assert {service.key for service in by_driver(found(J, files).dependencies)} == {"postgres"}
    files[SOURCE] = f"import io.lettuce.core.RedisClient;\n{MAIN % ''}"
    assert {service.key for service in by_driver(found(J, files).dependencies)} == {"postgres", "redis"}


def test_gradle() -> None:
    files = {
        "settings.gradle": "",
        "build.gradle.kts": 'plugins { id("org.springframework.boot") version "3" }\n'
        "java { toolchain { languageVersion = JavaLanguageVersion.of(21) } }\n"
        'dependencies {\n  implementation("org.springframework.boot:spring-boot-starter-web")\n}\n',
        SOURCE: MAIN % "",
    }
    profile = found(J, files)
    assert (profile.framework, port(profile)) == ("spring-boot", 8080)
    assert (profile.recipe or "").startswith("FROM gradle:8-jdk21 AS build\n")
    wrapped = found(J, {**files, "gradlew": ""}).recipe or ""
    assert wrapped.startswith("FROM eclipse-temurin:21-jdk AS build\n")
    assert '"sh", "./gradlew"' in wrapped


@pytest.mark.parametrize(
    ("version", "image"), [("17", 17), ("1.8", 8), ("11", 11), ("14", 17), ("21", 21), ("25", 25), ("${x}", 17)]
)
def test_versions(version: str, image: int) -> None:
    more = f"<properties><java.version>{version}</java.version></properties>"
    recipe = found(J, {"pom.xml": pom(more=more), SOURCE: MAIN % ""}).recipe or ""
    assert recipe.startswith(f"FROM maven:3-eclipse-temurin-{image} AS build\n")


@pytest.mark.parametrize(
    ("gradle", "wish", "image"),
    [
        ("9.1.0", "25", 25),
        ("9.0", "11", 17),
        ("8.14.3", "21", 21),
        ("7.6", "21", 17),
        ("6.8.3", "14", 11),
        ("x", "8", 8),
    ],
)
def test_the_gradle_of_a_project_runs_on_its_java(gradle: str, wish: str, image: int) -> None:
    files = {
        "build.gradle": f"plugins {{ id 'org.springframework.boot' }}\nsourceCompatibility = '{wish}'\n",
        "gradlew": "",
        "gradle/wrapper/gradle-wrapper.properties": f"distributionUrl=https\\://a.org/gradle-{gradle}-bin.zip\n",
        SOURCE: MAIN % "",
    }
    assert (found(J, files).recipe or "").startswith(f"FROM eclipse-temurin:{image}-jdk AS build\n")


def test_gradle_itself_runs_on_the_newest_java() -> None:
    files = {"build.gradle": "apply plugin: 'application'\ntargetCompatibility = 25\n", SOURCE: MAIN % ""}
    assert (found(J, files).recipe or "").startswith("FROM gradle:9-jdk25 AS build\n")


@pytest.mark.parametrize(
    ("said", "opened"),
    [
        ("spring:\n  profiles:\n    active: dev\n", 8088),
        ("spring.profiles.active: ${SPRING_PROFILES_ACTIVE:dev}\n", 8088),
        ("spring:\n  profiles:\n    active: local, dev\n", 8088),
        ("server:\n  port: 8090\n", 8090),
        ("spring:\n  jpa:\n    active: x\n", 8080),
    ],
)
def test_what_the_active_profile_says_counts_more(said: str, opened: int) -> None:
    files = {
        "pom.xml": SPRING,
        SOURCE: MAIN % "",
        f"{RESOURCES}/application.yml": said,
        f"{RESOURCES}/application-dev.yml": "server:\n  port: 8088\n",
        f"{RESOURCES}/application-prod.yml": "server:\n  port: 80\n",
    }
    assert port(found(J, files)) == opened


def test_folders_of_its_authors_machine_are_there_and_it_may_write_to_them() -> None:
    files = {
        "pom.xml": SPRING,
        SOURCE: MAIN % "",
        f"{RESOURCES}/logback.xml": '<property name="log.path" value="/home/shop/logs" />\n',
        f"{RESOURCES}/application.yml": "a:\n  upload: ${DIR:/data/up}\nlogging.file.name: /var/log/shop/a.log\n"
        "server.servlet.context-path: /api\n# b: /opt/gone\n",
    }
    made = "/data/up /home/shop/logs /var/log/shop"
    assert f"\nRUN mkdir -p {made} && chown 10001:10001 {made}\n" in (found(J, files).recipe or "")


def test_modules_are_built_from_their_parent() -> None:
    files = {
        "pom.xml": pom(
            more="<modules>\n<module>api</module><module>lib</module></modules>", parent="org.springframework.boot"
        ),
        "api/pom.xml": SPRING,
        f"api/{SOURCE}": MAIN % "",
        "lib/pom.xml": pom(),
    }
    assert not found(J, files).runnable
    assert not found(J, files, "lib").runnable
    api = found(J, files, "api")
    assert api.context == "."
    assert '"-pl", "api", "-am"' in (api.recipe or "")


@pytest.mark.parametrize("tool", ["maven", "gradle"])
def test_what_others_are_made_of_is_no_program_although_it_has_a_main_method(tool: str) -> None:
    boot = "<plugin><artifactId>spring-boot-maven-plugin</artifactId></plugin>"
    modules = "<modules>\n<module>api</module><module>lib</module></modules>"
    own = "org.springframework.boot:spring-boot-starter-web"
    files = {
        "maven": {
            "pom.xml": pom(more=modules, plugins=boot),
            "api/pom.xml": pom(own, "shop:lib", plugins=boot),
            "lib/pom.xml": pom(own),
        },
        "gradle": {
            "settings.gradle": "include 'api', 'lib'\n",
            "api/build.gradle": f"plugins {{ id 'application' }}\nimplementation '{own}:3'\n"
            "implementation project(':lib')\n",
            "lib/build.gradle": f"implementation '{own}:3'\n",
        },
    }[tool] | {f"{folder}/{SOURCE}": MAIN % "" for folder in ("api", "lib")}
    assert [found(J, files, folder).runnable for folder in ("api", "lib")] == [True, False]


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("", "pom.xml:1"),
        ("<project>\n<artifactId>a<artifactId>\n</project>", "pom.xml:3"),
        ('<!DOCTYPE p [<!ENTITY a "b">]><project>&a;</project>', "pom.xml"),
    ],
)
def test_broken_manifests(text: str, place: str) -> None:
    with pytest.raises(InvalidComponent, match=r"pom\.xml can't be read") as refused:
        found(J, {"pom.xml": text})
    assert refused.value.where == place


def test_a_deep_manifest() -> None:
    assert not found(J, {"pom.xml": "<a>" * 5000 + "</a>" * 5000}).runnable


KTOR = """
plugins { alias(libs.plugins.kotlin.jvm) }
dependencies {
    implementation(libs.ktor.server.netty)
    runtimeOnly(libs.bundles.data)
    testImplementation(libs.lettuce)
}
"""
CATALOGUE = """
[libraries]
ktor-server-netty = { module = "io.ktor:ktor-server-netty", version = "3" }
driver_postgres = { group = "org.postgresql", name = "postgresql" }
lettuce = "io.lettuce:lettuce-core:6"
[bundles]
data = ["driver_postgres"]
[plugins]
kotlin-jvm = { id = "org.jetbrains.kotlin.jvm", version = "2" }
"""


@pytest.mark.parametrize(
    ("code", "more", "opened", "setting"),
    [
        ("embeddedServer(Netty, port = 8085) {}", {}, 8085, None),
        ('embeddedServer(Netty, System.getenv("PORT")?.toInt() ?: 9000) {}', {}, 9000, "PORT"),
        (
            "",
            {"application.conf": "ktor {\n  deployment {\n    port = 9001\n    port = ${?HTTP_PORT}\n"},
            9001,
            "HTTP_PORT",
        ),
        ("", {"application.yaml": "ktor:\n  deployment:\n    port: 9002\n"}, 9002, None),
        ("", {}, 8080, None),
    ],
)
def test_ktor_from_a_version_catalogue(code: str, more: dict[str, str], opened: int, setting: str | None) -> None:
    files = {
        "settings.gradle.kts": "",
        "build.gradle.kts": KTOR,
        "gradle/libs.versions.toml": CATALOGUE,
        "src/main/kotlin/App.kt": f"package shop\nfun main() {{ {code} }}\n",
        **{f"src/main/resources/{name}": text for name, text in more.items()},
    }
    profile = found(J, files)
    assert (profile.framework, profile.kind, port(profile), profile.port_env) == ("ktor", "api", opened, setting)
    assert {service.key for service in by_driver(profile.dependencies)} == {"postgres"}


def test_a_client_of_ktor_serves_nothing() -> None:
    files = {"build.gradle.kts": 'dependencies { implementation("io.ktor:ktor-client-core:3") }', SOURCE: MAIN % ""}
    assert (found(J, files).framework, found(J, files).kind) == (None, "job")


def test_an_empty_pom_beside_a_gradle_project_says_nothing() -> None:
    gradle = "plugins { id 'org.springframework.boot' version '3.4.0' }\ndependencies {\n"
    gradle += "  implementation 'org.springframework.boot:spring-boot-starter-web'\n}\n"
    assert found(J, {"pom.xml": pom(), "build.gradle": gradle, SOURCE: MAIN % ""}).framework == "spring-boot"


def test_what_a_configuration_server_says_counts_more() -> None:
    web = "<groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-web</artifactId>"
    spring = f"<dependency>{web}</dependency>"
    files = {
        "orders/pom.xml": f"<project><artifactId>orders</artifactId><dependencies>{spring}</dependencies></project>",
        "orders/src/main/java/A.java": "class A { public static void main(String[] args) {} }",
        "orders/src/main/resources/application.yml": "spring:\n  application:\n    name: orders-service\n",
        "config/src/main/resources/config/orders-service.yml": "server:\n  port: 8077\n",
    }
    assert port(found(Java(), files, "orders")) == 8077


def test_a_grpc_server_serves() -> None:
    grpc = "<groupId>org.springframework.grpc</groupId><artifactId>spring-grpc-spring-boot-starter</artifactId>"
    files = {
        "pom.xml": f"<project><dependencies><dependency>{grpc}</dependency></dependencies></project>",
        "src/main/java/A.java": "class A { public static void main(String[] args) {} }",
        "src/main/resources/application.yml": "spring:\n  grpc:\n    server:\n      port: 9091\n",
    }
    profile = found(Java(), files)
    assert (profile.kind, port(profile)) == ("api", 9091)
