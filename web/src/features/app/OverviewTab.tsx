import { Workflow } from "lucide-react";
import { Fragment } from "react";
import { Link } from "react-router";
import { useCanOpen } from "@/access";
import {
  Alert,
  Card,
  CardBody,
  CardHeader,
  DescriptionList,
  EmptyState,
  InlineCode,
  Page,
  RelativeTime,
} from "@/components";
import { ComponentGraph, formatStackName } from "@/components/graph";
import { MissingBackups } from "@/features/backups/MissingBackups";
import { formatCommit } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { ComponentTable } from "./ComponentTable";
import { EditComponentsButton } from "./EditComponentsButton";
import { InstanceTable } from "./InstanceTable";
import { isUploaded, listProviders } from "./lifecycle";
import { useT } from "./locales";
import { ProblemList } from "./ProblemList";
import { type App, useApp } from "./queries";

/** Show an application's live graph, details, components and instances. */
export default function OverviewTab() {
  const t = useT();
  const app = useApp();
  const [chosen, setChosen] = useQueryParam("component");
  const selected = app.components.find(({ name }) => name === chosen)?.name;
  const nodes = app.components.map((component) => ({
    name: component.name,
    kind: component.kind,
    detail: formatStackName(component.framework ?? component.language),
    status: component.state,
    provider: listProviders(component).join(", ") || undefined,
  }));
  return (
    <Page>
      <ProblemList problems={[...app.problems, ...app.single_points_of_failure]} />
      <MissingBackups app={app.name} version={`${app.revision} ${app.status}`} />
      <div className="grid gap-4 xl:grid-cols-[minmax(0,1fr)_22rem]">
        <Card className="flex flex-col overflow-hidden">
          <CardHeader title={t("overview.graph")} actions={<EditComponentsButton app={app} component={selected} />} />
          {nodes.length > 0 ? (
            <ComponentGraph
              nodes={nodes}
              edges={app.edges}
              selected={selected}
              onSelect={(name) => setChosen(name === selected ? "" : name)}
              className="grow"
            />
          ) : (
            <EmptyState
              icon={Workflow}
              title={t("overview.noComponents")}
              description={t("overview.noComponentsHint")}
              className="grow"
            />
          )}
        </Card>
        <Details app={app} />
      </div>
      {nodes.length > 0 && <ComponentTable app={app} selected={selected} onShowAll={() => setChosen("")} />}
      {nodes.length > 0 && <InstanceTable app={app} selected={selected} />}
      {app.warnings.length > 0 && (
        <Alert tone="warning" title={t("overview.warnings")}>
          {app.warnings.map(({ message, file, line }, index) => (
            <p key={index}>
              <InlineCode text={message} />{" "}
              {file && <code className="text-xs text-muted">{line ? `${file}:${line}` : file}</code>}
            </p>
          ))}
        </Alert>
      )}
    </Page>
  );
}

/** Show a URL that wraps after a slash rather than within a name. */
function BreakableUrl({ url }: { url: string }) {
  return url.split(/(?<=\/)(?!\/)/).map((part, index) => (
    <Fragment key={index}>
      {part}
      <wbr />
    </Fragment>
  ));
}

function Details({ app }: { app: App }) {
  const canOpen = useCanOpen();
  const t = useT();
  const link = (tab: string, text: string) =>
    !canOpen(`/apps/${app.name}/${tab}`) ? (
      <code className="text-xs">{text}</code>
    ) : (
      <Link to={`/apps/${app.name}/${tab}`} className="link font-mono text-xs">
        {text}
      </Link>
    );
  const items = [
    { label: t("overview.type"), value: t(`type.${app.type ?? "unknown"}`) },
    { label: t("overview.repository"), value: <BreakableUrl url={app.git.url} /> },
    ...(app.git.subdir ? [{ label: t("overview.directory"), value: app.git.subdir }] : []),
    { label: t("overview.branch"), value: isUploaded(app) ? t("uploaded") : app.git.ref || t("defaultBranch") },
    { label: t("overview.commit"), value: app.commit ? link("code", formatCommit(app.commit)) : "—" },
    {
      label: t("overview.revision"),
      value: app.revision ? link(`deployments?revision=${app.revision}`, `r${app.revision}`) : "—",
    },
    { label: t("overview.lastDeployed"), value: <RelativeTime time={app.last_deployed_at} /> },
    { label: t("overview.created"), value: <RelativeTime time={app.created_at} /> },
  ];
  return (
    <Card>
      <CardHeader title={t("overview.details")} />
      <CardBody className="flex flex-col gap-3 text-[13px]">
        {app.description && <p className="border-b pb-3 wrap-anywhere">{app.description}</p>}
        <DescriptionList items={items} />
      </CardBody>
    </Card>
  );
}
