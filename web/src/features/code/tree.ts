/** A visible row of a file tree. `position` and `siblings` count within its directory. */
export interface TreeRow {
  path: string;
  name: string;
  depth: number;
  directory: boolean;
  expanded: boolean;
  position: number;
  siblings: number;
}

/** The entries of a directory by name. A commit and its diff can have a file and a directory of the same name. */
export interface Directory {
  directories: Map<string, Directory>;
  files: string[];
}

const collator = new Intl.Collator("en", { numeric: true });

/** Group paths into directories. */
export function buildTree(paths: Iterable<string>): Directory {
  const root: Directory = { directories: new Map(), files: [] };
  for (const path of paths) {
    const names = path.split("/");
    const file = names.pop() ?? "";
    let parent = root;
    for (const name of names) {
      const child = parent.directories.get(name) ?? { directories: new Map(), files: [] };
      parent.directories.set(name, child);
      parent = child;
    }
    parent.files.push(file);
  }
  return root;
}

/** List the visible rows in order, with directories before files. */
export function listRows(root: Directory, isExpanded: (path: string) => boolean): TreeRow[] {
  const rows: TreeRow[] = [];
  function visit({ directories, files }: Directory, prefix: string, depth: number) {
    const siblings = directories.size + files.length;
    let position = 0;
    for (const [name, child] of [...directories].sort(([a], [b]) => collator.compare(a, b))) {
      const path = prefix + name;
      const expanded = isExpanded(path);
      rows.push({ path, name, depth, directory: true, expanded, position: ++position, siblings });
      if (expanded) visit(child, `${path}/`, depth + 1);
    }
    for (const name of files.toSorted(collator.compare)) {
      rows.push({
        path: prefix + name,
        name,
        depth,
        directory: false,
        expanded: false,
        position: ++position,
        siblings,
      });
    }
  }
  visit(root, "", 0);
  return rows;
}

/** Return the row that a key moves to, and whether it activates that row (WAI-ARIA tree view pattern). */
export function handleTreeKey(
  rows: readonly TreeRow[],
  index: number,
  key: string,
): { index: number; activate?: boolean } | null {
  const row = rows[index];
  if (!row) return null;
  switch (key) {
    case "ArrowDown":
      return { index: Math.min(index + 1, rows.length - 1) };
    case "ArrowUp":
      return { index: Math.max(index - 1, 0) };
    case "Home":
      return { index: 0 };
    case "End":
      return { index: rows.length - 1 };
    case "Enter":
    case " ":
      return { index, activate: true };
    case "ArrowRight":
      return row.expanded ? { index: index + 1 } : { index, activate: row.directory };
    case "ArrowLeft": {
      if (row.expanded) return { index, activate: true };
      const parent = rows.findLastIndex((other, at) => at < index && other.depth < row.depth);
      return { index: parent < 0 ? index : parent };
    }
  }
  if (key.length !== 1) return null;
  const matches = (other: TreeRow) => other.name.toLowerCase().startsWith(key.toLowerCase());
  const next = rows.findIndex((other, at) => at > index && matches(other));
  const found = next < 0 ? rows.findIndex(matches) : next;
  return found < 0 ? null : { index: found };
}

/** Replace the characters with which a name could hide or reorder text. */
export function formatPath(path: string): string {
  return path.replace(/[\p{Cc}\p{Cf}]/gu, "\ufffd");
}

/** Return why no file can be created at `path`, or `null` if one can. The node checks again. */
export function checkNewPath(path: string, existing: Iterable<string>): "invalidPath" | "pathExists" | null {
  if (/[\\\p{Cc}]/u.test(path) || path.split("/").some((name) => /^(\.{0,2}|\.git|\.gitmodules)$/i.test(name))) {
    return "invalidPath";
  }
  for (const other of existing) {
    if (other === path || other.startsWith(`${path}/`) || path.startsWith(`${other}/`)) return "pathExists";
  }
  return null;
}
