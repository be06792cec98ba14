import { useQuery } from "@tanstack/react-query";
import { Database, Link2, Plus } from "lucide-react";
import { Link } from "react-router";
import { Can } from "@/access";
import {
  Badge,
  Button,
  Card,
  EmptyState,
  InlineCode,
  Page,
  PageHeader,
  ProjectBadge,
  QueryState,
  RunNotices,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { useQueryParam } from "@/lib/hooks";
import { CreateResourceDialog, RegisterResourceDialog } from "./CreateDialogs";
import { useT } from "./locales";
import { type Resource, resourcesQuery } from "./queries";

/** List the managed resources. `?dialog=create` and `?dialog=register` open the dialogs that add one. */
export default function ResourcesPage() {
  const t = useT();
  const query = useQuery(resourcesQuery);
  const [dialog, setDialog] = useQueryParam("dialog");
  const close = () => setDialog("");
  const actions = (
    <Can action="resource.create">
      <Button onClick={() => setDialog("register")}>
        <Link2 />
        {t("register.label")}
      </Button>
      <Button variant="primary" onClick={() => setDialog("create")}>
        <Plus />
        {t("create.label")}
      </Button>
    </Can>
  );
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={actions} />
      <RunNotices topic="resources" />
      <Card>
        <QueryState query={query}>
          {(resources) =>
            resources.length ? (
              <ResourceTable resources={resources} />
            ) : (
              <EmptyState icon={Database} title={t("empty")} description={t("emptyHint")} />
            )
          }
        </QueryState>
      </Card>
      <Can action="resource.create">
        {dialog === "create" && <CreateResourceDialog onClose={close} />}
        {dialog === "register" && <RegisterResourceDialog onClose={close} />}
      </Can>
    </Page>
  );
}

function ResourceTable({ resources }: { resources: readonly Resource[] }) {
  const t = useT();
  return (
    <Table stacked label={t("title")}>
      <thead>
        <tr>
          <Th>{t("name")}</Th>
          <Th>{t("type")}</Th>
          <Th>{t("status")}</Th>
          <Th>{t("location")}</Th>
          <Th>{t("boundTo")}</Th>
        </tr>
      </thead>
      <tbody>
        {resources.map(({ id, project, type, model, kind, status, message, url, provider_id, bound_apps }) => (
          <tr key={id} data-resource={id}>
            <Td>
              <Link to={`/resources/${id}`} className="font-medium hover:underline">
                {id}
              </Link>
              <ProjectBadge project={project} className="ml-2 align-middle" />
            </Td>
            <Td>
              {type}
              {kind === "external" && <Badge className="ml-2">{t("external")}</Badge>}
              {model && <p className="text-xs text-muted wrap-anywhere">{model}</p>}
            </Td>
            <Td>
              <StatusBadge status={status} />
              {message && (
                <p className="mt-1 max-w-sm text-xs text-muted wrap-anywhere">
                  <InlineCode text={message} />
                </p>
              )}
            </Td>
            <Td className="text-[13px] text-muted wrap-anywhere">{url || provider_id}</Td>
            <Td className="text-[13px]">{bound_apps.join(", ")}</Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
