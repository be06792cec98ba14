"""The rate limits of the HTTP and gRPC APIs; see decision 0174."""

from collections.abc import Callable, Mapping
from datetime import datetime

from iarnet.config.rate_limits import RateLimitSettings
from iarnet.errors import TooManyRequests
from iarnet.models.access import ANONYMOUS, LOCAL_ADMINISTRATOR, Principal
from iarnet.runtime.rate_limit import RateLimit, get_address_key


class RateLimiter:
    """Counts the requests of one process. Each `admit_` method raises `TooManyRequests` beyond a limit.

    `limits` has the limits by the names of their settings. Without any, everything is admitted.
    """

    def __init__(self, limits: Mapping[str, RateLimit] | None = None) -> None:
        self._limits = limits or {}

    @classmethod
    def from_settings(cls, settings: RateLimitSettings, clock: Callable[[], datetime]) -> "RateLimiter":
        """Create a limiter with the configured limits."""
        rates = settings.model_dump(exclude={"enabled"}) if settings.enabled else {}
        return cls({name: RateLimit(rate, clock) for name, rate in rates.items()})

    def admit_request(self, principal: Principal, address: str) -> None:
        """Count a request with a valid token, or to a public route."""
        if principal.name == LOCAL_ADMINISTRATOR.name:
            return None
        if principal.name == ANONYMOUS.name:
            # A separate count, so that a stranger cannot use up the limit of the users who share the address.
            return self._count("per_address", f"anonymous {get_address_key(address)}")
        self._count("per_principal", principal.name)
        return self._count("per_address", get_address_key(address))

    def admit_failed_authentication(self, address: str) -> None:
        """Count a request without a valid token."""
        self._count("failed_authentications", get_address_key(address))

    def admit_sign_in(self, address: str) -> None:
        """Count an attempt to sign in by any method."""
        self._count("sign_ins_per_address", get_address_key(address))

    def admit_password(self, account: str, address: str, *, is_known_address: bool) -> None:
        """Count a password as wrong before it is checked, so that concurrent guesses cannot exceed the limits.

        The account need not exist. Guesses from elsewhere never block an address at which it has signed in before.
        """
        self._count("failed_sign_ins", f"{get_address_key(address)} {account}")
        if not is_known_address:
            self._count("failed_sign_ins_per_account", account)

    def refund_password(self, account: str, address: str, *, is_known_address: bool) -> None:
        """Take back what `admit_password` has counted, because the password was right."""
        if self._limits:
            self._limits["failed_sign_ins"].refund(f"{get_address_key(address)} {account}")
            if not is_known_address:
                self._limits["failed_sign_ins_per_account"].refund(account)

    def _count(self, limit: str, key: str) -> None:
        if self._limits and (wait_s := self._limits[limit].hit(key)):
            error = TooManyRequests("Too many requests.", where=f"rate_limits.{limit}", hint=f"Retry in {wait_s} s.")
            error.retry_after_s = wait_s
            raise error
