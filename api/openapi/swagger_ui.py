"""Self-hosted Swagger UI: it works offline, and no third-party script sees the token.

Opening it with `?token=` pre-authorizes requests and removes the token from the address bar.
"""

import asyncio
from importlib.resources import files

import fastapi_offline
from fastapi import Request
from fastapi.responses import HTMLResponse, JSONResponse, Response
from starlette.staticfiles import StaticFiles

from api.permissions import require
from api.router import Router

_PAGE = """<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>IARNet API</title>
<link rel="stylesheet" href="/docs/files/swagger-ui.css">
</head>
<body>
<div id="docs"></div>
<script src="/docs/files/swagger-ui-bundle.js"></script>
<script src="/docs/start.js"></script>
</body>
</html>
"""
_SCRIPT = """const token = new URLSearchParams(location.search).get("token");
history.replaceState(null, "", location.pathname + location.hash);
const ui = SwaggerUIBundle({
  url: "/openapi.json",
  dom_id: "#docs",
  deepLinking: true,
  onComplete: () => token && ui.preauthorizeApiKey("token", token),
});
"""
_CONTENT_SECURITY_POLICY = (
    "default-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; frame-ancestors 'none'"
)

router = Router(include_in_schema=False, dependencies=[require("docs.read", "node")])
_FILES = StaticFiles(directory=str(files(fastapi_offline) / "static"))


@router.get("/docs")
async def _get_page() -> HTMLResponse:
    return HTMLResponse(_PAGE, headers={"Content-Security-Policy": _CONTENT_SECURITY_POLICY})


@router.get("/docs/start.js")
async def _get_script() -> Response:
    return Response(_SCRIPT, media_type="text/javascript")


@router.get("/docs/files/{name}")
async def _get_file(name: str, request: Request) -> Response:
    return await _FILES.get_response(name, request.scope)


@router.get("/openapi.json")
async def _get_schema(request: Request) -> JSONResponse:
    return JSONResponse(await asyncio.to_thread(request.app.openapi))  # it builds every route
