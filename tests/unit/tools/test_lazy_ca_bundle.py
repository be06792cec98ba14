"""The TLS contexts of the test process trust the same authorities as ordinary ones."""

import ssl

import certifi

from tests.support.lazy_ca_bundle import create_lazy_context


def test_bundle_is_loaded_for_the_first_connection() -> None:
    ordinary = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    ordinary.load_verify_locations(certifi.where())

    lazy = create_lazy_context(cafile=certifi.where())
    assert lazy.verify_mode == ssl.CERT_REQUIRED
    assert lazy.check_hostname
    assert lazy.cert_store_stats()["x509"] == 0

    lazy.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_hostname="example.org")
    assert lazy.cert_store_stats() == ordinary.cert_store_stats()
