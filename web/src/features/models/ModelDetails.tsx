import { useQuery } from "@tanstack/react-query";
import { BrainCircuit, ChevronLeft } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can, useCan } from "@/access";
import { selectedProject } from "@/api/caller";
import {
  Button,
  Card,
  CardBody,
  CardHeader,
  CodeBlock,
  EmptyState,
  Page,
  PageHeader,
  QueryState,
  RunNotices,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { ModelUsageTable } from "@/features/costs/ModelUsageTable";
import { DeleteResourceDialog } from "@/features/resources/ChangeDialogs";
import { ATTACHED_SERVER_TYPE, type Resource } from "@/features/resources/queries";
import { option } from "@/features/tasks/commands";
import { formatCliCommand } from "@/lib/cli";
import { useStore } from "@/lib/store";
import { useT } from "./locales";
import { type Model, modelsQuery, type Replica, useServerLookup } from "./queries";
import { ReplicaNote } from "./ReplicaNote";
import { TryCard } from "./TryCard";

const COLUMNS = ["owner", "server", "engine", "provider", "status", "openRequests"] as const;

/** Show a model's replicas and usage, and how to call it. */
export function ModelDetails({ name }: { name: string }) {
  const t = useT();
  const query = useQuery(modelsQuery);
  const model = query.data?.models.find((each) => each.name === name);
  return (
    <Page>
      <Link
        to="/models"
        className="-mb-3 -ml-1 inline-flex w-fit items-center gap-0.5 text-xs text-muted hover:text-fg"
      >
        <ChevronLeft className="size-3.5" />
        {t("title")}
      </Link>
      <PageHeader title={name} badge={model && <StatusBadge status={model.status} />} />
      <RunNotices topic="models" />
      <QueryState query={query}>
        {({ endpoint }) =>
          model ? (
            <ModelCards model={model} endpoint={endpoint} />
          ) : (
            <Card>
              <EmptyState icon={BrainCircuit} title={t("missing")} description={t("missingHint")} />
            </Card>
          )
        }
      </QueryState>
    </Page>
  );
}

function ModelCards({ model: { name, replicas, usage }, endpoint }: { model: Model; endpoint: string }) {
  const t = useT();
  return (
    <>
      <ReplicasCard replicas={replicas} />
      <div className="flex flex-col gap-4 xl:flex-row xl:*:flex-1">
        <Can action="model.call">
          <TryCard model={name} />
        </Can>
        <ClientCard model={name} endpoint={endpoint} />
      </div>
      <Card>
        <CardHeader title={t("usage.title")} />
        {usage.length ? <ModelUsageTable usage={usage} /> : <EmptyState title={t("usage.empty")} />}
      </Card>
    </>
  );
}

function ReplicasCard({ replicas }: { replicas: readonly Replica[] }) {
  const t = useT();
  const findServer = useServerLookup();
  const [removed, setRemoved] = useState<Resource>();
  return (
    <Card>
      <CardHeader title={t("replicas")} />
      <Table label={t("replicas")}>
        <thead>
          <tr>
            {COLUMNS.map((name) => (
              <Th key={name}>{t(name)}</Th>
            ))}
            <Th>
              <span className="sr-only">{t("actions")}</span>
            </Th>
          </tr>
        </thead>
        <tbody>
          {replicas.map((replica, index) => (
            <ReplicaRow key={index} replica={replica} resource={findServer(replica)} onRemove={setRemoved} />
          ))}
        </tbody>
      </Table>
      {removed && <DeleteResourceDialog resource={removed} listPath="/models" onClose={() => setRemoved(undefined)} />}
    </Card>
  );
}

interface ReplicaRowProps {
  replica: Replica;
  resource: Resource | undefined;
  onRemove: (resource: Resource) => void;
}

function ReplicaRow({ replica, resource, onRemove }: ReplicaRowProps) {
  const can = useCan();
  const t = useT();
  const { node, server, engine, provider, status, open_requests } = replica;
  return (
    <tr data-replica={server}>
      <Td>{node}</Td>
      <Td>
        {resource ? (
          <Link to={`/resources/${server}`} className="link">
            {server}
          </Link>
        ) : (
          server
        )}
      </Td>
      <Td>{engine}</Td>
      <Td>{engine === ATTACHED_SERVER_TYPE ? <span className="text-muted">{t("attached")}</span> : provider}</Td>
      <Td>
        <StatusBadge status={status} />
        <ReplicaNote replica={replica} />
      </Td>
      <Td>{open_requests}</Td>
      <Td className="text-right">
        {resource && !resource.is_configured && can("model.manage") && can("resource.delete", resource.project) && (
          <Button size="sm" aria-label={t("removeNamed", { name: server })} onClick={() => onRemove(resource)}>
            {t("remove")}
          </Button>
        )}
      </Td>
    </tr>
  );
}

function ClientCard({ model, endpoint }: { model: string; endpoint: string }) {
  const t = useT();
  const project = useStore(selectedProject);
  const keyCommand = ["admin", "tokens", "create", "my-key", ...option("--project", project), "--model", model];
  const snippet = [
    "from openai import OpenAI",
    "",
    `client = OpenAI(base_url=${JSON.stringify(endpoint)})`,
    "answer = client.chat.completions.create(",
    `    model=${JSON.stringify(model)},`,
    '    messages=[{"role": "user", "content": "Hello!"}],',
    ")",
    "print(answer.choices[0].message.content)",
  ];
  const blocks = [
    { title: t("client.endpoint"), text: endpoint },
    { title: t("client.key"), text: formatCliCommand(keyCommand) },
    { title: "Python", text: snippet.join("\n") },
  ];
  return (
    <Card role="region" aria-label={t("client.title")}>
      <CardHeader title={t("client.title")} />
      <CardBody className="flex flex-col gap-4">
        {blocks.map(({ title, text }) => (
          <div key={title} className="flex flex-col gap-1.5">
            <h3 className="text-[13px] font-medium">{title}</h3>
            <CodeBlock text={text} />
          </div>
        ))}
      </CardBody>
    </Card>
  );
}
