"""Listing and export of the files that a running pod has written, with its image's own programs (decision 0293).

Kubernetes has no API for them, and deletes them when the container stops.
"""

import re
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, closing
from dataclasses import dataclass

from iarnet.errors import Conflict, ProviderRefused
from iarnet.models.written_files import FileQuery, FileScan, is_within
from iarnet.providers.base import Exec
from iarnet.providers.written_paths import HEADER_BYTES, is_ignored, list_ancestors, summarize_files

# The kubelet creates the marker with each container. BusyBox compares only whole seconds, so `find` merely narrows
# the search. The arguments are the names of directories to skip.
_LIST = """
for program in find stat date; do command -v "$program" > /dev/null || exit 127; done
start=$(stat -c %Y /dev/termination-log) || exit 127
echo "$start"
while read -r _ path _; do printf '%s\\n' "$path"; done < /proc/mounts
test=-cmin; find /dev/null -cmin 0 > /dev/null 2>&1 || test=-mmin
find / -xdev \\( -name "$1" -o -name "$2" \\) -prune -o \\( -type f -o -type l \\) \\
  "$test" "-$(( ($(date +%s) - start) / 60 + 2 ))" -exec stat -c '%Y %Z %s %n' {} + 2> /dev/null
exit 0
"""
_READ_HEADERS = (
    f'for path; do head -c {HEADER_BYTES} "$path" | od -An -v -tx1 | tr -d " \\n"; echo; done 2> /dev/null'
)
# The arguments are databases. If none has changed meanwhile, the copy is like one after a crash.
_EXPORT = """
sum() { for path; do cat "$path" "$path-wal" "$path-journal" "$path.wal"; done 2> /dev/null | md5sum; }
before=$(sum "$@")
cd /
case "$(tar --help 2>&1)" in
  *-T[,\\ ]*) tar -cf - --no-recursion -T - ;;
  *) tr '\\n' '\\0' | xargs -0 tar -cf - --no-recursion ;;
esac
status=$?
[ "$before" = "$(sum "$@")" ] || { echo "a database changed while it was read" >&2; exit 2; }
exit "$status"
"""
_PACKAGE_DIRECTORIES = ("node_modules", "site-packages")
_FILE_LINE = re.compile(r"(\d{1,12}) (\d{1,12}) (\d{1,18}) (/.*)")
_CHANGED_FILE = "file changed as we read it"
_NOT_RUNNABLE = (126, 127)
_MAX_LIST_BYTES = 64 << 20
_MAX_ERROR_BYTES = 4096


@dataclass(frozen=True)
class PodFiles:
    """The written files of running instances. One that has stopped, or whose image lacks a shell, reports none."""

    runner: Exec

    async def scan_files(self, name: str, query: FileQuery) -> FileScan:
        """Return the directories in which an instance has written data. It keeps running."""
        return (await self._scan(name, query.include))[0]

    async def export_files(self, name: str, include: tuple[str, ...] = ()) -> AsyncGenerator[bytes, None]:
        """Stream what a scan finds, with its parent directories, as an untrusted tar archive.

        Raises:
            ProviderRefused: A file is unreadable, or a database changed meanwhile.
        """
        scan, paths = await self._scan(name, include)
        entries = sorted({*paths, *(each for path in paths for each in list_ancestors(path))})
        names = "".join(f".{path}\n" for path in entries).encode(errors="surrogateescape")
        async with aclosing(self._stream(name, _EXPORT, scan.data.databases, names)) as chunks:
            async for chunk in chunks:
                yield chunk

    async def _scan(self, name: str, include: tuple[str, ...]) -> tuple[FileScan, Sequence[str]]:
        try:
            lines = await self._read_lines(name, _LIST, ("", "") if include else _PACKAGE_DIRECTORIES)
            sizes = _parse_listing(lines, include)
            # The first pass only finds out which headers are needed.
            headers: dict[str, bytes] = {}
            summarize_files(sizes, include, lambda path: headers.setdefault(path, b""))
            lines = await self._read_lines(name, _READ_HEADERS, [*headers]) if headers else []
        except Conflict:  # it has stopped, or its image lacks a program
            return FileScan(), ()
        found = zip([*headers], lines, strict=False)
        headers |= {path: bytes.fromhex(line) for path, line in found if re.fullmatch("(?:[0-9a-f]{2})*", line)}
        return summarize_files(sizes, include, headers.__getitem__)

    async def _read_lines(self, name: str, script: str, arguments: Sequence[str]) -> list[str]:
        output = bytearray()
        async with aclosing(self._stream(name, script, arguments)) as chunks:
            async for chunk in chunks:
                output += chunk
                if len(output) > _MAX_LIST_BYTES:
                    raise ProviderRefused(f"{name} has written too many files.", where=name, hint="Use a volume.")
        return output.decode(errors="replace").split("\n")

    async def _stream(
        self, name: str, script: str, arguments: Sequence[str], stdin: bytes | None = None
    ) -> AsyncGenerator[bytes, None]:
        # All input is read before any output is written, so that neither side waits for the other.
        script = script if stdin is None else f'input=$(cat); printf "%s\\n" "$input" | {{ {script} }}'
        session = await self.runner.execute(name, ("sh", "-c", script, "sh", *arguments), stdin=stdin is not None)
        errors = b""
        with closing(session):
            if stdin is not None:
                await session.write(stdin)
                await session.close_stdin()
            while (chunk := await session.read()).data:
                if chunk.stream == "stdout":
                    yield chunk.data
                else:
                    errors = (errors + chunk.data)[:_MAX_ERROR_BYTES]
            status = await session.exit_code()
        problems = [line for line in errors.decode(errors="replace").splitlines() if _CHANGED_FILE not in line]
        # GNU tar reports a file that has grown, such as a log, with the status 1.
        if status and (problems or not errors or status != 1):
            kind = Conflict if status in _NOT_RUNNABLE else ProviderRefused
            raise kind(problems[0][:200] if problems else f"exit code {status}", where=name, hint="Use a volume.")


def _parse_listing(lines: Sequence[str], include: tuple[str, ...]) -> dict[str, int | None]:
    """Return the sizes of the written files, given the container's start time, its mounts, and recent files."""
    if not lines[0].isdecimal():
        return {}
    start = int(lines[0])
    mounts = [line.replace("\\040", " ") for line in lines if line.startswith("/") and line != "/"]
    files = (match.groups() for line in lines if (match := _FILE_LINE.fullmatch(line)))
    # The image may have been unpacked in the second of the start, which sets the change time only.
    return {
        path: int(size)
        for modified, changed, size, path in files
        if (int(modified) >= start or int(changed) > start)
        and not (is_ignored(path, include) or any(is_within(path, each) for each in mounts))
    }
