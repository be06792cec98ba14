import { keepPreviousData, useMutation, useQuery } from "@tanstack/react-query";
import { Boxes, Plus, SearchX, SlidersHorizontal } from "lucide-react";
import { useCallback, useState } from "react";
import { Link } from "react-router";
import { Can, useCan } from "@/access";
import { selectedProject } from "@/api/caller";
import {
  Button,
  Card,
  Checkbox,
  EmptyState,
  Page,
  PageHeader,
  QueryState,
  SearchInput,
  Select,
  toast,
} from "@/components";
import { useDebounced, useQueryParam } from "@/lib/hooks";
import { useStore } from "@/lib/store";
import { ActionDialog } from "../app/ActionDialog";
import type { Action } from "../app/lifecycle";
import type { App } from "../app/queries";
import { AppGrid } from "./AppGrid";
import { BulkDialog } from "./BulkDialog";
import type { BulkAction } from "./bulk";
import { FILTERS, type Filter, parseFilter } from "./filters";
import { useT } from "./locales";
import { QuickImportDialog } from "./QuickImportDialog";
import { type Criteria, fetchApps, pageQuery } from "./queries";
import { SelectionBar } from "./SelectionBar";
import { StatusTiles } from "./StatusTiles";

/** Show all applications as cards, with search, filters and bulk actions. */
export default function AppsPage() {
  const t = useT();
  const [typed, setTyped] = useQueryParam("search");
  const [status, setStatus] = useQueryParam("status", "all");
  const [order, setOrder] = useQueryParam("order", "name");
  const criteria: Criteria = {
    search: useDebounced(typed),
    filter: parseFilter(status),
    order: order === "updated" ? order : "name",
  };
  const firstPage = pageQuery(criteria, 0);
  // The previous results stay while the next load, so the grid needs the criteria that belong to them.
  const query = useQuery({ ...firstPage, placeholderData: keepPreviousData });
  const [shown, setShown] = useState(criteria);
  if (!query.isPlaceholderData && JSON.stringify(shown) !== JSON.stringify(criteria)) setShown(criteria);
  const { selection, select, selectAll, clear } = useSelection(shown);
  const [single, setSingle] = useState<{ app: string; action: Action }>();
  const [bulk, setBulk] = useState<BulkAction>();
  const onAction = useCallback((app: string, action: Action) => setSingle({ app, action }), []);
  const total = query.data?.total ?? 0;
  return (
    <Page>
      <PageHeader
        title={t("title")}
        description={t("description")}
        actions={
          <Can action="app.create">
            <ImportActions />
          </Can>
        }
      />
      <StatusTiles counts={query.data?.counts} filter={criteria.filter} onFilter={setStatus} />
      <div className="flex flex-wrap items-center gap-2">
        <SearchInput
          label={t("search")}
          maxLength={255}
          className="w-full sm:w-72"
          value={typed}
          onChange={(event) => setTyped(event.target.value)}
        />
        <Select
          aria-label={t("status")}
          className="max-sm:grow max-sm:basis-2/5"
          value={criteria.filter}
          onChange={(event) => setStatus(event.target.value)}
        >
          {(Object.keys(FILTERS) as Filter[]).map((filter) => (
            <option key={filter} value={filter}>
              {t(`filter.${filter}`)}
            </option>
          ))}
        </Select>
        <Select
          aria-label={t("order.label")}
          className="max-sm:grow max-sm:basis-2/5"
          value={criteria.order}
          onChange={(event) => setOrder(event.target.value)}
        >
          <option value="name">{t("order.name")}</option>
          <option value="updated">{t("order.updated")}</option>
        </Select>
        {total > 0 && (
          <div className="ml-auto flex h-8 items-center gap-4 text-[13px]">
            <span role="status" className="text-muted">
              {t("total", { count: total })}
            </span>
            <Can action="app.operate">
              <Checkbox
                label={t("selectAll")}
                checked={selection.size >= total || selectAll.isPending}
                indeterminate={selection.size > 0 && selection.size < total}
                onCheckedChange={(checked) => (checked ? selectAll.mutate() : clear())}
              />
            </Can>
          </div>
        )}
      </div>
      <QueryState query={query}>
        {() =>
          total > 0 ? (
            <AppGrid criteria={shown} total={total} selection={selection} onSelect={select} onAction={onAction} />
          ) : (
            <NoApps filtered={!!shown.search || shown.filter !== "all"} />
          )
        }
      </QueryState>
      {selection.size > 0 && <SelectionBar apps={[...selection.values()]} onAction={setBulk} onClear={clear} />}
      {single && <ActionDialog {...single} onClose={() => setSingle(undefined)} />}
      {bulk && (
        <BulkDialog
          action={bulk}
          apps={[...selection.values()]}
          onClose={(started) => {
            setBulk(undefined);
            if (started) clear();
          }}
        />
      )}
    </Page>
  );
}

const NOTHING: ReadonlyMap<string, App> = new Map();

/** Hold the selected applications. A new project, search or filter clears them, so no action reaches a hidden one. */
function useSelection(criteria: Criteria) {
  const can = useCan();
  const scope = `${useStore(selectedProject)} ${criteria.filter} ${criteria.search}`;
  const [state, setState] = useState({ scope, apps: NOTHING });
  if (state.scope !== scope) setState({ scope, apps: NOTHING });
  const select = useCallback((app: App, selected: boolean) => {
    setState((before) => {
      const apps = new Map(before.apps);
      if (selected) apps.set(app.name, app);
      else apps.delete(app.name);
      return { ...before, apps };
    });
  }, []);
  const selectAll = useMutation({
    mutationFn: async () => {
      const apps = (await fetchApps(criteria)).apps.filter(({ project }) => can("app.operate", project));
      return { scope, apps: new Map(apps.map((app) => [app.name, app])) };
    },
    onSuccess: (all) => setState(all),
    onError: toast.error,
  });
  return { selection: state.apps, select, selectAll, clear: () => setState({ scope, apps: NOTHING }) };
}

function ImportActions() {
  const [importing, setImporting] = useState(false);
  const t = useT();
  return (
    <>
      <Button asChild>
        <Link to="/import">
          <SlidersHorizontal />
          {t("advanced")}
        </Link>
      </Button>
      <Button variant="primary" onClick={() => setImporting(true)}>
        <Plus />
        {t("quickImport")}
      </Button>
      {importing && <QuickImportDialog onClose={() => setImporting(false)} />}
    </>
  );
}

function NoApps({ filtered }: { filtered: boolean }) {
  const can = useCan();
  const t = useT();
  const action = (filtered || can("app.create")) && (
    <Button asChild>
      <Link to={filtered ? "/apps" : "/import"}>{t(filtered ? "clearFilters" : "import")}</Link>
    </Button>
  );
  return (
    <Card>
      <EmptyState
        icon={filtered ? SearchX : Boxes}
        title={t(filtered ? "noMatch" : "empty")}
        description={t(filtered ? "noMatchHint" : "emptyHint")}
        action={action}
        className="py-16"
      />
    </Card>
  );
}
