"""The link that signs a browser in to the web console."""

from urllib.parse import quote


def format_sign_in_link(base_url: str, token: str) -> str:
    """Return the console's URL with the token in its fragment, which a browser sends to no server."""
    return f"{base_url}/ui/#token={quote(token, safe='')}"
