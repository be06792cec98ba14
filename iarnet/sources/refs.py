"""Resolution of branch and tag names to commits."""

import difflib
import re

from iarnet.errors import InvalidUrl, RefNotFound
from iarnet.sources.remote import GitRemote
from iarnet.sources.url import is_full_sha

_SHORT_COMMIT = re.compile(r"[0-9a-f]{7,39}")
_BRANCH_OR_TAG = re.compile(r"^refs/(?:heads|tags)/(.*[^}])$")


async def find_commit(remote: GitRemote, ref: str) -> str:
    """Resolve a branch, a tag or the default branch (`""`) to a commit SHA.

    Raises:
        RefNotFound: The ref does not exist. The hint lists similar refs.
    """
    found = await remote.list_refs(*candidate_ref_names(ref))
    for name in candidate_ref_names(ref):
        if name in found:
            return _require_sha1(found[name])
    all_refs = await remote.list_refs()
    if _SHORT_COMMIT.fullmatch(ref) and len(tips := {sha for sha in all_refs.values() if sha.startswith(ref)}) == 1:
        return tips.pop()
    raise _ref_not_found(ref, all_refs)


def _require_sha1(sha: str) -> str:
    if not is_full_sha(sha):
        hint = "Convert it to the SHA-1 object format, or import a SHA-1 mirror."
        raise InvalidUrl("The repository uses the SHA-256 object format, which is not supported.", hint=hint)
    return sha


def candidate_ref_names(ref: str) -> list[str]:
    """Return the full ref names that `ref` may stand for, best match first.

    The commit of an annotated tag (`^{}`) comes before the tag object.
    """
    if ref in ("", "HEAD"):
        return ["HEAD"]
    if ref.startswith("refs/"):
        return [f"{ref}^{{}}", ref]
    return [f"refs/heads/{ref}", f"refs/tags/{ref}^{{}}", f"refs/tags/{ref}"]


def _ref_not_found(ref: str, all_refs: dict[str, str]) -> RefNotFound:
    if not all_refs:
        return RefNotFound("The repository is empty.", hint="Push a commit to it.")
    names = sorted(match[1] for name in all_refs if (match := _BRANCH_OR_TAG.match(name)))
    suggestions = ", ".join(difflib.get_close_matches(ref, names, n=3, cutoff=0.5) or names[:5]) or "none"
    if not ref:
        hint = f"Specify a branch as the ref. Available refs include: {suggestions}."
        return RefNotFound("The repository has no default branch.", hint=hint)
    hint = f"Available refs include: {suggestions}."
    if _SHORT_COMMIT.fullmatch(ref):
        hint = "Specify all 40 digits of the commit: Git servers do not resolve abbreviated SHAs."
    return RefNotFound(f"The repository has no branch or tag {ref!r}.", where=ref, hint=hint)
