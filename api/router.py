"""The router of every module in `api.routes`. Its routes are built when they are first used (decision 0350)."""

import warnings
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from fastapi import APIRouter
from fastapi.routing import APIRoute
from pydantic.warnings import UnsupportedFieldAttributeWarning
from starlette.routing import compile_path

# FastAPI gives each body an alias, and hides this warning only while it declares the route. A `Value` is built later.
warnings.filterwarnings("ignore", "The 'alias' attribute", UnsupportedFieldAttributeWarning)


class LazyRoute(APIRoute):
    """A route that knows what matching and authorization need, and takes all else from a route that it builds once.

    Building one creates the validators of its parameters and responses, which takes a few milliseconds.
    """

    def __init__(self, path: str, endpoint: Callable[..., Any], **options: Any) -> None:
        self._build = cache(partial(APIRoute, path, endpoint, **options))
        self.path, self.endpoint = path, endpoint
        self.path_regex, self.path_format, self.param_convertors = compile_path(path)
        self.methods = {method.upper() for method in options["methods"] or ("GET",)}
        for name in ("dependencies", "operation_id", "responses", "status_code", "summary"):
            setattr(self, name, options[name])

    def __getattr__(self, name: str) -> Any:
        """Return an attribute of the built route."""
        return getattr(self._build(), name)


class Router(APIRouter):
    """A router of lazy routes."""

    def __init__(self, **options: Any) -> None:
        super().__init__(route_class=LazyRoute, **options)
