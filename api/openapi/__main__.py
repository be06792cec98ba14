"""Prints the OpenAPI document without starting a node: `python -m api.openapi`."""

import json

from api.app import build_openapi

if __name__ == "__main__":
    print(json.dumps(build_openapi(), indent=2))
