"""The Git objects of a generated source: one commit with one file."""

import hashlib

DECLARATION_FILE = "iarnet.yaml"

# A constant date makes the commit's ID depend on the text alone, so every worker and adopter derives the same one.
_IDENTITY = "IARNet <iarnet@localhost> 0 +0000"


def build_declaration_objects(declaration: str) -> list[tuple[str, bytes]]:
    """Return the types and contents of the blob, the tree and the commit, in this order."""
    blob = declaration.encode()
    tree = f"100644 {DECLARATION_FILE}\0".encode() + bytes.fromhex(_hash_object("blob", blob))
    headers = f"tree {_hash_object('tree', tree)}\nauthor {_IDENTITY}\ncommitter {_IDENTITY}"
    return [("blob", blob), ("tree", tree), ("commit", f"{headers}\n\nGenerated from a resource type\n".encode())]


def compute_declaration_commit(declaration: str) -> str:
    """Return the ID of the commit that holds a declaration."""
    return _hash_object(*build_declaration_objects(declaration)[-1])


def _hash_object(kind: str, content: bytes) -> str:
    return hashlib.sha1(f"{kind} {len(content)}\0".encode() + content, usedforsecurity=False).hexdigest()
