"""The secrets that an instance needs, which the controller sends along with its spec."""

from iarnet.models.component import EnvVar
from iarnet.models.container import ContainerFile
from iarnet.models.instance import InstanceSpec
from iarnet.models.variables import SECRET_REFERENCE, variable_secret_prefix
from iarnet.providers.base import SecretReader


def list_secret_names(spec: InstanceSpec) -> set[str]:
    """Return the names of the secrets that a spec's variables, files and commands refer to."""
    holders: tuple[EnvVar | ContainerFile, ...] = (*spec.env, *spec.files)
    texts = [*(each.value or "" for each in holders), *(spec.entrypoint or ()), *(spec.command or ())]
    texts += spec.health.command if spec.health else ()
    return {each.secret for each in holders if each.secret} | _find_references(spec.app, texts)


async def read_secrets(spec: InstanceSpec, secrets: SecretReader) -> dict[str, str]:
    """Return the values of a spec's secrets, and of the secret variables in those values. Raises `NotFound`."""
    # Unlike `get`, `resolve` refuses credentials.
    values = {
        name: await secrets.resolve(EnvVar(name="SECRET", secret=name)) or ""
        for name in sorted(list_secret_names(spec))
    }
    nested = _find_references(spec.app, list(values.values())) - values.keys()
    return values | {name: await secrets.get(name) for name in sorted(nested)}


def _find_references(app: str, texts: list[str]) -> set[str]:
    return {f"{variable_secret_prefix(app)}/{id}" for text in texts for id in SECRET_REFERENCE.findall(text)}
