"""Create users with roles, and get their tokens.

    headers = bearer(await add_user(api_context, "ada", "deployer", "vision"))   # in process
    token = add_user_over_http(node.url, node.token, "ada", "viewer", "vision")  # on a running node

A project that does not exist is created. With the project None, the role applies to all projects.
"""

from collections.abc import Sequence
from contextlib import suppress

import httpx

from api.context import ApiContext
from iarnet.errors import AlreadyExists
from iarnet.models.access import ExtraPermission, Role, RoleBinding

PASSWORD = "correct-horse-battery"


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


async def add_user(
    context: ApiContext,
    name: str,
    role: Role | None = None,
    project: str | None = "default",
    *,
    permissions: Sequence[ExtraPermission] = (),
    groups: Sequence[str] = (),
) -> str:
    """Return an access token of a user, who is created if necessary. It has no password, because hashing is slow."""
    with suppress(AlreadyExists):
        await context.store.users.create(name, None, groups)
    if role:
        if project:
            with suppress(AlreadyExists):
                await context.store.projects.create(project)
        binding = RoleBinding(subject=name, role=role, project=project, permissions=tuple(permissions))
        await context.store.role_bindings.save(binding)
    tokens = await context.identity.sessions.start(name, "password")
    assert tokens
    return tokens.access_token


def add_user_over_http(
    url: str,
    admin_token: str,
    name: str,
    role: Role | None = None,
    project: str | None = "default",
    *,
    permissions: Sequence[ExtraPermission] = (),
) -> str:
    """Create a user whose password is `PASSWORD`, and return an access token, which is valid for 15 minutes."""
    with httpx.Client(base_url=url, headers=bearer(admin_token), timeout=120, trust_env=False) as client:
        client.post("/api/v1/users", json={"name": name, "password": PASSWORD}).raise_for_status()
        if role:
            if project:
                assert client.post("/api/v1/projects", json={"name": project}).status_code in (201, 409)
            path = f"/api/v1{f'/projects/{project}' if project else ''}/role-bindings/user/{name}"
            client.put(path, json={"role": role, "permissions": list(permissions)}).raise_for_status()
        response = client.post("/api/auth/login", json={"username": name, "password": PASSWORD})
        token: str = response.raise_for_status().json()["access_token"]
        return token
