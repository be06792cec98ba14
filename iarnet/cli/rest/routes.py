"""Requests by the segments of their path, as in `client.get("apps", app, "logs", tail=10)`.

Type checkers read `routes.pyi` instead, which `make openapi` generates. It has one overload for each route, with the
names of its query parameters and the type of its response. Query parameters that are None are left out.
"""


class Routes:
    """The request methods of `ApiClient`, which implements the transport. Paths are relative to `/api/v1`."""

    def get(self, *path, **query):
        """Send a GET request and return the decoded JSON."""
        return self._call("GET", path, query)

    def post(self, *path, body=None, within_s=None, **query):
        """Send a POST request and return the decoded JSON, if any, waiting up to `within_s` seconds."""
        return self._call("POST", path, query, {} if body is None else body, within_s)

    def put(self, *path, body=None, within_s=None, **query):
        """Send a PUT request and return the decoded JSON, if any, waiting up to `within_s` seconds."""
        return self._call("PUT", path, query, body, within_s)

    def patch(self, *path, body=None, within_s=None, **query):
        """Send a PATCH request and return the decoded JSON, waiting up to `within_s` seconds."""
        return self._call("PATCH", path, query, body, within_s)

    def delete(self, *path, **query):
        """Send a DELETE request and return the decoded JSON, if any."""
        return self._call("DELETE", path, query)

    def follow(self, *path, **query):
        """Yield server-sent events as `{"event": name, "data": decoded JSON}` until the stream ends."""
        return self._follow(path, query)

    def upload(self, *path, content, **query):
        """Send a POST request with a streamed binary body and return the decoded JSON."""
        return self._upload(path, query, content)

    def call_auth(self, method, *path, body=None):
        """Send a request to a path under `/api/auth` and return the decoded JSON, if any."""
        return self._call_auth(method, path, body)
