import { useQuery } from "@tanstack/react-query";
import { Plus, Waypoints } from "lucide-react";
import { Link, useSearchParams } from "react-router";
import { Can, ProjectScope } from "@/access";
import {
  Button,
  Card,
  EmptyState,
  Page,
  PageHeader,
  ProjectBadge,
  QueryState,
  SearchInput,
  SegmentedControl,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { getServiceId, type Service, servicesQuery } from "./queries";
import { RegisterServiceDialog } from "./RegisterServiceDialog";
import { ServicePanel } from "./ServicePanel";

const KINDS = ["all", "component", "resource", "external"] as const;

/** List the services. `?service=PROJECT/NAME` opens one's details, and `?dialog=register` the dialog that adds one. */
export default function ServicesPage() {
  const t = useT();
  const query = useQuery(servicesQuery);
  const [kind, setKind] = useQueryParam("kind", "all");
  const [search, setSearch] = useQueryParam("search");
  const [openId, setOpenId] = useQueryParam("service");
  const [dialog, setDialog] = useQueryParam("dialog");
  const opened = query.data?.find((each) => getServiceId(each) === openId);
  const matches = (each: Service) =>
    (kind === "all" || each.kind === kind) &&
    `${each.name} ${each.type}`.toLowerCase().includes(search.trim().toLowerCase());
  const registerButton = (
    <Can action="service.register">
      <Button variant="primary" onClick={() => setDialog("register")}>
        <Plus />
        {t("register.label")}
      </Button>
    </Can>
  );
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={registerButton} />
      <Card>
        <div className="flex flex-wrap gap-2 border-b px-4 py-2">
          <SearchInput
            label={t("search")}
            className="w-full sm:w-64"
            value={search}
            onChange={(event) => setSearch(event.target.value)}
          />
          <SegmentedControl
            label={t("kind")}
            value={kind}
            onValueChange={setKind}
            options={KINDS.map((value) => ({ value, label: t(`kinds.${value}`) }))}
          />
        </div>
        <QueryState query={query}>
          {(services) =>
            services.some(matches) ? (
              <ServiceTable services={services.filter(matches)} />
            ) : (
              <EmptyState
                icon={Waypoints}
                title={t(services.length ? "noMatch" : "empty")}
                description={t("emptyHint")}
              />
            )
          }
        </QueryState>
      </Card>
      {opened && (
        <ProjectScope key={openId} project={opened.project}>
          <ServicePanel service={opened} onClose={() => setOpenId("")} />
        </ProjectScope>
      )}
      {dialog === "register" && (
        <Can action="service.register">
          <RegisterServiceDialog onClose={() => setDialog("")} />
        </Can>
      )}
    </Page>
  );
}

function ServiceTable({ services }: { services: readonly Service[] }) {
  const t = useT();
  const [params] = useSearchParams();
  return (
    <Table stacked label={t("title")}>
      <thead>
        <tr>
          <Th>{t("name")}</Th>
          <Th>{t("kind")}</Th>
          <Th>{t("status")}</Th>
          <Th>{t("endpoints")}</Th>
        </tr>
      </thead>
      <tbody>
        {services.map((service) => {
          const { name, endpoints, unmet_dependencies } = service;
          const id = getServiceId(service);
          const healthy = endpoints.filter(({ health }) => health === "healthy").length;
          return (
            <tr key={id} data-service={name}>
              <Td className="wrap-anywhere">
                <Link
                  replace
                  preventScrollReset
                  to={`?${new URLSearchParams({ ...Object.fromEntries(params), service: id })}`}
                  className="font-medium hover:underline"
                >
                  {name}
                </Link>
                <ProjectBadge project={service.project} className="ml-2 align-middle" />
              </Td>
              <Td className="text-[13px] text-muted">{`${t(`kinds.${service.kind}`)} · ${service.type}`}</Td>
              <Td>
                <StatusBadge status={service.status} />
                {unmet_dependencies.length > 0 && (
                  <p className="mt-1 text-xs text-muted">{t("unmet", { names: unmet_dependencies.join(", ") })}</p>
                )}
              </Td>
              <Td className="text-[13px] text-muted">{t("healthyEndpoints", { healthy, total: endpoints.length })}</Td>
            </tr>
          );
        })}
      </tbody>
    </Table>
  );
}
