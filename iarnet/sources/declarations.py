"""The Git objects of a generated source: one commit with its `iarnet.yaml` and its further files."""

from iarnet.models.source import GitSource
from iarnet.models.upload import Upload
from iarnet.sources.generated_commits import GitObject, build_commit_objects, describe_file

DECLARATION_FILE = "iarnet.yaml"


def build_declaration_objects(git: GitSource) -> list[GitObject]:
    """Return the blobs, the trees and the commit, in this order."""
    contents = {path: text.encode() for path, text in ((DECLARATION_FILE, git.declaration), *git.files)}
    files = tuple(describe_file(path, content) for path, content in contents.items())
    upload = Upload(files=files, message="Generated from a resource type")
    return [*(GitObject("blob", content) for content in contents.values()), *build_commit_objects(upload)]


def compute_declaration_commit(git: GitSource) -> str:
    """Return the ID of the commit that holds a generated source."""
    return build_declaration_objects(git)[-1].id
