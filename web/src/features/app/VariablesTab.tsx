import { skipToken, useMutation, useQuery } from "@tanstack/react-query";
import { Braces, ClipboardPaste, Lock, Pencil, Plus, Trash2, Undo2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";
import {
  Alert,
  Badge,
  Button,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  IconButton,
  Page,
  Problem,
  QueryState,
  Table,
  Td,
  Th,
  toast,
} from "@/components";
import { cn } from "@/lib/cn";
import { useUnloadWarning } from "@/lib/hooks";
import { useT } from "./locales";
import { type App, refreshApp, useApp } from "./queries";
import { PasteDialog, VariableDialog } from "./VariableDialog";
import {
  buildCommands,
  buildPatch,
  buildRows,
  findVariable,
  getVariableKey,
  selectEffective,
  type VariableChange,
  type VariableRow,
} from "./variableChanges";

const STATE_TONES = {
  applied: "success",
  pending: "warning",
  removing: "warning",
  added: "info",
  edited: "info",
  removed: "danger",
} as const;

/** List an application's environment variables and secrets, stage changes to them, and apply those together. */
export default function VariablesTab() {
  const t = useT();
  const app = useApp();
  const query = useQuery({
    queryKey: ["app", app.name, "variables"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/env", { params: { path: { app: app.name } } })),
  });
  const [editing, setEditing] = useState<{ variable?: VariableChange }>();
  const [isPasting, setPasting] = useState(false);
  const [staged, update] = useStagedChanges(app);
  const variables = query.data?.variables ?? [];
  const changes = selectEffective(staged, variables);
  const rows = buildRows(changes, variables);
  function stage(added: VariableChange[]) {
    const effective = selectEffective(added, variables);
    if (!effective.length) toast.info(t("variables.unchanged"));
    update((before) => [...before.filter((each) => !findVariable(added, each)), ...effective]);
  }
  const dialog = { app, existing: rows.map(({ shown }) => shown), onStage: stage };
  const actions = query.data && (
    <Can action="app.deploy">
      <Button onClick={() => setPasting(true)}>
        <ClipboardPaste />
        {t("variables.paste")}
      </Button>
      <Button onClick={() => setEditing({})}>
        <Plus />
        {t("variables.add")}
      </Button>
    </Can>
  );
  return (
    <Page>
      {query.data && changes.length > 0 && (
        <ApplyBar
          app={app.name}
          changes={changes}
          onDrop={(done) => update((before) => before.filter((each) => !done.includes(each)))}
        />
      )}
      <Card>
        <CardHeader title={t("variables.title")} description={t("variables.description")} actions={actions} />
        <QueryState query={query}>
          {() =>
            rows.length === 0 ? (
              <EmptyState icon={Braces} title={t("variables.empty")} description={t("variables.emptyHint")} />
            ) : (
              <Table stacked label={t("variables.title")}>
                <thead>
                  <tr>
                    <Th>{t("name")}</Th>
                    <Th className="w-2/5">{t("variables.value")}</Th>
                    <Th>{t("variables.scope")}</Th>
                    <Th>{t("state")}</Th>
                    <Th className="text-right">{t("actions")}</Th>
                  </tr>
                </thead>
                <tbody>
                  {rows.map((row) => (
                    <Row
                      key={getVariableKey(row.shown)}
                      row={row}
                      onEdit={() => setEditing({ variable: row.shown })}
                      onRemove={() => stage([{ ...row.shown, value: null }])}
                      onUndo={() => update((before) => before.filter((each) => !findVariable([row.shown], each)))}
                    />
                  ))}
                </tbody>
              </Table>
            )
          }
        </QueryState>
      </Card>
      {editing && <VariableDialog {...dialog} variable={editing.variable} onClose={() => setEditing(undefined)} />}
      {isPasting && <PasteDialog {...dialog} onClose={() => setPasting(false)} />}
    </Page>
  );
}

/** Keep changes until a reload or a sign-out. They may hold secrets, so they never enter the browser's storage. */
function useStagedChanges({ name, created_at }: App) {
  const queryKey = ["staged-variables", name, created_at];
  const { data = [] } = useQuery<VariableChange[]>({
    queryKey,
    queryFn: skipToken,
    gcTime: Number.POSITIVE_INFINITY,
    structuralSharing: false,
  });
  const update = (change: (before: VariableChange[]) => VariableChange[]) =>
    void queryClient.setQueryData<VariableChange[]>(queryKey, (before = []) => change(before));
  return [data, update] as const;
}

interface ApplyBarProps {
  app: string;
  changes: VariableChange[];
  /** Receives the changes that were applied or discarded. Others may have been staged during the request. */
  onDrop: (changes: VariableChange[]) => void;
}

function ApplyBar({ app, changes, onDrop }: ApplyBarProps) {
  const t = useT();
  useUnloadWarning();
  const apply = useMutation({
    mutationFn: (sent: VariableChange[]) =>
      unwrap(api.PATCH("/api/v1/apps/{app}/env", { params: { path: { app } }, body: buildPatch(sent) })),
    onSuccess({ run }, sent) {
      toast.info(t(run ? "variables.deploying" : "variables.stored"));
      onDrop(sent);
      refreshApp(app);
    },
  });
  const actions = (
    <>
      <CopyCliCommand compact commands={buildCommands(app, changes)} className="self-center" />
      <Button disabled={apply.isPending} onClick={() => onDrop(changes)}>
        {t("variables.discard")}
      </Button>
      <Button variant="primary" loading={apply.isPending} onClick={() => apply.mutate(changes)}>
        {t("variables.apply")}
      </Button>
    </>
  );
  return (
    <>
      <Alert title={t("variables.staged", { count: changes.length })} action={actions}>
        {t("variables.effect")}
      </Alert>
      {apply.error && <Problem error={apply.error} />}
    </>
  );
}

interface RowProps {
  row: VariableRow;
  onEdit: () => void;
  onRemove: () => void;
  onUndo: () => void;
}

function Row({ row: { shown, stored, change }, onEdit, onRemove, onUndo }: RowProps) {
  const t = useT();
  const { name } = shown;
  const state = change ?? stored?.state ?? "added";
  return (
    <tr>
      <Td className={cn("font-mono text-xs font-medium", change === "removed" && "line-through")}>{name}</Td>
      <Td className="max-sm:basis-full">
        <Value variable={shown} />
      </Td>
      <Td className="whitespace-nowrap">
        {shown.component ?? <span className="text-muted">{t("variables.application")}</span>}
        {stored?.inherited && !change && <Badge className="ml-2">{t("variables.inherited")}</Badge>}
      </Td>
      <Td>
        <Badge tone={STATE_TONES[state]}>{t(`variables.state.${state}`)}</Badge>
      </Td>
      <Td data-actions className="whitespace-nowrap text-right">
        <Can action="app.deploy">
          <IconButton size="sm" label={t("variables.editOf", { name })} onClick={onEdit}>
            <Pencil />
          </IconButton>
          {change ? (
            <IconButton size="sm" label={t("variables.undoOf", { name })} onClick={onUndo}>
              <Undo2 />
            </IconButton>
          ) : (
            <IconButton
              size="sm"
              label={t("variables.removeOf", { name })}
              disabled={stored?.inherited || state === "removing"}
              onClick={onRemove}
            >
              <Trash2 />
            </IconButton>
          )}
        </Can>
      </Td>
    </tr>
  );
}

function Value({ variable }: { variable: VariableChange }) {
  const t = useT();
  if (variable.secret) {
    return (
      <Badge>
        <Lock />
        {t("variables.secret")}
      </Badge>
    );
  }
  if (!variable.value) return <span className="text-muted">{t("variables.emptyValue")}</span>;
  return <code className="line-clamp-2 min-w-32 text-xs wrap-anywhere">{variable.value}</code>;
}
