"""Writes the OpenAPI document without starting a node: `python -m api.openapi [FILE]`."""

import json
import sys
from pathlib import Path

from api.app import build_openapi

if __name__ == "__main__":
    document = json.dumps(build_openapi(), indent=2) + "\n"
    if len(sys.argv) > 1:
        Path(sys.argv[1]).write_text(document)
    else:
        sys.stdout.write(document)
