"""What a receiver's URL can and cannot reach."""

from datetime import UTC, datetime

import apprise
import pytest

from iarnet.errors import DeliveryFailed, InvalidUrl
from iarnet.models.alert import Receiver
from iarnet.monitoring.alerts.receiver_urls import APPRISE_SCHEMES, check_address, check_receiver_url
from iarnet.monitoring.alerts.sender import NotificationSender
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.monitoring.alert_receivers import run_webhook


async def send_test(url: str, *, allows_private: bool) -> None:
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
    await secrets.put("url", url)
    scheme = url.partition(":")[0]
    receiver = Receiver(id="r", project="a", name="r", scheme=scheme, secret="url", allows_private=allows_private)
    await NotificationSender(secrets, "here").send_test(receiver, datetime.now(UTC))


@pytest.mark.parametrize(
    "url",
    [
        "file:///etc/s3cret",
        "syslog://s3cret",
        "dbus://s3cret",
        "macosx://s3cret",
        "https://hooks.example.com/s3cret",
        "json://example.com/s3cret syslog://",
        "slack://a/b/s3cret?template=/etc/passwd",
        "slack://a/b/s3cret?to=x;TEMPL%41TE=/etc/passwd",
        "slack://a/b/s3cret?to=x&%20template=/etc/passwd",
        "mailto://a:s3cret@example.com?pgppub=/etc/passwd",
        "json://example.com/s3cret?redirect=yes",
        "json://example.com/s3cret?optional=yes",
        "json://169.254.169.254/s3cret",
        "alertmanager://[::ffff:169.254.169.254]/s3cret",
        "alertmanager://example.com:99999/s3cret",
        "alertmanager://example.com/s3cret#",
    ],
)
def test_url_is_refused_even_for_administrators(url: str) -> None:
    with pytest.raises(InvalidUrl) as raised:
        check_receiver_url(url, allows_private=True)
    assert "s3cret" not in raised.value.message + raised.value.hint + raised.value.where


@pytest.mark.parametrize("address", ["127.0.0.1", "10.1.2.3", "::1", "::ffff:192.168.0.1", "fd00::1", "100.64.0.1"])
def test_private_address_needs_the_permission(address: str) -> None:
    check_address(address, allows_private=True)
    with pytest.raises(InvalidUrl, match="private network"):
        check_address(address, allows_private=False)


def test_allowed_services_exist_and_take_no_file_through_an_allowed_parameter() -> None:
    services = [
        each["details"]
        for each in apprise.Apprise().details()["schemas"]
        if APPRISE_SCHEMES & {*(each["protocols"] or ()), *(each["secure_protocols"] or ())}
    ]
    assert {scheme for each in services for scheme in each["tokens"]["schema"]["values"]} >= APPRISE_SCHEMES
    paths = {name for each in services for name, arg in each["args"].items() if "Path" in str(arg.get("name"))}
    assert "template" in paths
    for name in paths:
        with pytest.raises(InvalidUrl):
            check_receiver_url(f"json://example.com?{name}=/etc/passwd", allows_private=True)


@pytest.mark.parametrize(
    "url",
    [
        "json://0x7f000001:{port}/",
        "alertmanager://2130706433:{port}",
        "mailto://a:b@example.com:{port}?smtp=localhost",
    ],
)
async def test_address_is_checked_when_it_is_connected_to(url: str) -> None:
    with run_webhook() as webhook:
        url = url.format(port=webhook.port)
        check_receiver_url(url, allows_private=False)
        with pytest.raises(InvalidUrl, match="private network"):
            await send_test(url, allows_private=False)
        assert webhook.requests == 0


async def test_redirect_is_not_followed_and_errors_hide_the_url() -> None:
    with run_webhook() as first, run_webhook() as second:
        await send_test(first.url, allows_private=True)
        assert first.list_titles() == ["[FIRING] a: test"]
        first.status, first.location = 307, f"http://127.0.0.1:{second.port}/"
        with pytest.raises(DeliveryFailed, match=r"^The receiver responded with the HTTP status 307\.$"):
            await send_test(first.url, allows_private=True)
        assert second.requests == 0
