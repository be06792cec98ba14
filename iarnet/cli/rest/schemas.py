"""The JSON objects of the REST API. Type checkers read them from `schemas.pyi`, which `make openapi` generates."""


def __getattr__(name: str) -> type:
    """Return `dict` for every schema, so that annotations can name them without creating hundreds of classes."""
    if not name[0].isupper():
        raise AttributeError(name)
    return dict
