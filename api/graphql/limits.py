"""The limits of GraphQL operations; see decision 0245."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from graphql import (
    ExecutableDefinitionNode,
    FieldNode,
    FragmentDefinitionNode,
    FragmentSpreadNode,
    InlineFragmentNode,
    SelectionSetNode,
    parse,
)
from strawberry.types.nodes import SelectedField, Selection

from iarnet.errors import PayloadTooLarge

MAX_DOCUMENT_LENGTH = 16_384
MAX_SELECTIONS = 500
MAX_DEPTH = 15
MAX_INTROSPECTION_DEPTH = 30
MAX_ALIASES = 20
MAX_REQUESTS = 50
MAX_COST = 250_000
LINK_COST = 10
"""The cost of a field that needs a lookup or a request. Any other value costs 1."""
CHARACTERS_PER_COST = 100
"""A scalar costs 1 more for each this many characters, so that a result has about 25 million of them at most."""
MAX_OPERATIONS_PER_CONNECTION = 20


class _Position(NamedTuple):
    depth: int = 1
    is_introspection: bool = False
    fragments: frozenset[str] = frozenset()


def check_document(query: str) -> None:
    """Check the size and shape of a document. It must precede validation, whose time is quadratic in the size.

    Raises:
        PayloadTooLarge: A limit is exceeded. A fragment counts each time that it is spread.
        GraphQLError: The document has a syntax error.
    """
    if len(query) > MAX_DOCUMENT_LENGTH:
        hint = "Shorten it, or pass long values as variables."
        raise PayloadTooLarge(f"The document exceeds {MAX_DOCUMENT_LENGTH} characters.", where="query", hint=hint)
    definitions = [each for each in parse(query).definitions if isinstance(each, ExecutableDefinitionNode)]
    fragments = {each.name.value: each for each in definitions if isinstance(each, FragmentDefinitionNode)}
    counted: set[int] = set()
    selections = aliases = 0
    # Fragments come last and are skipped if they were spread. Validation also examines the unused ones.
    for definition in sorted(definitions, key=lambda each: isinstance(each, FragmentDefinitionNode)):
        if any(id(node) in counted for node in definition.selection_set.selections):
            continue
        for node, position in _walk(definition.selection_set, fragments, _Position()):
            counted.add(id(node))
            has_alias = isinstance(node, FieldNode) and node.alias is not None
            selections, aliases = selections + 1, aliases + has_alias
            _check_limit(selections, MAX_SELECTIONS, f"more than {MAX_SELECTIONS} fields and fragments")
            _check_limit(aliases, MAX_ALIASES, f"more than {MAX_ALIASES} aliases")
            max_depth = MAX_INTROSPECTION_DEPTH if position.is_introspection else MAX_DEPTH
            _check_limit(position.depth, max_depth, f"more than {max_depth} levels")
            # Introspection has no budget, so an alias must not multiply it.
            _check_limit(has_alias and position.is_introspection, 0, "an alias in an introspection query")


@dataclass
class Budget:
    """The usage of an operation, or of one result of a subscription. Its methods raise `PayloadTooLarge`."""

    requests: int = 0
    cost: int = 0

    @property
    def is_exceeded(self) -> bool:
        """Whether a charge has been refused."""
        return self.requests > MAX_REQUESTS or self.cost > MAX_COST

    def charge_request(self) -> None:
        """Count a REST request before it is sent."""
        self.requests += 1
        if self.requests > MAX_REQUESTS:
            hint = "Lower `limit`, or select `deployments`, `revisions`, `events` and `plan` on fewer objects."
            raise PayloadTooLarge(f"The operation needs more than {MAX_REQUESTS} requests.", where="query", hint=hint)

    def charge_values(self, data: Any, selections: Sequence[Selection], json_keys: Mapping[str, str]) -> None:
        """Count the values that `selections` takes from the JSON of a response, before any of them is resolved.

        `json_keys` maps the names of GraphQL fields to those of JSON properties.
        """
        if isinstance(data, list):
            self.cost += len(data)
            for item in data:
                self.charge_values(item, selections, json_keys)
        elif not selections:
            self.cost += len(str(data)) // CHARACTERS_PER_COST
        elif isinstance(data, dict):
            for selection in selections:
                if not isinstance(selection, SelectedField):
                    self.charge_values(data, selection.selections, json_keys)
                    continue
                key = json_keys.get(selection.name, "")
                self.cost += LINK_COST if selection.selections and key not in data else 1
                self.charge_values(data.get(key), selection.selections, json_keys)
        if self.cost > MAX_COST:
            hint = "Select fewer fields, or read pages with `limit`."
            raise PayloadTooLarge(f"The operation's cost exceeds {MAX_COST}.", where="query", hint=hint)


def _walk(
    selections: SelectionSetNode, fragments: Mapping[str, FragmentDefinitionNode], position: _Position
) -> Iterator[tuple[object, _Position]]:
    """Yield each selection, with fragments expanded. Unknown and cyclic ones are left to validation."""
    for node in selections.selections:
        is_introspection = isinstance(node, FieldNode) and node.name.value in ("__schema", "__type")
        here = position._replace(is_introspection=True) if is_introspection else position
        yield node, here
        below = here._replace(depth=here.depth + 1)
        if isinstance(node, FieldNode | InlineFragmentNode) and node.selection_set:
            yield from _walk(node.selection_set, fragments, below)
        elif isinstance(node, FragmentSpreadNode) and (name := node.name.value) in fragments.keys() - here.fragments:
            below = below._replace(fragments=here.fragments | {name})
            yield from _walk(fragments[name].selection_set, fragments, below)


def _check_limit(count: int, limit: int, excess: str) -> None:
    if count > limit:
        raise PayloadTooLarge(f"The document has {excess}.", where="query", hint="Split it into several requests.")
