"""Secret mounts on a real engine: their forms, their cache keys, and their absence from the image."""

import json

import pytest

from iarnet.errors import BuildFailed
from iarnet.models.component import EnvVar
from tests.integration.providers.test_builder import BASE, BuildFixture, engine, shop

__all__ = ["engine", "shop"]  # fixtures

pytestmark = pytest.mark.needs("docker")

VALUE = 'it\'s a "$ecret" `value`; 4f1c'


async def build_with(shop: BuildFixture, values: dict[str, str], version: str = "1") -> str:
    builder, secrets = shop.builder(), tuple(EnvVar(name=name, secret=name) for name in values)
    request = await shop.request(builder, secrets=secrets, secret_versions=dict.fromkeys(values, version))
    return (await builder.build(request.model_copy(update={"secret_values": values}), print)).image


async def test_every_form_of_mount_gets_the_value_and_the_image_does_not(shop: BuildFixture) -> None:
    steps = (
        "RUN --mount=type=secret,id=TOKEN wc -c < /run/secrets/TOKEN >> /tmp/lengths",
        "RUN --mount=type=secret,id=TOKEN,dst=/root/.netrc,required wc -c < /root/.netrc >> /tmp/lengths",
        "RUN --mount=type=secret,target=/etc/TOKEN wc -c < /etc/TOKEN >> /tmp/lengths",
        # Longer than an HTTP/2 window, and read after the engine has checked the session's health.
        "RUN sleep 2 && chmod 666 /tmp/lengths",
        "RUN --mount=type=secret,id=large.pem wc -c < /run/secrets/large.pem > /large",
        "USER 1000",
        "RUN --mount=type=secret,id=TOKEN,env=OTHER echo ${#OTHER} >> /tmp/lengths",
        "RUN --mount=type=secret,id=TOKEN,env=OTHER <<EOF\necho ${#OTHER} >> /tmp/lengths\nEOF",
        'RUN test -z "$TOKEN$OTHER" && test ! -s /run/secrets/TOKEN',
        "ARG TOKEN",
        'RUN ["sh", "-c", "echo ${#TOKEN} >> /tmp/lengths"]',
    )
    shop.write_file("Dockerfile", "\n".join((f"FROM {BASE}", *steps, "")))
    image = await build_with(shop, {"TOKEN": VALUE, "large.pem": "x" * 200_000})
    assert shop.run(image, "cat", "/tmp/lengths", "/large").split() == [*[str(len(VALUE))] * 6, "200000"]
    assert "; 4f1c" not in json.dumps(shop.engine.history(image))  # type: ignore[no-untyped-call]
    assert b"; 4f1c" not in b"".join(shop.engine.get_image(image))


async def test_new_version_runs_the_step_again(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN --mount=type=secret,id=a wc -c < /run/secrets/a > /length\n")
    for version, value in (("1", "old"), ("2", "newer")):
        assert shop.run(await build_with(shop, {"a": value}, version), "cat", "/length").strip() == str(len(value))


async def test_required_secret_that_is_missing_names_the_option(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN --mount=type=secret,id=b,required=true true\n")
    with pytest.raises(BuildFailed) as error:
        await build_with(shop, {"a": "unrelated"})
    assert "--secret COMPONENT.build.ID=NAME" in error.value.hint, error.value.details()


async def test_each_line_of_a_secret_is_masked_in_the_log(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN --mount=type=secret,id=key cat /run/secrets/key && false\n")
    with pytest.raises(BuildFailed) as error:
        await build_with(shop, {"key": "line-one\nline-two\n"})
    log = "\n".join(error.value.log)
    assert ("line-" in log, log.count("***")) == (False, 2), log
