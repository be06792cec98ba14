"""Parsing and validation of an external analyzer's response."""

from typing import Any

import pytest

from iarnet.analysis.service import response_parser
from iarnet.errors import InvalidInput

WEB = {"id": "web", "name": "Web", "type": "web", "image": "nginx"}
DB = {"id": "db", "type": "database", "image": "postgres", "requirements": {"cpu": 0.5, "memory": "64"}}


def response(*components: dict[str, Any], **extra: Any) -> dict[str, Any]:
    return {"components": list(components), **extra}


def test_documented_fields_suffice_with_an_image() -> None:
    analysis = response_parser.parse_analysis(
        response(WEB, DB, dag={"edges": [{"from": "web", "to": "db", "type": "tcp"}]})
    )
    assert [(each.name, each.resources.cpu_millis) for each in analysis.components] == [("web", 250), ("db", 500)]
    assert [(edge.from_, edge.to, edge.condition) for edge in analysis.edges] == [("web", "db", "healthy")]


@pytest.mark.parametrize(
    ("document", "message"),
    [
        (response({**WEB, "id": "Web!"}), "components.0.name"),
        (response({"id": "web"}), "components.0: 'type'"),
        ({"components": ["web"]}, "components.0"),
        (response({**WEB, "type": "magic"}), "components.0.kind"),
        (response({**WEB, "image": None}), "web must have either an image or a build"),
        (response({**WEB, "build": {}}), "must have either an image or a build"),
        (response({**WEB, "surprise": 1}), "components.0.surprise"),
        (response({**WEB, "requirements": {"cpu": "NaN"}}), "components.0"),
        (response({**WEB, "requirements": {"cpu": "Infinity"}}), "components.0"),
        (response({**WEB, "requirements": {"memory": -1}}), "memory_bytes"),
        (response({**WEB, "ports": [{"port": 70000}]}), "components.0.ports.0.port"),
        (response(WEB, WEB), "Duplicate component web"),
        (response(WEB, dag={"edges": [{"from": "web", "to": "nobody", "type": "tcp"}]}), "unknown component nobody"),
        (response(WEB, dag={"edges": [{"from": "web", "to": "web", "type": "love"}]}), "edges.0.type"),
        (response(WEB, evidence=[{"fact": 1}]), "evidence.0"),
        (response(*[{**WEB, "id": f"w{n}"} for n in range(201)]), "201 components and 0 edges; the limit is 200"),
    ],
)
def test_rejects_invalid_analysis_with_field_path(document: dict[str, Any], message: str) -> None:
    with pytest.raises(InvalidInput) as raised:
        response_parser.validate_analysis(response_parser.parse_analysis(document))
    assert message in raised.value.message


def test_drops_privileged_capabilities() -> None:
    analysis = response_parser.validate_analysis(
        response_parser.parse_analysis(response({**WEB, "capabilities": ["CHOWN", "SYS_ADMIN"]}, DB))
    )
    assert [each.capabilities for each in analysis.components] == [("CHOWN",), ()]
    assert [(each.code, "SYS_ADMIN" in each.message) for each in analysis.warnings] == [("capability-blocked", True)]
