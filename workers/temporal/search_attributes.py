"""Registration of IARNet's custom search attributes."""

from temporalio.api.enums.v1 import IndexedValueType
from temporalio.api.operatorservice.v1 import AddSearchAttributesRequest, ListSearchAttributesRequest
from temporalio.client import Client
from temporalio.service import RPCError, RPCStatusCode

from iarnet.errors import PrerequisiteMissing

SEARCH_ATTRIBUTE_TYPES = {
    "IarnetApp": "Keyword",
    "IarnetNode": "Keyword",
    "IarnetCause": "Keyword",
    "IarnetRevision": "Int",
}
_TYPES = {
    "Keyword": IndexedValueType.INDEXED_VALUE_TYPE_KEYWORD,
    "Int": IndexedValueType.INDEXED_VALUE_TYPE_INT,
}


async def register_search_attributes(client: Client) -> bool:
    """Register the missing search attributes, and return whether any were missing.

    A workflow that sets an unregistered attribute would retry forever.

    Raises:
        PrerequisiteMissing: This client may not register them. The hint lists the commands to run.
    """
    service = client.operator_service
    known = await service.list_search_attributes(ListSearchAttributesRequest(namespace=client.namespace))
    missing = {name: kind for name, kind in SEARCH_ATTRIBUTE_TYPES.items() if name not in known.custom_attributes}
    if not missing:
        return False
    wanted = {name: _TYPES[kind] for name, kind in missing.items()}
    try:
        await service.add_search_attributes(
            AddSearchAttributesRequest(namespace=client.namespace, search_attributes=wanted)
        )
    except RPCError as error:
        if error.status == RPCStatusCode.ALREADY_EXISTS:
            return True
        commands = " && ".join(
            f"temporal operator search-attribute create --namespace {client.namespace} --name {n} --type {k}"
            for n, k in missing.items()
        )
        raise PrerequisiteMissing(
            f"Temporal is missing the search attributes {', '.join(missing)}, and this node is not "
            "allowed to register them.",
            where=client.namespace,
            hint=f"Run: {commands}",
        ) from error
    return True
