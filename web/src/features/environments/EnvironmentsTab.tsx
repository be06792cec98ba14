import { useQuery } from "@tanstack/react-query";
import { ArrowUpToLine, Clock, GitPullRequest, Plus, Settings, Trash2 } from "lucide-react";
import { type ReactNode, useState } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import type { Schemas } from "@/api/client";
import {
  Button,
  Card,
  CardHeader,
  EmptyState,
  ExternalLink,
  IconButton,
  QueryState,
  RelativeTime,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { useApp } from "@/features/app/queries";
import { formatCommit } from "@/lib/format";
import { CreateEnvironmentDialog, type Environment, PromoteDialog } from "./EnvironmentDialogs";
import { useT } from "./locales";
import { CreatePreviewDialog, ExtendPreviewDialog, PolicyDialog, RemovePreviewDialog } from "./PreviewDialogs";
import { environmentsQuery } from "./queries";

/** List an application's environments and previews, create them, and promote between them. */
export default function EnvironmentsTab() {
  const { name: app } = useApp();
  const query = useQuery(environmentsQuery(app));
  return <QueryState query={query}>{(list) => <EnvironmentCards {...list} />}</QueryState>;
}

function EnvironmentCards({ base, environments }: Schemas["EnvironmentList"]) {
  const t = useT();
  const [dialog, setDialog] = useState<ReactNode>();
  const shared = { base, onClose: () => setDialog(undefined) };
  const permanent = environments.filter(({ kind }) => kind !== "preview");
  const previews = environments.filter(({ kind }) => kind === "preview");

  function renderActions(environment: Environment) {
    const { app, kind, revision, status } = environment;
    const targets = permanent.map((each) => each.app).filter((each) => each !== app);
    if (status === "deleting") return null;
    return (
      <Can action="app.deploy">
        {revision > 0 && targets.length > 0 && (
          <IconButton
            size="sm"
            label={t("promote.title", { app })}
            onClick={() => setDialog(<PromoteDialog source={environment} targets={targets} onClose={shared.onClose} />)}
          >
            <ArrowUpToLine />
          </IconButton>
        )}
        {kind === "preview" && (
          <>
            <IconButton
              size="sm"
              label={t("previews.extend", { app })}
              onClick={() => setDialog(<ExtendPreviewDialog preview={app} {...shared} />)}
            >
              <Clock />
            </IconButton>
            <IconButton
              size="sm"
              label={t("previews.remove", { app })}
              onClick={() => setDialog(<RemovePreviewDialog preview={app} {...shared} />)}
            >
              <Trash2 />
            </IconButton>
          </>
        )}
      </Can>
    );
  }

  const createButton = (
    <Can action="app.create">
      <Button onClick={() => setDialog(<CreateEnvironmentDialog {...shared} />)}>
        <Plus />
        {t("create.title")}
      </Button>
    </Can>
  );
  const previewButtons = (
    <>
      <Can action="traffic.write">
        <Button onClick={() => setDialog(<PolicyDialog parents={permanent.map(({ app }) => app)} {...shared} />)}>
          <Settings />
          {t("policy.title")}
        </Button>
      </Can>
      <Can action="app.create">
        <Button onClick={() => setDialog(<CreatePreviewDialog {...shared} />)}>
          <Plus />
          {t("previews.create")}
        </Button>
      </Can>
    </>
  );
  return (
    <div className="flex flex-col gap-4">
      <Card>
        <CardHeader title={t("title")} description={t("description")} actions={createButton} />
        <EnvironmentTable label={t("title")} rows={permanent} renderActions={renderActions} />
      </Card>
      <Card>
        <CardHeader title={t("previews.title")} description={t("previews.description")} actions={previewButtons} />
        {previews.length ? (
          <EnvironmentTable label={t("previews.title")} rows={previews} renderActions={renderActions} />
        ) : (
          <EmptyState icon={GitPullRequest} title={t("previews.empty")} description={t("previews.emptyHint")} />
        )}
      </Card>
      {dialog}
    </div>
  );
}

interface EnvironmentTableProps {
  label: string;
  rows: readonly Environment[];
  renderActions: (environment: Environment) => ReactNode;
}

function EnvironmentTable({ label, rows, renderActions }: EnvironmentTableProps) {
  const t = useT();
  const hasExpiry = rows.some((row) => row.expires_at);
  return (
    <Table stacked label={label}>
      <thead>
        <tr>
          <Th>{t("name")}</Th>
          <Th>{t("status")}</Th>
          <Th>{t("ref")}</Th>
          <Th>{t("runs")}</Th>
          <Th>{t("addresses")}</Th>
          {hasExpiry && <Th>{t("previews.expires")}</Th>}
          <Th>
            <span className="sr-only">{t("actions")}</span>
          </Th>
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={row.app}>
            <Td className="wrap-anywhere">
              <Link to={`/apps/${row.app}`} className="link font-medium">
                {row.name}
              </Link>
              <p className="text-xs text-muted">{row.app}</p>
              {row.withheld_variables.length > 0 && (
                <p className="max-w-72 text-xs text-muted">
                  {t("withheld", { names: row.withheld_variables.join(", ") })}
                </p>
              )}
            </Td>
            <Td>
              <StatusBadge status={row.status} />
            </Td>
            <Td className="wrap-anywhere">{row.ref || <span className="text-muted">{t("defaultBranch")}</span>}</Td>
            <Td>
              {row.commit ? <code className="text-xs">{`r${row.revision} ${formatCommit(row.commit)}`}</code> : "—"}
              {row.promotion && <p className="text-xs text-muted">{t("promotedFrom", row.promotion)}</p>}
            </Td>
            <Td className="max-w-72">
              {row.urls.map((url) => (
                <p key={url}>
                  <ExternalLink href={url} />
                </p>
              ))}
            </Td>
            {hasExpiry && (
              <Td>
                <RelativeTime time={row.expires_at} />
              </Td>
            )}
            <Td data-actions className="whitespace-nowrap text-right">
              {renderActions(row)}
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
