"""Detection of symbolic links that escape a source tree."""

from collections.abc import Mapping

_MAX_HOPS = 40


def is_link_inside_tree(links: Mapping[str, str], path: str) -> bool:
    """Return whether the symlink at `path` resolves inside the tree, whether or not its target exists.

    `links` maps every symlink in the tree to its target. Chains are followed as the kernel follows them, because the
    target text alone is not enough: with `d/x -> ..`, `d/x/../..` is outside.
    """
    resolved: list[str] = []
    rest, hops = path.split("/"), 0
    while rest:
        part = rest.pop(0)
        if part in ("", "."):
            continue
        if part == "..":
            if not resolved:
                return False
            resolved.pop()
            continue
        target = links.get("/".join((*resolved, part)))
        if target is None:
            resolved.append(part)
            continue
        hops += 1
        if target.startswith("/") or hops > _MAX_HOPS:
            return False
        rest[:0] = target.split("/")
    return True
