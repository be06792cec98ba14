"""Conversion of the variables in a request to overrides. Secret values go to the secret store and no further."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from secrets import token_hex

from api.schemas.requests import VariablesBody
from iarnet.errors import ChangeInProgress, InvalidInput, NotFound
from iarnet.models.app import App
from iarnet.models.variables import (
    COMPOSE_PATH_SEPARATOR,
    SECRET_ID_BYTES,
    format_variable_key,
    is_variable_secret,
    variable_secret_prefix,
    with_compose_files,
)
from iarnet.models.workflow_io import ChangeRequest
from iarnet.secrets.base import SecretStore


@dataclass(frozen=True)
class VariableOverrides:
    """Variables as overrides. `new_secrets` has the values, by secret name, that are not stored yet."""

    settings: dict[str, str]
    secrets: dict[str, str]
    new_secrets: dict[str, str] = field(repr=False)

    def __or__(self, other: "VariableOverrides") -> "VariableOverrides":
        """Return the overrides of both."""
        return VariableOverrides(
            self.settings | other.settings, self.secrets | other.secrets, self.new_secrets | other.new_secrets
        )

    def add_to(self, request: ChangeRequest) -> ChangeRequest:
        """Return the request with these overrides added."""
        return request.model_copy(
            update={
                "settings": request.settings | self.settings,
                "secrets": request.secrets | self.secrets,
                "empty_settings": tuple(key for key, value in self.settings.items() if not value),
            }
        )

    @asynccontextmanager
    async def store_secrets(self, store: SecretStore) -> AsyncIterator[None]:
        """Store the new secrets for the change that the block starts, and delete them if it is turned away."""
        for name, value in self.new_secrets.items():
            await store.put(name, value)
        try:
            yield
        except ChangeInProgress:
            for name in self.new_secrets:
                await store.delete(name)
            raise


async def convert_variables(
    store: SecretStore, app: App, body: VariablesBody, component: str | None = None
) -> VariableOverrides:
    """Convert a request's variables to overrides of a component or of the application. Nothing is stored.

    Each new secret value gets a new secret, so a refused request and a rollback both find the old value intact.

    Raises:
        InvalidInput: A variable is specified twice.
    """
    separator = app.settings.values.get(format_variable_key(COMPOSE_PATH_SEPARATOR), "")
    plain, secret = split_variables(body, separator)
    overrides = VariableOverrides({format_variable_key(name, component): v for name, v in plain.items()}, {}, {})
    for name, value in secret.items():
        key = format_variable_key(name, component)
        if await _holds_value(store, app.settings.secrets.get(key, ""), value):
            overrides.secrets[key] = app.settings.secrets[key]
        else:
            overrides.secrets[key] = f"{variable_secret_prefix(app.name)}/{token_hex(SECRET_ID_BYTES)}"
            overrides.new_secrets[overrides.secrets[key]] = value
    return overrides


def split_variables(body: VariablesBody, separator: str = "") -> tuple[Mapping[str, str], Mapping[str, str]]:
    """Return a request's plain and secret variables. An empty value is plain, so `${NAME:-default}` applies to it.

    Raises:
        InvalidInput: A variable is specified twice.
    """
    for name in sorted(body.env.keys() & body.secret_env.keys()):
        message = f"{name} is specified both as a plain variable and as a secret."
        raise InvalidInput(message, where=name, hint="Specify each variable once.")
    secret = {name: value for name, value in body.secret_env.items() if value}
    empty = dict.fromkeys(body.secret_env.keys() - secret.keys(), "")
    return with_compose_files(body.env | empty, body.compose_files, separator), secret


async def _holds_value(store: SecretStore, name: str, value: str) -> bool:
    with suppress(NotFound):
        return is_variable_secret(name) and await store.get(name) == value
    return False
