"""Self-hosted Swagger UI: it works offline, and no third-party script sees the token.

Opening it with `?token=` pre-authorizes requests and removes the token from the address bar.
"""

from importlib.resources import files

import fastapi_offline
from fastapi import FastAPI
from fastapi.responses import HTMLResponse, RedirectResponse, Response
from starlette.staticfiles import StaticFiles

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


def install_swagger_ui(app: FastAPI) -> None:
    """Add the documentation routes to `app`."""
    app.add_api_route("/", _redirect_to_docs, include_in_schema=False)
    app.add_api_route("/docs", _page, include_in_schema=False)
    app.add_api_route("/docs/start.js", _script, include_in_schema=False)
    directory = files(fastapi_offline) / "static"
    app.mount("/docs/files", StaticFiles(directory=str(directory)), name="docs")


async def _redirect_to_docs() -> RedirectResponse:
    return RedirectResponse("/docs")


async def _page() -> HTMLResponse:
    return HTMLResponse(_PAGE, headers={"Content-Security-Policy": _CONTENT_SECURITY_POLICY})


async def _script() -> Response:
    return Response(_SCRIPT, media_type="text/javascript")
