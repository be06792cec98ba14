"""Spring Boot settings that empty the database at each start get a warning with a remedy."""

import shlex

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.models.app import AppOverrides
from iarnet.planning.plan_notes import drop_resolved_warnings

H2, POSTGRES = "com.h2database:h2", "org.postgresql:postgresql"
RESOURCES = "src/main/resources"
UPDATE = {"env.SPRING_JPA_HIBERNATE_DDL_AUTO": "update"}
FILE = {"volumes.h2": "/var/lib/h2", "env.SPRING_DATASOURCE_URL": "jdbc:h2:file:/var/lib/h2/data"}
DDL = "spring:\n  jpa:\n    hibernate:\n      ddl-auto: "


def build_project(driver: str, resources: dict[str, str]) -> InMemorySourceTree:
    starters = (f"org.springframework.boot:spring-boot-starter-{name}" for name in ("web", "data-jpa"))
    entry = "<dependency><groupId>{}</groupId><artifactId>{}</artifactId></dependency>\n"
    dependencies = "".join(entry.format(*each.split(":")) for each in (*starters, driver))
    name = "<artifactId>lab</artifactId>"
    parent = "<parent><artifactId>spring-boot-starter-parent</artifactId><version>3.3.0</version></parent>"
    files = {
        "pom.xml": f"<project>{parent}{name}<dependencies>{dependencies}</dependencies></project>",
        "src/main/java/A.java": "@SpringBootApplication class A { public static void main(String[] a) {} }",
    }
    return InMemorySourceTree(files | {f"{RESOURCES}/{name}": text for name, text in resources.items()})


@pytest.mark.parametrize(
    ("driver", "resources", "place", "remedy"),
    [
        (POSTGRES, {"application.yml": DDL + "create-drop"}, "application.yml:4", UPDATE | {"singleton": "true"}),
        (POSTGRES, {"application.yml": DDL + "${DDL:create} # for now"}, "application.yml:4", UPDATE),
        (H2, {}, "pom.xml:3", FILE | UPDATE),
        (
            H2,
            {
                "application.yml": f"spring.profiles.active: dev\n{DDL}none",
                "application-dev.properties": "#url=x\nspring.datasource.url=jdbc:h2:mem:a;MODE=MySQL",
            },
            "application-dev.properties:2",
            FILE | {"env.SPRING_DATASOURCE_URL": "jdbc:h2:file:/var/lib/h2/data;MODE=MySQL"},
        ),
    ],
)
def test_warning_has_a_place_and_a_remedy(
    driver: str, resources: dict[str, str], place: str, remedy: dict[str, str]
) -> None:
    analysis = analyze(build_project(driver, resources))
    (warning,) = (each for each in analysis.warnings if each.code == "discarded-data")
    assert f"{warning.file}:{warning.line}".removeprefix(f"{RESOURCES}/") == place
    values = dict(each.split("=", 1) for each in shlex.split(warning.message.partition("pass: ")[2])[1::2])
    assert {key.partition(".")[2]: value for key, value in values.items()} == remedy
    apply_overrides(analysis, overrides := AppOverrides(values=values))
    assert drop_resolved_warnings([warning], overrides) == []


@pytest.mark.parametrize(
    ("driver", "resources"),
    [
        (POSTGRES, {"application.yml": DDL + "update", "application-test.yml": DDL + "create"}),
        (POSTGRES, {"application.yml": f"a: b\n---\nspring.config.activate.on-profile: test\n{DDL}create"}),
        (H2, {"application.properties": "spring.datasource.url=jdbc:h2:file:./data/lab"}),
    ],
)
def test_persistent_database_gets_no_warning(driver: str, resources: dict[str, str]) -> None:
    assert "discarded-data" not in [each.code for each in analyze(build_project(driver, resources)).warnings]
