"""Settings for the rate limits of the APIs."""

import ipaddress
import re
from typing import Annotated

from pydantic import AfterValidator, Field

from iarnet.models.base import Value

_RATE = re.compile(r"[1-9][0-9]{0,8}/([1-9][0-9]{0,3})?(second|minute|hour|day)s?")


def _validate_rate(text: str) -> str:
    if not _RATE.fullmatch(text):
        raise ValueError("must be a rate such as 100/minute or 5/15minutes")
    return text


def _normalize_network(text: str) -> str:
    try:
        return str(ipaddress.ip_network(text))
    except ValueError:
        raise ValueError("must be an IP address, or a network such as 10.0.0.0/8") from None


Rate = Annotated[str, AfterValidator(_validate_rate)]
ProxyNetwork = Annotated[str, AfterValidator(_normalize_network)]


class RateLimitSettings(Value):
    """Limits that each API process applies. The token in the data directory is exempt."""

    enabled: bool = Field(default=True, description="apply the rate limits")
    per_principal: Rate = Field(default="3000/minute", description="requests of one user, with all of their tokens")
    per_address: Rate = Field(
        default="12000/minute", description="requests from one address; those without a token are counted separately"
    )
    failed_authentications: Rate = Field(
        default="60/minute", description="requests with a missing or invalid token from one address"
    )
    sign_ins_per_address: Rate = Field(default="30/minute", description="sign-in attempts from one address")
    failed_sign_ins: Rate = Field(
        default="5/5minutes", description="wrong passwords for one account from one address"
    )
    failed_sign_ins_per_account: Rate = Field(
        default="25/5minutes",
        description="wrong passwords for one account from all addresses at which it has never signed in",
    )
