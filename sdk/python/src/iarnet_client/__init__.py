"""Client for the IARNet API. The operations are in `generated.api`, and their types in `generated.models`."""

from .base_error import IarnetError
from .client import AsyncClient, Client

__all__ = ["AsyncClient", "Client", "IarnetError"]
