"""The names, keys and variables with which applications and tasks call models (decision 0335)."""

import re
from hashlib import sha256

from iarnet.models.component import EnvVar

MODELS_APP = "iarnet-models"
"""The reserved application whose only endpoint is the node's router. It has no instance, and is never listed."""

MODELS_COMPONENT = "router"
MODELS_EPOCH = 1
MODELS_PORT = 61999
"""The port of that service, wherever it is reached."""

BASE_URL_VARIABLE, KEY_VARIABLE, MODEL_VARIABLE = "OPENAI_BASE_URL", "OPENAI_API_KEY", "OPENAI_MODEL"
HOST_PLACEHOLDER = f"{{{{{MODELS_APP}.host}}}}"
"""Stands for the host of that service, which depends on the client's provider."""

KEY_PREFIX = "iarnet-model."
"""A key is this prefix, its holder, a dot and a secret. The holder is `app.NAME` or `task.ID`."""

_BINDING_PREFIX = "iarnet-model-"


def name_model_binding(model: str) -> str:
    """Return the name that a binding of a model has in place of a resource's. No resource can take it."""
    label = re.sub(r"[^a-z0-9]+", "-", model.rpartition("/")[2].lower())[:17]
    return f"{_BINDING_PREFIX}{label}-{sha256(model.encode()).hexdigest()[:8]}"


def is_reserved_for_models(name: str) -> bool:
    """Return whether a name is `MODELS_APP`, or could be that of a model's binding."""
    return name == MODELS_APP or name.startswith(_BINDING_PREFIX)


def build_model_variables(model: str, holder: str, secret: str) -> tuple[EnvVar, ...]:
    """Return the variables that OpenAI's clients read. `secret` is the stored name of the key's secret part."""
    return (
        EnvVar(name=BASE_URL_VARIABLE, value=f"http://{HOST_PLACEHOLDER}:{MODELS_PORT}/v1"),
        EnvVar(name=KEY_VARIABLE, value=f"{KEY_PREFIX}{holder}.{{secret}}", secret=secret),
        EnvVar(name=MODEL_VARIABLE, value=model),
    )


def is_model_key(variable: EnvVar) -> bool:
    """Return whether a variable holds the key of a binding or of a task."""
    return bool(variable.secret) and (variable.value or "").startswith(KEY_PREFIX)


def derive_router_address(owner: str) -> str:
    """Return the loopback address at which an installation serves `MODELS_PORT`. Several can share a machine."""
    first, second = sha256(owner.encode()).digest()[:2]
    return f"127.{1 + first % 254}.{second}.1"
