import { ChevronLeft } from "lucide-react";
import { type ReactNode, Suspense, useMemo } from "react";
import { Card, EmptyState, IconButton, LoadingState, SearchInput } from "@/components";
import { cn } from "@/lib/cn";
import { useQueryParam } from "@/lib/hooks";
import { type FileInfo, FileTree } from "./FileTree";
import { useT } from "./locales";
import { formatPath } from "./tree";

interface WorkbenchProps {
  files: ReadonlyMap<string, FileInfo>;
  selected: string;
  expandAll?: boolean;
  /** A button beside the filter. */
  action?: ReactNode;
  /** Text below the tree. */
  summary: ReactNode;
  children: ReactNode;
}

/** Show a file tree with a filter beside the selected file. A phone shows one of them at a time. */
export function Workbench({ files, selected, expandAll, action, summary, children }: WorkbenchProps) {
  const t = useT();
  const [path, setPath] = useQueryParam("path");
  const [filter, setFilter] = useQueryParam("filter");
  const matches = useMemo(() => {
    const wanted = filter.toLowerCase();
    return wanted ? new Map([...files].filter(([each]) => each.toLowerCase().includes(wanted))) : files;
  }, [files, filter]);
  return (
    <Card className="flex min-h-0 flex-1 overflow-hidden">
      <div className={cn("flex w-full shrink-0 flex-col md:w-64 md:border-r xl:w-72", path && "max-md:hidden")}>
        <div className="flex gap-1 p-2">
          <SearchInput
            label={t("filter")}
            className="flex-1"
            value={filter}
            onChange={(event) => setFilter(event.target.value)}
          />
          {action}
        </div>
        {matches.size ? (
          <FileTree
            key={filter}
            label={t("files")}
            files={matches}
            selected={selected}
            onSelect={setPath}
            expandAll={expandAll || !!filter}
          />
        ) : (
          <EmptyState title={t("noMatches")} description={filter && t("noMatchesHint")} className="flex-1" />
        )}
        <p className="border-t px-3 py-1.5 text-xs text-muted">{summary}</p>
      </div>
      <div className={cn("flex min-w-0 flex-1 flex-col justify-center", !path && "max-md:hidden")}>{children}</div>
    </Card>
  );
}

interface FilePanelProps {
  path: string;
  details?: ReactNode;
  notice?: string | false | null;
  footer?: ReactNode;
  children: ReactNode;
}

/** Show a file's path above an editor that loads on demand. */
export function FilePanel({ path, details, notice, footer, children }: FilePanelProps) {
  const t = useT();
  const [, setPath] = useQueryParam("path");
  return (
    <section aria-label={formatPath(path)} className="flex min-h-0 flex-1 flex-col">
      <div className="flex h-12 shrink-0 items-center gap-2 border-b pr-2 pl-2 md:pl-4">
        <IconButton label={t("backToFiles")} className="md:hidden" onClick={() => setPath("")}>
          <ChevronLeft />
        </IconButton>
        <h2 title={formatPath(path)} className="min-w-0 flex-1 truncate font-mono text-[13px] font-medium">
          {formatPath(path)}
        </h2>
        {details}
      </div>
      {notice && <p className="border-b bg-subtle px-4 py-1.5 text-xs text-muted">{notice}</p>}
      <div className="relative isolate min-h-0 flex-1">
        <Suspense fallback={<LoadingState rows={6} />}>{children}</Suspense>
      </div>
      <p data-editor-exit tabIndex={-1} className="truncate border-t px-4 py-1.5 text-xs text-muted -outline-offset-2">
        {footer || "\u00a0"}
      </p>
    </section>
  );
}
