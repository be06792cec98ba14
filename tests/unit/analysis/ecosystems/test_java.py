import pytest

from iarnet.analysis.backing_services import find_services_by_driver
from iarnet.analysis.ecosystems.java.detector import JavaDetector
from iarnet.errors import InvalidComponent
from tests.unit.analysis.ecosystems.detection import (
    detect,
    env_values,
    evidence_for,
    first_port,
    optional_env,
    required_env,
    try_detect,
)

DETECTOR = JavaDetector()
MAIN = "package shop;\npublic class App {\n  public static void main(String[] args) {%s}\n}\n"
SOURCE = "src/main/java/shop/App.java"
RESOURCES = "src/main/resources"


def pom(*dependencies: str, parent: str = "", plugins: str = "", more: str = "") -> str:
    listed = "".join(
        f"<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId></dependency>"
        for group, _, artifact in (d.partition(":") for d in dependencies)
    )
    parent_xml = f"<parent><groupId>{parent}</groupId><artifactId>p</artifactId></parent>" if parent else ""
    return (
        f'<project xmlns="http://maven.apache.org/POM/4.0.0">{parent_xml}<artifactId>shop</artifactId>{more}'
        f"<dependencies>\n{listed}</dependencies><build><plugins>{plugins}</plugins></build></project>"
    )


SPRING = pom(
    "org.springframework.boot:spring-boot-starter-web",
    "org.postgresql:postgresql",
    parent="org.springframework.boot",
    plugins="<plugin><artifactId>spring-boot-maven-plugin</artifactId></plugin>",
)


def test_ignores_other_directories() -> None:
    assert try_detect(DETECTOR, {SOURCE: MAIN % ""}) is None


def test_spring_boot() -> None:
    config = "server.port=${PORT:8090}\nspring.datasource.url=${DATABASE_URL}\nspring.x=${NAME:shop}\n"
    profile = detect(DETECTOR, {"pom.xml": SPRING, SOURCE: MAIN % "", f"{RESOURCES}/application.properties": config})
    assert (profile.framework, profile.kind, first_port(profile)) == ("spring-boot", "api", 8090)
    assert profile.start_command == "java -jar app.jar"
    assert (env_values(profile), required_env(profile), optional_env(profile)) == (
        {"PORT": "8090"},
        {"DATABASE_URL"},
        {"NAME"},
    )
    assert {"org.postgresql:postgresql", "postgresql"} <= profile.dependencies
    assert evidence_for(profile, "ports") == ("8090", f"{RESOURCES}/application.properties", 1)


def test_vertx_gets_its_port_from_the_config_file() -> None:
    launched = pom("io.vertx:vertx-web", plugins="<plugin><artifactId>vertx-maven-plugin</artifactId></plugin>")
    verticle = "package shop;\npublic class App extends AbstractVerticle {}\n"
    config = '{"http.port": 2321, "word": "x"}'
    profile = detect(DETECTOR, {"pom.xml": launched, SOURCE: verticle, "src/main/conf/web.json": config})
    assert first_port(profile) == 2321
    assert profile.start_command == "java -jar app.jar -conf '{\"http.port\": 2321}'"


def test_yaml_port_and_actuator_health_path() -> None:
    files = {
        "pom.xml": SPRING.replace("</dependencies>", "<dependency><groupId>org.springframework.boot</groupId>"
                                  "<artifactId>spring-boot-starter-actuator</artifactId></dependency></dependencies>"),
        SOURCE: MAIN % "", f"{RESOURCES}/application.yml": "spring:\n  a: b\nserver:\n  port: 8091\n",
    }  # fmt: skip
    profile = detect(DETECTOR, files)
    assert first_port(profile) == 8091
    assert profile.health
    assert profile.health.path == "/actuator/health"


@pytest.mark.parametrize(
    ("dependency", "framework", "expected_port", "command"),
    [
        ("io.quarkus:quarkus-rest", "quarkus", 8080, "java -jar quarkus-run.jar"),
        ("io.micronaut:micronaut-http-server", "micronaut", 8080, "java -cp 'app.jar:lib/*' shop.App"),
        ("io.javalin:javalin", "javalin", 7070, "java -cp 'app.jar:lib/*' shop.App"),
    ],
)
def test_other_frameworks(dependency: str, framework: str, expected_port: int, command: str) -> None:
    profile = detect(DETECTOR, {"pom.xml": pom(dependency), SOURCE: MAIN % ""})
    assert (profile.framework, first_port(profile), profile.start_command) == (framework, expected_port, command)


@pytest.mark.parametrize(
    ("code", "expected_port"),
    [
        ("HttpServer.create(new InetSocketAddress(8123), 0);", 8123),
        ("int PORT = 8124; HttpServer.create(new InetSocketAddress(PORT), 0);", 8124),
        ('app.start(Integer.parseInt(System.getenv().getOrDefault("PORT", "8125")));', 8125),
    ],
)
def test_plain_servers(code: str, expected_port: int) -> None:
    profile = detect(DETECTOR, {"pom.xml": pom(), SOURCE: MAIN % code})
    assert (profile.kind, first_port(profile)) == ("api", expected_port)
    assert 'CMD ["java", "-cp", "app.jar:lib/*", "shop.App"]' in (profile.generated_dockerfile or "")


def test_project_without_server_is_a_job_or_worker() -> None:
    once = detect(DETECTOR, {"pom.xml": pom(), SOURCE: MAIN % ""})
    used = MAIN % "com.rabbitmq.client.Channel channel;"
    listening = detect(DETECTOR, {"pom.xml": pom("com.rabbitmq:amqp-client"), SOURCE: used})
    assert [once.kind, listening.kind] == ["job", "worker"]


def test_ignores_client_library_that_is_never_imported() -> None:
    files = {"pom.xml": pom("io.lettuce:lettuce-core", "org.postgresql:postgresql"), SOURCE: MAIN % ""}
    assert {service.key for service in find_services_by_driver(detect(DETECTOR, files).dependencies)} == {"postgres"}
    files[SOURCE] = f"import io.lettuce.core.RedisClient;\n{MAIN % ''}"
    assert {service.key for service in find_services_by_driver(detect(DETECTOR, files).dependencies)} == {
        "postgres",
        "redis",
    }


def test_gradle() -> None:
    files = {
        "settings.gradle": "",
        "build.gradle.kts": 'plugins { id("org.springframework.boot") version "3" }\n'
        "java { toolchain { languageVersion = JavaLanguageVersion.of(21) } }\n"
        'dependencies {\n  implementation("org.springframework.boot:spring-boot-starter-web")\n}\n',
        SOURCE: MAIN % "",
    }
    profile = detect(DETECTOR, files)
    assert (profile.framework, first_port(profile)) == ("spring-boot", 8080)
    assert (profile.generated_dockerfile or "").startswith("FROM gradle:8-jdk21 AS build\n")
    wrapped = detect(DETECTOR, {**files, "gradlew": ""}).generated_dockerfile or ""
    assert wrapped.startswith("FROM eclipse-temurin:21-jdk AS build\n")
    assert '"sh", "./gradlew"' in wrapped


@pytest.mark.parametrize(
    ("version", "image"), [("17", 17), ("1.8", 8), ("11", 11), ("14", 17), ("21", 21), ("25", 25), ("${x}", 17)]
)
def test_versions(version: str, image: int) -> None:
    more = f"<properties><java.version>{version}</java.version></properties>"
    dockerfile = detect(DETECTOR, {"pom.xml": pom(more=more), SOURCE: MAIN % ""}).generated_dockerfile or ""
    assert dockerfile.startswith(f"FROM maven:3-eclipse-temurin-{image} AS build\n")


@pytest.mark.parametrize(
    ("gradle", "requested", "image"),
    [
        ("9.1.0", "25", 25),
        ("9.0", "11", 17),
        ("8.14.3", "21", 21),
        ("7.6", "21", 17),
        ("6.8.3", "14", 11),
        ("x", "8", 8),
    ],
)
def test_java_version_is_compatible_with_the_gradle_wrapper(gradle: str, requested: str, image: int) -> None:
    files = {
        "build.gradle": f"plugins {{ id 'org.springframework.boot' }}\nsourceCompatibility = '{requested}'\n",
        "gradlew": "",
        "gradle/wrapper/gradle-wrapper.properties": f"distributionUrl=https\\://a.org/gradle-{gradle}-bin.zip\n",
        SOURCE: MAIN % "",
    }
    assert (detect(DETECTOR, files).generated_dockerfile or "").startswith(
        f"FROM eclipse-temurin:{image}-jdk AS build\n"
    )


def test_gradle_image_supports_the_newest_java() -> None:
    files = {"build.gradle": "apply plugin: 'application'\ntargetCompatibility = 25\n", SOURCE: MAIN % ""}
    assert (detect(DETECTOR, files).generated_dockerfile or "").startswith("FROM gradle:9-jdk25 AS build\n")


@pytest.mark.parametrize(
    ("config", "expected_port"),
    [
        ("spring:\n  profiles:\n    active: dev\n", 8088),
        ("spring.profiles.active: ${SPRING_PROFILES_ACTIVE:dev}\n", 8088),
        ("spring:\n  profiles:\n    active: local, dev\n", 8088),
        ("server:\n  port: 8090\n", 8090),
        ("spring:\n  jpa:\n    active: x\n", 8080),
    ],
)
def test_active_profile_overrides_the_port(config: str, expected_port: int) -> None:
    files = {
        "pom.xml": SPRING,
        SOURCE: MAIN % "",
        f"{RESOURCES}/application.yml": config,
        f"{RESOURCES}/application-dev.yml": "server:\n  port: 8088\n",
        f"{RESOURCES}/application-prod.yml": "server:\n  port: 80\n",
    }
    assert first_port(detect(DETECTOR, files)) == expected_port


def test_creates_writable_directories_named_in_the_config() -> None:
    files = {
        "pom.xml": SPRING,
        SOURCE: MAIN % "",
        f"{RESOURCES}/logback.xml": '<property name="log.path" value="/home/shop/logs" />\n',
        f"{RESOURCES}/application.yml": "a:\n  upload: ${DIR:/data/up}\nlogging.file.name: /var/log/shop/a.log\n"
        "server.servlet.context-path: /api\n# b: /opt/gone\n",
    }
    directories = "/data/up /home/shop/logs /var/log/shop"
    assert f"\nRUN mkdir -p {directories} && chown 10001:10001 {directories}\n" in (
        detect(DETECTOR, files).generated_dockerfile or ""
    )


def test_modules_are_built_from_their_parent() -> None:
    files = {
        "pom.xml": pom(
            more="<modules>\n<module>api</module><module>lib</module></modules>", parent="org.springframework.boot"
        ),
        "api/pom.xml": SPRING,
        f"api/{SOURCE}": MAIN % "",
        "lib/pom.xml": pom(),
    }
    assert not detect(DETECTOR, files).runnable
    assert not detect(DETECTOR, files, "lib").runnable
    api = detect(DETECTOR, files, "api")
    assert api.context == "."
    assert '"-pl", "api", "-am"' in (api.generated_dockerfile or "")


@pytest.mark.parametrize("tool", ["maven", "gradle"])
def test_library_module_with_main_method_is_not_runnable(tool: str) -> None:
    boot = "<plugin><artifactId>spring-boot-maven-plugin</artifactId></plugin>"
    modules = "<modules>\n<module>api</module><module>lib</module></modules>"
    starter = "org.springframework.boot:spring-boot-starter-web"
    files = {
        "maven": {
            "pom.xml": pom(more=modules, plugins=boot),
            "api/pom.xml": pom(starter, "shop:lib", plugins=boot),
            "lib/pom.xml": pom(starter),
        },
        "gradle": {
            "settings.gradle": "include 'api', 'lib'\n",
            "api/build.gradle": f"plugins {{ id 'application' }}\nimplementation '{starter}:3'\n"
            "implementation project(':lib')\n",
            "lib/build.gradle": f"implementation '{starter}:3'\n",
        },
    }[tool] | {f"{directory}/{SOURCE}": MAIN % "" for directory in ("api", "lib")}
    assert [detect(DETECTOR, files, directory).runnable for directory in ("api", "lib")] == [True, False]


@pytest.mark.parametrize(
    ("text", "location"),
    [
        ("", "pom.xml:1"),
        ("<project>\n<artifactId>a<artifactId>\n</project>", "pom.xml:3"),
        ('<!DOCTYPE p [<!ENTITY a "b">]><project>&a;</project>', "pom.xml"),
    ],
)
def test_broken_manifests(text: str, location: str) -> None:
    with pytest.raises(InvalidComponent, match=r"pom\.xml can't be parsed") as error:
        detect(DETECTOR, {"pom.xml": text})
    assert error.value.where == location


def test_deeply_nested_pom() -> None:
    assert not detect(DETECTOR, {"pom.xml": "<a>" * 5000 + "</a>" * 5000}).runnable


KTOR = """
plugins { alias(libs.plugins.kotlin.jvm) }
dependencies {
    implementation(libs.ktor.server.netty)
    runtimeOnly(libs.bundles.data)
    testImplementation(libs.lettuce)
}
"""
VERSION_CATALOG = """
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
    ("code", "more", "expected_port", "variable"),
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
def test_ktor_from_a_version_catalog(
    code: str, more: dict[str, str], expected_port: int, variable: str | None
) -> None:
    files = {
        "settings.gradle.kts": "",
        "build.gradle.kts": KTOR,
        "gradle/libs.versions.toml": VERSION_CATALOG,
        "src/main/kotlin/App.kt": f"package shop\nfun main() {{ {code} }}\n",
        **{f"src/main/resources/{name}": text for name, text in more.items()},
    }
    profile = detect(DETECTOR, files)
    assert (profile.framework, profile.kind, first_port(profile), profile.port_env) == (
        "ktor",
        "api",
        expected_port,
        variable,
    )
    assert {service.key for service in find_services_by_driver(profile.dependencies)} == {"postgres"}


def test_ktor_client_is_not_a_server() -> None:
    files = {"build.gradle.kts": 'dependencies { implementation("io.ktor:ktor-client-core:3") }', SOURCE: MAIN % ""}
    assert (detect(DETECTOR, files).framework, detect(DETECTOR, files).kind) == (None, "job")


def test_ignores_empty_pom_in_a_gradle_project() -> None:
    gradle = "plugins { id 'org.springframework.boot' version '3.4.0' }\ndependencies {\n"
    gradle += "  implementation 'org.springframework.boot:spring-boot-starter-web'\n}\n"
    assert detect(DETECTOR, {"pom.xml": pom(), "build.gradle": gradle, SOURCE: MAIN % ""}).framework == "spring-boot"


def test_config_server_overrides_the_port() -> None:
    web = "<groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-web</artifactId>"
    spring = f"<dependency>{web}</dependency>"
    files = {
        "orders/pom.xml": f"<project><artifactId>orders</artifactId><dependencies>{spring}</dependencies></project>",
        "orders/src/main/java/A.java": "class A { public static void main(String[] args) {} }",
        "orders/src/main/resources/application.yml": "spring:\n  application:\n    name: orders-service\n",
        "config/src/main/resources/config/orders-service.yml": "server:\n  port: 8077\n",
    }
    assert first_port(detect(JavaDetector(), files, "orders")) == 8077


def test_grpc_starter_is_a_server() -> None:
    grpc = "<groupId>org.springframework.grpc</groupId><artifactId>spring-grpc-spring-boot-starter</artifactId>"
    files = {
        "pom.xml": f"<project><dependencies><dependency>{grpc}</dependency></dependencies></project>",
        "src/main/java/A.java": "class A { public static void main(String[] args) {} }",
        "src/main/resources/application.yml": "spring:\n  grpc:\n    server:\n      port: 9091\n",
    }
    profile = detect(JavaDetector(), files)
    assert (profile.kind, first_port(profile)) == ("api", 9091)
