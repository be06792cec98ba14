"""Options that select a placement policy, or declare the attributes of a provider."""

from math import inf
from typing import Annotated, Any

import typer

from iarnet.cli.arguments import parse_key_values
from iarnet.cli.rest import schemas
from iarnet.errors import InvalidInput

AttributesOption = Annotated[
    list[str] | None,
    typer.Option(
        "--attribute",
        metavar="KEY=VALUE",
        help="Attribute for placement policies, such as core_price=0.02. An empty value resets it. Repeatable.",
    ),
]


def require_policy(name: str, where: str) -> str:
    """Return the name of a policy, or raise `InvalidInput` with all names."""
    from iarnet.models.scheduler import POLICY_NAMES

    if name not in POLICY_NAMES:
        raise InvalidInput(f"Unknown policy `{name}`.", where=where, hint=f"Use one of: {', '.join(POLICY_NAMES)}.")
    return name


def require_price(price: float, where: str = "--max-price") -> float:
    """Return the value of an option, or raise `InvalidInput`. JSON has no infinity."""
    if not 0 <= price < inf:
        raise InvalidInput(f"{price:g} is not a price.", where=where, hint="Use a number such as 0.25.")
    return price


def parse_attributes(texts: list[str] | None, current: schemas.ProviderAttributes | None = None) -> dict[str, Any]:
    """Return a provider's attributes as JSON values, with `KEY=VALUE` changes to `current`. Raises `InvalidInput`."""
    from pydantic import ValidationError

    from iarnet.models.scheduler import ProviderAttributes

    given = parse_key_values(texts, "--attribute", example="core_price=0.02")
    hint = f"The attributes are: {', '.join(ProviderAttributes.model_fields)}."
    if unknown := given.keys() - ProviderAttributes.model_fields.keys():
        raise InvalidInput(f"Unknown attribute `{min(unknown)}`.", where="--attribute", hint=hint)
    kept = {key: value for key, value in (current or {}).items() if key not in given}
    changed = {key: text.split(",") if key == "datasets" else text for key, text in given.items() if text}
    try:
        known = ProviderAttributes.model_validate(kept | changed, extra="ignore")
    except ValidationError as error:
        first = error.errors()[0]
        message = ": ".join([*map(str, first["loc"][:1]), first["msg"].removeprefix("Value error, ")])
        raise InvalidInput(f"{message}.", where="--attribute", hint="Correct the value.") from None
    of_newer_node = {key: value for key, value in kept.items() if key not in ProviderAttributes.model_fields}
    return of_newer_node | known.model_dump(mode="json", exclude_defaults=True)
