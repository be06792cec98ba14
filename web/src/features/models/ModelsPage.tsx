import { useQuery } from "@tanstack/react-query";
import { BrainCircuit, Link2, Plus } from "lucide-react";
import { Link } from "react-router";
import { useCan } from "@/access";
import {
  Button,
  Card,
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
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { ModelDetails } from "./ModelDetails";
import { getModelPath, type Model, modelsQuery } from "./queries";
import { ReplicaNote } from "./ReplicaNote";
import { AttachDialog, ServeDialog } from "./ServerDialogs";

const FIGURES = ["readyReplicas", "openRequests", "monthlyRequests", "monthlyTokens"] as const;

/** List the network's models, or with `?model=`, show one. `?dialog=serve` and `?dialog=attach` add a server. */
export default function ModelsPage() {
  const [name] = useQueryParam("model");
  return name ? <ModelDetails key={name} name={name} /> : <ModelList />;
}

function ModelList() {
  const can = useCan();
  const t = useT();
  const query = useQuery(modelsQuery);
  const [dialog, setDialog] = useQueryParam("dialog");
  const close = () => setDialog("");
  const canAdd = can("model.manage") && can("resource.create");
  const actions = canAdd && (
    <>
      <Button onClick={() => setDialog("attach")}>
        <Link2 />
        {t("attach.label")}
      </Button>
      <Button variant="primary" onClick={() => setDialog("serve")}>
        <Plus />
        {t("serve.label")}
      </Button>
    </>
  );
  const hint = t(canAdd ? "emptyHint" : "emptyViewerHint");
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={actions} />
      <RunNotices topic="models" />
      <Card>
        <QueryState query={query}>
          {({ models }) =>
            models.length ? (
              <ModelTable models={models} />
            ) : (
              <EmptyState icon={BrainCircuit} title={t("empty")} description={hint} />
            )
          }
        </QueryState>
      </Card>
      {canAdd && dialog === "serve" && <ServeDialog onClose={close} />}
      {canAdd && dialog === "attach" && <AttachDialog onClose={close} />}
    </Page>
  );
}

function ModelTable({ models }: { models: readonly Model[] }) {
  const t = useT();
  return (
    <Table label={t("title")}>
      <thead>
        <tr>
          <Th>{t("model")}</Th>
          <Th>{t("status")}</Th>
          <Th>{t("owners")}</Th>
          {FIGURES.map((name) => (
            <Th key={name} className="text-right">
              {t(name)}
            </Th>
          ))}
        </tr>
      </thead>
      <tbody>
        {models.map((model) => (
          <ModelRow key={model.name} model={model} />
        ))}
      </tbody>
    </Table>
  );
}

function ModelRow({ model: { name, status, replicas, open_requests, usage } }: { model: Model }) {
  const figures = {
    readyReplicas: `${replicas.filter((each) => each.status === "ready").length}/${replicas.length}`,
    openRequests: open_requests,
    monthlyRequests: usage.reduce((sum, row) => sum + row.requests, 0),
    monthlyTokens: usage.reduce((sum, row) => sum + row.prompt_tokens + row.completion_tokens, 0),
  };
  return (
    <tr data-model={name}>
      <Td className="min-w-48 wrap-anywhere">
        <Link to={getModelPath(name)} className="font-medium hover:underline">
          {name}
        </Link>
      </Td>
      <Td>
        <StatusBadge status={status} />
        {replicas.map((replica, index) => replica.message && <ReplicaNote key={index} replica={replica} />)}
      </Td>
      <Td className="text-[13px]">{[...new Set(replicas.map(({ node }) => node))].join(", ")}</Td>
      {FIGURES.map((figure) => (
        <Td key={figure} className="text-right">
          {figures[figure].toLocaleString("en")}
        </Td>
      ))}
    </tr>
  );
}
