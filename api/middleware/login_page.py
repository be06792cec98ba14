"""What a browser shows that comes without a token."""

from starlette.requests import HTTPConnection
from starlette.responses import HTMLResponse

_PAGES = ("/", "/docs")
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
  <label>Token of this node <input name="token" type="password" required autofocus></label>
  <button>Open the API</button>
</form>
<p>It is in the file <code>token</code> of the data directory; <code>iarnet up</code> prints an address with it.</p>
</body>
</html>
"""
_POLICY = "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'"


def page_for(request: HTTPConnection) -> HTMLResponse | None:
    """None for programs, which are told in their own way."""
    if request.url.path not in _PAGES or "text/html" not in request.headers.get("accept", ""):
        return None
    return HTMLResponse(_PAGE, 401, {"Content-Security-Policy": _POLICY, "WWW-Authenticate": "Bearer"})
