"""Generation of the settings' part of the JSON schema of `iarnet.yaml`. That of components is written by hand."""

import json
import sys
from pathlib import Path

from iarnet.models.app_configuration import AppSettings


def update_schema(text: str) -> str:
    """Return the schema with the current sections of `AppSettings`, whose definitions have capitalized names."""
    schema, generated = json.loads(text), AppSettings.model_json_schema()
    definitions = generated["$defs"]
    for model, field in (("AlertRuleSpec", "app"), ("PreviewPolicy", "repositories"), ("RouteBackend", "revision")):
        del definitions[model]["properties"][field]
    definitions["DomainSpec"]["properties"]["certificate"]["enum"].remove("uploaded")
    schema["properties"] |= generated["properties"]
    schema["$defs"] = {name: each for name, each in schema["$defs"].items() if name[0].islower()} | definitions
    return json.dumps(schema, indent=2) + "\n"


if __name__ == "__main__":
    path = Path(sys.argv[1])
    path.write_text(update_schema(path.read_text()))
