import { RefreshCw, SearchX, Trash2 } from "lucide-react";
import { useSearchParams } from "react-router";
import { Can } from "@/access";
import { Button, CopyCliCommand, EmptyState, SearchInput, SegmentedControl } from "@/components";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { type ProviderActions, ProviderTable } from "./ProviderTable";
import { type Provider, useRefresh } from "./queries";
import { filterProviders } from "./summary";

interface ProviderListProps extends ProviderActions {
  providers: readonly Provider[];
  onDeleteAll: (providers: Provider[]) => void;
}

/** Show the table of providers with its filters and bulk actions. Only visible rows count as selected. */
export function ProviderList({ providers, onDeleteAll, ...actions }: ProviderListProps) {
  const t = useT();
  const [, setParams] = useSearchParams();
  const [search, setSearch] = useQueryParam("search");
  const [status, setStatus] = useQueryParam("status", "all");
  const [selection, setSelection] = useQueryParam("selected");
  const refresh = useRefresh();
  const shown = filterProviders(providers, search, status);
  const selected = shown.filter(({ id }) => selection.split(",").includes(id));
  const ids = selected.map(({ id }) => id);
  return (
    <>
      <div className="flex flex-wrap items-center gap-2 border-b px-4 py-2.5">
        <SearchInput
          label={t("table.search")}
          className="w-full sm:w-64"
          value={search}
          onChange={(event) => setSearch(event.target.value)}
        />
        <SegmentedControl
          label={t("table.status")}
          value={status}
          onValueChange={setStatus}
          options={(["all", "online", "offline"] as const).map((value) => ({ value, label: t(`table.${value}`) }))}
        />
        {selected.length > 0 && (
          <Can action="provider.manage">
            <div className="flex flex-wrap items-center gap-2 sm:ml-auto">
              <span className="text-xs text-muted">{t("table.selected", { count: selected.length })}</span>
              <CopyCliCommand compact commands={ids.map((id) => ["providers", "refresh", id])} />
              <Button size="sm" loading={refresh.isPending} onClick={() => refresh.mutate(ids)}>
                <RefreshCw />
                {t("refresh")}
              </Button>
              {selected.some((each) => each.is_registered) && (
                <Button size="sm" className="text-danger" onClick={() => onDeleteAll(selected)}>
                  <Trash2 />
                  {t("delete")}
                </Button>
              )}
            </div>
          </Can>
        )}
      </div>
      {shown.length > 0 ? (
        <ProviderTable providers={shown} selected={ids} onSelect={(next) => setSelection(next.join())} {...actions} />
      ) : (
        <EmptyState
          icon={SearchX}
          title={t("table.noMatch")}
          action={<Button onClick={() => setParams({}, { replace: true })}>{t("table.clear")}</Button>}
        />
      )}
    </>
  );
}
