"""The keys of bindings and tasks. One is valid only while its binding or attempt exists, so none is revoked."""

from contextlib import suppress
from hmac import compare_digest

from iarnet.errors import NotFound
from iarnet.models.access import Principal
from iarnet.models.model_binding import KEY_PREFIX, is_model_key
from iarnet.secrets.base import SecretStore, name_task_key_secret
from iarnet.store.base import Store


async def verify_workload_key(store: Store, secrets: SecretStore, key: str) -> Principal | None:
    """Return the holder of a key, which may only call its models in its project. Return None for any other text."""
    parts = key.removeprefix(KEY_PREFIX).split(".")
    if not (key.startswith(KEY_PREFIX) and len(parts) == 3 and key.isascii() and key.isprintable()):
        return None
    kind, name, secret = parts
    with suppress(NotFound):
        if kind == "app":
            bindings = [each for each in await store.resource_bindings.list_bindings(name) if each.model]
            project, models = (await store.apps.get(name)).project, [each.model or "" for each in bindings]
            names = [v.secret or "" for each in bindings for v in each.env if is_model_key(v)]
        elif kind == "task" and (task := await store.tasks.get(name)).active_attempt:
            project, models, names = task.project, [*task.spec.models], [name_task_key_secret(task.project, name)]
        else:
            return None
        for stored in names:
            with suppress(NotFound):  # the first deployment with a binding generates its secret
                if compare_digest(await secrets.get(stored), secret):
                    actions = {project: frozenset({"model.call"})}
                    return Principal.model_validate({"name": f"{kind}:{name}", "projects": actions, "models": models})
    return None
