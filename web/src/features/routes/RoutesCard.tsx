import { useQuery } from "@tanstack/react-query";
import { Pencil, Plus, Split, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  Button,
  Card,
  CardHeader,
  ConfirmDialog,
  EmptyState,
  IconButton,
  InlineCode,
  QueryState,
  Table,
  Td,
  Th,
} from "@/components";
import { refreshApp, useApp } from "@/features/app/queries";
import { formatBackend, formatPairs, type Route } from "./form";
import { useT } from "./locales";
import { RouteDialog } from "./RouteDialog";

/** List, add, edit and remove an application's routes, except those that deployments derive from its ports. */
export function RoutesCard() {
  const t = useT();
  const app = useApp();
  const query = useQuery({
    queryKey: ["app", app.name, "routes"],
    queryFn: () => unwrap(api.GET("/api/v1/communication/routes", { params: { query: { app: app.name } } })),
    select: ({ routes }) => routes.filter(({ derived }) => !derived),
  });
  const [editing, setEditing] = useState<{ route?: Route }>();
  const [removing, setRemoving] = useState<Route>();
  async function remove({ id }: Route) {
    await api.DELETE("/api/v1/communication/routes/{route_id}", { params: { path: { route_id: id } } });
    refreshApp(app.name);
  }
  const add = (
    <Can action="traffic.write">
      <Button disabled={app.components.length === 0} onClick={() => setEditing({})}>
        <Plus />
        {t("add")}
      </Button>
    </Can>
  );
  return (
    <Card>
      <CardHeader title={t("title")} description={t("description")} actions={add} />
      <QueryState query={query}>
        {(routes) =>
          routes.length === 0 ? (
            <EmptyState icon={Split} title={t("empty")} description={t("emptyHint")} />
          ) : (
            <Table stacked label={t("title")}>
              <thead>
                <tr>
                  <Th>{t("route")}</Th>
                  <Th>{t("match")}</Th>
                  <Th>{t("backends")}</Th>
                  <Th className="text-right">{t("actions")}</Th>
                </tr>
              </thead>
              <tbody>
                {routes.map((route) => (
                  <RouteRow
                    key={route.id}
                    route={route}
                    onEdit={() => setEditing({ route })}
                    onRemove={() => setRemoving(route)}
                  />
                ))}
              </tbody>
            </Table>
          )
        }
      </QueryState>
      {editing && <RouteDialog app={app} route={editing.route} onClose={() => setEditing(undefined)} />}
      {removing && (
        <ConfirmDialog
          open
          destructive
          onOpenChange={() => setRemoving(undefined)}
          title={t("removeOf", { id: removing.id })}
          description={t("removeEffect", { component: removing.component })}
          confirmLabel={t("remove")}
          cli={["domains", "routes", "rm", removing.id]}
          onConfirm={() => remove(removing)}
        />
      )}
    </Card>
  );
}

function RouteRow({ route, onEdit, onRemove }: { route: Route; onEdit: () => void; onRemove: () => void }) {
  const t = useT();
  const { id, to, mirror } = route;
  const total = to.reduce((sum, { weight }) => sum + weight, 0) || 1;
  const conditions = [
    ...route.hosts,
    ...formatPairs(route.headers),
    ...formatPairs(route.cookies).map((pair) => `Cookie: ${pair}`),
  ];
  return (
    <tr data-route={id}>
      <Td>
        <p className="font-medium wrap-anywhere">{id}</p>
        {route.notes.map((note) => (
          <p key={note} className="max-w-sm text-xs text-warning">
            <InlineCode text={note} />
          </p>
        ))}
      </Td>
      <Td className="text-xs wrap-anywhere max-sm:basis-full">
        <code>{`${route.component}:${route.port}${route.path}`}</code>
        <p className="text-muted">{conditions.join(" · ")}</p>
      </Td>
      <Td className="text-xs">
        {to.map((backend, index) => (
          <p key={index}>
            → <code>{formatBackend(backend)}</code> · {Number(((100 * backend.weight) / total).toPrecision(3))}%
          </p>
        ))}
        {mirror && <p className="text-muted">{t("mirrored", { component: mirror })}</p>}
      </Td>
      <Td data-actions className="whitespace-nowrap text-right">
        <Can action="traffic.write">
          <IconButton size="sm" label={t("editOf", { id })} onClick={onEdit}>
            <Pencil />
          </IconButton>
          <IconButton size="sm" label={t("removeOf", { id })} onClick={onRemove}>
            <Trash2 />
          </IconButton>
        </Can>
      </Td>
    </tr>
  );
}
