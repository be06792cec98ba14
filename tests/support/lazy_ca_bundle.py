"""Load the bundle of public certificate authorities only when a TLS connection needs it.

Loading it takes about 70 ms. Every `httpx` client does so by default, although few tests use TLS. Certificates are
verified exactly as before.
"""

import ssl
from typing import Any

import certifi

_PUBLIC_BUNDLES = {certifi.where(), ssl.get_default_verify_paths().cafile} - {None}
_create_default_context = ssl.create_default_context


class _LazyContext(ssl.SSLContext):
    """A context that loads `pending_bundle` before its first use."""

    pending_bundle: str | None = None

    def wrap_socket(self, *args: Any, **options: Any) -> ssl.SSLSocket:
        self._load_bundle()
        return super().wrap_socket(*args, **options)

    def wrap_bio(self, *args: Any, **options: Any) -> ssl.SSLObject:
        self._load_bundle()
        return super().wrap_bio(*args, **options)

    def get_ca_certs(self, *args: Any, **options: Any) -> Any:
        self._load_bundle()
        return super().get_ca_certs(*args, **options)

    def _load_bundle(self) -> None:
        if bundle := self.pending_bundle:
            self.load_verify_locations(bundle)
            self.pending_bundle = None


def create_lazy_context(
    purpose: ssl.Purpose = ssl.Purpose.SERVER_AUTH, *, cafile: Any = None, capath: Any = None, cadata: Any = None
) -> ssl.SSLContext:
    """Return what `ssl.create_default_context` does, but defer the loading of a public bundle."""
    system = ssl.get_default_verify_paths()
    bundle = cafile or system.cafile
    if purpose != ssl.Purpose.SERVER_AUTH or capath or cadata or bundle not in _PUBLIC_BUNDLES:
        return _create_default_context(purpose, cafile=cafile, capath=capath, cadata=cadata)

    context = _LazyContext(ssl.PROTOCOL_TLS_CLIENT)
    context.pending_bundle = bundle
    # The default flags depend on the version of Python. With only a directory, nothing is loaded.
    context.verify_flags = _create_default_context(capath="/").verify_flags
    if not cafile and system.capath:
        context.load_verify_locations(capath=system.capath)
    return context
