"""The Git objects of a generated source: one commit with one file."""

from iarnet.models.upload import Upload
from iarnet.sources.generated_commits import GitObject, build_commit_objects, describe_file

DECLARATION_FILE = "iarnet.yaml"


def build_declaration_objects(declaration: str) -> list[GitObject]:
    """Return the blob, the tree and the commit, in this order."""
    content = declaration.encode()
    upload = Upload(files=(describe_file(DECLARATION_FILE, content),), message="Generated from a resource type")
    return [GitObject("blob", content), *build_commit_objects(upload)]


def compute_declaration_commit(declaration: str) -> str:
    """Return the ID of the commit that holds a declaration."""
    return build_declaration_objects(declaration)[-1].id
