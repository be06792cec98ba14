"""Login page for browsers that arrive without a token."""

from starlette.requests import HTTPConnection
from starlette.responses import HTMLResponse

_PAGE = """<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>IARNet</title>
<style>
  body { font: 16px/1.5 system-ui, sans-serif; max-width: 32rem; margin: 20vh auto; padding: 0 1rem; }
  input { font: inherit; width: 100%; box-sizing: border-box; margin: .5rem 0; padding: .4rem; }
  button { font: inherit; padding: .4rem 1rem; }
</style>
</head>
<body>
<h1>IARNet</h1>
<form action="/docs">
  <label>Node token <input name="token" type="password" required autofocus></label>
  <button>Open the API documentation</button>
</form>
<p>Read it from the file <code>token</code> in the data directory, or use the URL from <code>iarnet up</code>.</p>
</body>
</html>
"""
_CONTENT_SECURITY_POLICY = "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'"


def login_page_response(request: HTTPConnection) -> HTMLResponse | None:
    """Return the login page for a browser request to the documentation, otherwise None."""
    if request.url.path != "/docs" or "text/html" not in request.headers.get("accept", ""):
        return None
    return HTMLResponse(
        _PAGE, 401, {"Content-Security-Policy": _CONTENT_SECURITY_POLICY, "WWW-Authenticate": "Bearer"}
    )
