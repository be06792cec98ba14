"""The script with which an init container delivers its image's files to the pod's volumes (decision 0117).

It runs in the instance's own image, so it needs only the programs that BusyBox and Debian's base system both have.
"""

from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.names import COPY_CONTAINER_NAME
from iarnet.providers.written_paths import SOURCE_SUFFIXES

COPY_UNSUPPORTED_STATUS = 127
"""The exit code of the init container if the image lacks a program that copying its files requires."""
VOLUME_DIRECTORY = "data"
"""Where a claim has the volume. PostgreSQL and MySQL refuse a directory with the file system's `lost+found`."""

_REPLACED = ".iarnet-conflicts-code"
_LISTED_PATHS = 5

# Each input line is `VERSION  PATH`. A manifest has several lines for a path if a merge was interrupted.
_DECIDE = r"""
{ version = $1; path = substr($0, length(version) + 3); name = FILENAME; sub(/.*\//, "", name) }
name == "delivered" { old[path] = old[path] " " version " "; paths[path] }
name == "image" && version != "other" { new[path] = version; paths[path] }
name == "volume" { current[path] = version }
END {
  for (path in paths) {
    o = old[path]; n = new[path]; c = current[path]; settled = n
    if (o != " " n " ") {
      if (step == "list") print path
      else if (c != n) {
        is_delivered = c == "" || index(o, " " c " ") || index(o, " any ")
        if (!is_delivered && length(c) == 32 && path ~ ("[.](" sources ")$")) {
          print path > "replaced"; is_delivered = 1
        }
        if (!is_delivered) { print path > "kept"; if (n != "") settled = "conflict" }
        if (is_delivered && c != "") print path > "deletions"
        if (is_delivered && n != "") print path > "writes"
      }
    }
    if (step != "list" && settled != "") print settled "  " path > "manifest"
  }
}
"""

# The arguments are triples of a path in the image, the root of a claim, and the name of a manifest, if any.
_SCRIPT = r"""
require() { for program; do command -v "$program" > /dev/null || exit @UNSUPPORTED@; done; }

describe() {
  while IFS= read -r path; do
    if [ -L "$path" ]; then set -- $(readlink "$path" | md5sum); printf 'link:%s  %s\n' "$1" "$path"
    elif [ -d "$path" ]; then printf 'directory  %s\n' "$path"
    elif [ -f "$path" ] && [ -r "$path" ]; then printf '%s\0' "$path" >&3
    elif [ -e "$path" ]; then printf 'other  %s\n' "$path"; fi
  done 3> "$work/files"
  xargs -0 -r md5sum < "$work/files"
}

decide() { (cd "$work"; awk -v "step=$1" -v 'sources=@SOURCES@' '@DECIDE@' ./delivered ./image ./volume); }

report() { head -n @LISTED@ "$work/$1" | while IFS= read -r path; do printf '%s %s\n' "$1" "$image${path#.}"; done; }

merge() {
  image="$1" manifest="$2/$3" work="$2/merge-$HOSTNAME"
  [ -d "$image" ] || [ -s "$manifest" ] || return 0
  require find xargs md5sum awk tar sort tr head readlink rmdir mv
  if command -v flock > /dev/null; then exec 9>> "$2/lock"; flock 9; fi
  rm -rf "$work"; mkdir "$work"; cd "$work"
  for name in image volume replaced kept deletions writes manifest; do : > "$name"; done
  : >> "$manifest"; cp "$manifest" delivered
  if [ -d "$image" ]; then
    cd "$image"; find . -mindepth 1 ! -path '*\\*' > "$work/paths"; describe < "$work/paths" > "$work/image"
  fi
  cd "$data"; decide list > "$work/paths"; describe < "$work/paths" > "$work/volume"; decide merge
  while IFS= read -r path; do
    copy="@REPLACED@/$HOSTNAME/$path"; mkdir -p -m 700 @REPLACED@; mkdir -p "${copy%/*}"; cp "$path" "$copy"
  done < "$work/replaced"
  awk '{ print "any  " $0 }' "$work/writes" >> "$manifest"
  LC_ALL=C sort -r "$work/deletions" | while IFS= read -r path; do
    if [ -d "$path" ] && [ ! -L "$path" ]; then rmdir "$path" 2> /dev/null || :; else rm -f "$path"; fi
  done
  copy='{ cd "$1" && failed="$2" && shift 2 && tar -cf - --no-recursion "$@" || : > "$failed"; } | tar -xf -'
  LC_ALL=C sort "$work/writes" | tr '\n' '\0' | xargs -0 -r sh -c "$copy" sh "$image" "$work/failed"
  [ ! -e "$work/failed" ]
  { report kept; report replaced; } >> /dev/termination-log || :
  mv "$work/manifest" "$manifest"; rm -rf "$work"
}

require mkdir ls cp rm
: "${HOSTNAME:=pod}"
while [ "$#" -gt 0 ]; do
  data="$2/@DATA@"
  # The marker lets an interrupted copy resume.
  if mkdir -p "$data" && [ -d "$1" ] && [ -w "$data" ] && { [ -e "$2/copying" ] || [ -z "$(ls -A "$data")" ]; }; then
    : > "$2/copying" && { cp -a "$1/." "$data" || cp -Rf "$1/." "$data"; } && rm -f "$2/copying" || exit 1
  fi
  if [ -n "$3" ]; then
    (set -e; merge "$1" "$2" "$3"); status=$?
    [ "$status" = 0 ] || exit "$status"
  fi
  shift 3
done
"""

COPY_SCRIPT = (
    _SCRIPT.replace("@DECIDE@", _DECIDE)
    .replace("@UNSUPPORTED@", str(COPY_UNSUPPORTED_STATUS))
    .replace("@SOURCES@", SOURCE_SUFFIXES)
    .replace("@LISTED@", str(_LISTED_PATHS))
    .replace("@REPLACED@", _REPLACED)
    .replace("@DATA@", VOLUME_DIRECTORY)
)
"""Fills empty volumes, and merges the image's files into those with a manifest by the rules of decision 0084."""


def describe_conflicts(component: str, pod: Object) -> tuple[str, ...]:
    """Return the notes about the files that both the program and the repository have changed."""
    state = get_container_status(pod, COPY_CONTAINER_NAME).get("state", {})
    lines = [line.partition(" ") for line in state.get("terminated", {}).get("message", "").splitlines()]
    texts = {
        "kept": "both the program and the repository changed {}. The program's version is kept. For the next "
        "instance to get the repository's, delete the file in the instance.",
        "replaced": f"the repository's code replaces the program's changes to {{}}. A copy is in {_REPLACED}.",
    }
    paths = {kind: ", ".join(sorted(path for each, _, path in lines if each == kind)) for kind in texts}
    return tuple(f"{component}: {text.format(paths[kind])}" for kind, text in texts.items() if paths[kind])
