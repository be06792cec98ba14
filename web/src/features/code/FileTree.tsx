import { useVirtualizer } from "@tanstack/react-virtual";
import { ChevronRight, File, FileSymlink, FileTerminal, Folder, FolderGit2, FolderOpen } from "lucide-react";
import { type KeyboardEvent, useEffect, useEffectEvent, useId, useMemo, useRef, useState } from "react";
import type { Schemas } from "@/api/client";
import { cn } from "@/lib/cn";
import { useT } from "./locales";
import { buildTree, formatPath, handleTreeKey, listRows, type TreeRow } from "./tree";

/** What the tree shows about a file. */
export interface FileInfo {
  kind: Schemas["FileEntry"]["kind"];
  status?: Schemas["FileDifference"]["status"];
}

const ROW_HEIGHT = 28;
const ICONS = { file: File, executable: FileTerminal, symlink: FileSymlink, submodule: FolderGit2 };
const MARKS = { added: ["A", "text-success"], modified: ["M", "text-warning"], deleted: ["D", "text-danger"] };

interface FileTreeProps {
  label: string;
  files: ReadonlyMap<string, FileInfo>;
  selected: string;
  onSelect: (path: string) => void;
  /** Start with every directory expanded, instead of only those above the selected file. */
  expandAll?: boolean;
}

/** Show files as a tree with one tab stop. Only the visible rows are rendered. */
export function FileTree({ label, files, selected, onSelect, expandAll = false }: FileTreeProps) {
  const id = useId();
  const scroller = useRef<HTMLDivElement>(null);
  const [toggled, setToggled] = useState<ReadonlyMap<string, boolean>>(new Map());
  const [activeKey, setActiveKey] = useState(selected);
  const tree = useMemo(() => buildTree(files.keys()), [files]);
  const rows = useMemo(() => listRows(tree, (path) => toggled.get(path) ?? expandAll), [tree, toggled, expandAll]);
  const found = rows.findIndex((row) => getKey(row) === activeKey);
  const active = Math.max(found, 0);
  const virtualizer = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => ROW_HEIGHT,
    overscan: 10,
  });
  const items = virtualizer.getVirtualItems();

  useEffect(() => {
    const names = selected.split("/");
    const parents = names.slice(1).map((_, depth) => [names.slice(0, depth + 1).join("/"), true] as const);
    setToggled((old) => new Map([...old, ...parents]));
    setActiveKey(selected);
  }, [selected]);

  const reveal = useEffectEvent((index: number) => virtualizer.scrollToIndex(index));
  useEffect(() => {
    if (found >= 0) reveal(found);
  }, [found]);

  function moveTo(row: TreeRow, activate?: boolean) {
    setActiveKey(getKey(row));
    if (activate && row.directory) setToggled(new Map(toggled).set(row.path, !row.expanded));
    else if (activate) onSelect(row.path);
  }

  function handleKey(event: KeyboardEvent) {
    const result = event.ctrlKey || event.metaKey || event.altKey ? null : handleTreeKey(rows, active, event.key);
    const row = result && rows[result.index];
    if (!row) return;
    event.preventDefault();
    moveTo(row, result.activate);
  }

  return (
    <div
      ref={scroller}
      role="tree"
      tabIndex={0}
      aria-label={label}
      aria-activedescendant={items.some((item) => item.index === active) ? `${id}-${active}` : undefined}
      className="group min-h-0 flex-1 overflow-y-auto px-1.5 outline-none"
      onKeyDown={handleKey}
    >
      <div className="relative" style={{ height: virtualizer.getTotalSize() + 6 }}>
        {items.map(({ index, start }) => {
          const row = rows[index] as TreeRow;
          return (
            // biome-ignore lint/a11y/useKeyWithClickEvents lint/a11y/useFocusableInteractive: the tree keeps the focus
            <div
              key={getKey(row)}
              id={`${id}-${index}`}
              role="treeitem"
              aria-level={row.depth + 1}
              aria-posinset={row.position}
              aria-setsize={row.siblings}
              aria-expanded={row.directory ? row.expanded : undefined}
              aria-selected={getKey(row) === selected}
              title={formatPath(row.path)}
              className={cn(
                "absolute inset-x-0 flex cursor-pointer select-none items-center gap-1.5 rounded-md pr-2 text-[13px] hover:bg-subtle aria-selected:bg-accent-soft aria-selected:text-accent",
                index === active && "-outline-offset-2 outline-accent group-focus-visible:outline-2",
              )}
              style={{ top: start, height: ROW_HEIGHT, paddingLeft: 4 + Math.min(row.depth, 12) * 12 }}
              onClick={() => moveTo(row, true)}
            >
              <RowContent row={row} file={row.directory ? undefined : files.get(row.path)} />
            </div>
          );
        })}
      </div>
    </div>
  );
}

/** Show how a file changed, as the letter that Git uses. */
export function StatusMark({ status }: { status: NonNullable<FileInfo["status"]> }) {
  const t = useT();
  const [letter, color] = MARKS[status];
  return (
    <span role="img" aria-label={t(status)} title={t(status)} className={cn("font-mono text-xs font-semibold", color)}>
      {letter}
    </span>
  );
}

function RowContent({ row, file }: { row: TreeRow; file?: FileInfo }) {
  const Icon = file ? ICONS[file.kind] : row.expanded ? FolderOpen : Folder;
  return (
    <>
      <ChevronRight className={cn("size-3.5 shrink-0 text-muted", row.expanded && "rotate-90", file && "invisible")} />
      <Icon className="size-4 shrink-0 text-muted" />
      <span className={cn("flex-1 truncate", file?.status === "deleted" && "line-through")}>
        {formatPath(row.name)}
      </span>
      {file?.status && <StatusMark status={file.status} />}
    </>
  );
}

function getKey(row: TreeRow): string {
  return row.directory ? `${row.path}/` : row.path;
}
