import { useQuery } from "@tanstack/react-query";
import { Command } from "cmdk";
import { Search } from "lucide-react";
import { Dialog } from "radix-ui";
import { useEffect, useState } from "react";
import { useCan } from "@/access";
import { api, unwrap } from "@/api/client";
import { useFocusReturn } from "@/components/Dialog";
import { Problem } from "@/components/Problem";
import { Spinner } from "@/components/States";
import { ActionDialog } from "@/features/app/ActionDialog";
import { useT } from "../locales";
import { type PendingAction, useCommandGroups } from "./commands";

/** Show a search over pages, applications and actions. Ctrl+K or ⌘K toggles it. */
export function CommandPalette({ open, onOpenChange }: { open: boolean; onOpenChange: (open: boolean) => void }) {
  const t = useT();
  const focusHandlers = useFocusReturn();
  const [pending, setPending] = useState<PendingAction>();
  useEffect(() => {
    // The editor and the terminal use Ctrl+K themselves, and prevent its default.
    const toggle = (event: KeyboardEvent) => {
      if (event.key !== "k" || !(event.ctrlKey || event.metaKey) || event.defaultPrevented) return;
      event.preventDefault();
      onOpenChange(!open);
    };
    window.addEventListener("keydown", toggle);
    return () => window.removeEventListener("keydown", toggle);
  }, [open, onOpenChange]);
  return (
    <>
      <Dialog.Root open={open} onOpenChange={onOpenChange}>
        <Dialog.Portal>
          <Dialog.Overlay className="fixed inset-0 z-50 bg-black/50" />
          <Dialog.Content
            aria-describedby={undefined}
            {...focusHandlers}
            className="fixed top-[10dvh] left-1/2 z-50 w-[calc(100vw-1.5rem)] max-w-xl -translate-x-1/2 overflow-hidden rounded-xl border bg-surface shadow-2xl outline-none"
          >
            <Dialog.Title className="sr-only">{t("palette.title")}</Dialog.Title>
            <Results onClose={() => onOpenChange(false)} onAction={setPending} />
          </Dialog.Content>
        </Dialog.Portal>
      </Dialog.Root>
      {pending && <ActionDialog {...pending} onClose={() => setPending(undefined)} />}
    </>
  );
}

function Results({ onClose, onAction }: { onClose: () => void; onAction: (pending: PendingAction) => void }) {
  const can = useCan();
  const t = useT();
  const [search, setSearch] = useState("");
  // Not a live key: entries must not move while the user selects one.
  const apps = useQuery({
    queryKey: ["palette"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/apps", { params: { query: { order: "updated" } } }))).apps,
    enabled: can("app.read"),
  });
  const groups = useCommandGroups(search, apps.data ?? [], onAction);
  // The applications arrive after the first keystrokes, and may hold a better match than the selected one.
  const best = groups[0]?.commands[0]?.id ?? "";
  const [selected, setSelected] = useState(best);
  useEffect(() => setSelected(best), [best]);
  return (
    <Command
      value={selected}
      onValueChange={setSelected}
      label={t("palette.placeholder")}
      shouldFilter={false}
      vimBindings={false}
      loop
    >
      <div className="flex items-center gap-3 border-b px-4">
        <Search className="size-4 shrink-0 text-muted" />
        <Command.Input
          value={search}
          onValueChange={setSearch}
          placeholder={t("palette.placeholder")}
          className="h-12 min-w-0 flex-1 outline-none placeholder:text-muted"
        />
        {apps.isFetching && <Spinner />}
      </div>
      {apps.error && <Problem error={apps.error} className="m-2" />}
      {groups.length === 0 && (
        <p role="status" className="px-4 py-8 text-center text-muted">
          {t(apps.isLoading ? "palette.loading" : "palette.empty")}
        </p>
      )}
      <Command.List
        label={t("palette.title")}
        hidden={groups.length === 0}
        className="max-h-[min(26rem,60dvh)] scroll-py-8 overflow-y-auto px-2 pb-2"
      >
        {groups.map(({ name, commands }) => (
          <Command.Group
            key={name}
            heading={<p className="px-2 pt-3 pb-1 text-xs font-medium text-muted">{t(`palette.${name}`)}</p>}
          >
            {commands.map(({ id, label, detail, icon: Icon, run }) => (
              <Command.Item
                key={id}
                value={id}
                onSelect={() => {
                  onClose();
                  run();
                }}
                className="flex h-9 cursor-pointer items-center gap-2.5 rounded-md px-2 aria-selected:bg-accent-soft"
              >
                <Icon className="size-4 shrink-0 text-muted" />
                <span className="truncate">{label}</span>
                {detail && <span className="truncate text-muted">{detail}</span>}
              </Command.Item>
            ))}
          </Command.Group>
        ))}
      </Command.List>
      <p className="border-t px-4 py-2 text-xs text-muted max-lg:hidden">{t("palette.keys")}</p>
    </Command>
  );
}
