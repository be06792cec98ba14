"""Who needs a secret."""

from collections.abc import Iterable, Iterator

from iarnet.models.app import App, Revision
from iarnet.models.provider import ProviderRegistration
from iarnet.store.base import Store


async def users_of(store: Store, secret: str) -> list[str]:
    """`shop/web as API_KEY`: what runs with it, will with its next deployment, or is reached with it."""
    found = [
        f"{app.name}{user}"
        for app in await store.apps.list()
        for user in _of_app(app, await store.facts.revision(app.name, app.revision), secret)
    ]
    return [*found, *_of_providers(await store.providers.registrations(), secret)]


def _of_app(app: App, revision: Revision | None, secret: str) -> Iterator[str]:
    named = {key for key, name in app.settings.secrets.items() if name == secret}
    for component in revision.components if revision else ():
        named |= {f"{component.name}.env.{one.name}" for one in component.env if one.secret == secret}
        named |= {f"{component.name}.file.{one.name}" for one in component.files if one.secret == secret}
    for key in sorted(named):
        user, _, name = key.split(".", 2)
        yield f"/{user} as {name}"
    if app.git.credential and f"credentials/{app.git.credential.removeprefix('credentials/')}" == secret:
        yield " to fetch its repository"


def _of_providers(registrations: Iterable[ProviderRegistration], secret: str) -> Iterator[str]:
    for provider in registrations:
        yield from (
            f"the provider {provider.id} as {key}" for key, name in provider.secrets.items() if name == secret
        )
