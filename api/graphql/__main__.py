"""Writes the GraphQL schema without starting a node: `python -m api.graphql FILE`."""

import sys
from pathlib import Path

from api.app import build_openapi
from api.graphql.schema import build_schema

if __name__ == "__main__":
    Path(sys.argv[1]).write_text(f"{build_schema(build_openapi())}\n")
