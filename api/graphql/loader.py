"""Loads the data of one GraphQL operation, with each REST request sent at most once."""

import asyncio
from functools import reduce
from operator import getitem
from typing import Any

from strawberry.dataloader import DataLoader

from api.graphql.fields import Collection
from api.graphql.limits import Budget
from api.graphql.rest_client import RestClient, RestRequest


class Loader:
    """The context of an operation's resolvers. Its methods raise `RestError` and `PayloadTooLarge`."""

    def __init__(self, client: RestClient) -> None:
        self.client = client
        self.budget = Budget()
        self.has_sent_change = False
        self._responses = DataLoader(self._send_all)
        self._indexes: dict[Collection, dict[str, Any]] = {}

    async def load(self, request: RestRequest) -> Any:
        """Return the JSON of a response. A change is always sent, and makes earlier responses obsolete."""
        if request.method == "GET":
            return await self._responses.load(request)
        self.has_sent_change = True
        self._forget_responses()
        return await self._send(request)

    async def load_index(self, collection: Collection, request: RestRequest) -> dict[str, Any]:
        """Return the objects of a collection that the caller may read, by ID."""
        response = await self.load(request)
        if collection not in self._indexes:
            items = response[collection.select]
            self._indexes[collection] = {reduce(getitem, collection.key, item): item for item in items}
        return self._indexes[collection]

    def reset(self) -> None:
        """Begin the next result of a subscription, with fresh data and a full budget."""
        self.budget = Budget()
        self._forget_responses()

    def _forget_responses(self) -> None:
        self._responses.clear_all()
        self._indexes.clear()

    async def _send_all(self, requests: list[RestRequest]) -> list[Any]:
        return await asyncio.gather(*map(self._send, requests), return_exceptions=True)

    async def _send(self, request: RestRequest) -> Any:
        self.budget.charge_request()
        return await self.client.send(request)
