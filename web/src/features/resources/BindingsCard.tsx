import { useQuery } from "@tanstack/react-query";
import { Link2, Unlink } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { useCan } from "@/access";
import {
  Button,
  Card,
  CardHeader,
  EmptyState,
  IconButton,
  InlineCode,
  PageLink,
  QueryState,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { getModelPath } from "@/features/models/queries";
import { BindDialog, type BindingOwner, UnbindDialog } from "./BindingDialogs";
import { useT } from "./locales";
import { type Binding, bindingsQuery } from "./queries";

/** List the bindings of an application or a resource, with buttons to add and remove one. */
export function BindingsCard({ owner }: { owner: BindingOwner }) {
  const can = useCan();
  const t = useT();
  const query = useQuery(bindingsQuery(owner.side, owner.name));
  const [dialog, setDialog] = useState<"bind" | Binding>();
  const close = () => setDialog(undefined);
  const mayBind = can("resource.bind") && can("app.deploy");
  const bindButton = mayBind && (
    <Button size="sm" onClick={() => setDialog("bind")}>
      <Link2 />
      {t(`bind.labels.${owner.side}`)}
    </Button>
  );
  return (
    <Card>
      <CardHeader title={t("bindings")} description={t("bindingsDescription")} actions={bindButton} />
      <QueryState query={query}>
        {(bindings) =>
          bindings.length ? (
            <Table stacked label={t("bindings")}>
              <thead>
                <tr>
                  <Th>{t(owner.side === "app" ? "resource" : "application")}</Th>
                  <Th>{t("status")}</Th>
                  <Th>{t("components")}</Th>
                  <Th>{t("variables")}</Th>
                  <Th className="w-12">
                    <span className="sr-only">{t("actions")}</span>
                  </Th>
                </tr>
              </thead>
              <tbody>
                {bindings.map((binding) => (
                  <BindingRow
                    key={`${binding.app}/${binding.resource}`}
                    binding={binding}
                    side={owner.side}
                    onUnbind={mayBind ? () => setDialog(binding) : undefined}
                  />
                ))}
              </tbody>
            </Table>
          ) : (
            <EmptyState
              className="py-5"
              title={t("noBindings")}
              action={
                owner.side === "app" &&
                can("resource.create") && <PageLink to="/resources?dialog=create">{t("emptyAction")}</PageLink>
              }
            />
          )
        }
      </QueryState>
      {dialog === "bind" ? (
        <BindDialog owner={owner} onClose={close} />
      ) : (
        dialog && <UnbindDialog binding={dialog} onClose={close} />
      )}
    </Card>
  );
}

function BindingRow(props: { binding: Binding; side: BindingOwner["side"]; onUnbind?: () => void }) {
  const t = useT();
  const { app, resource, model, state, message, components, variables, replaces, path, read_only } = props.binding;
  const bound: [string, string] = model ? [model, getModelPath(model)] : [resource, `/resources/${resource}`];
  const [name, to] = props.side === "app" ? bound : [app, `/apps/${app}/data`];
  const details = [replaces && t("replaces", { name: replaces }), path, read_only && t("readOnly")];
  return (
    <tr data-binding={name}>
      <Td className="wrap-anywhere">
        <Link to={to} className="link font-medium">
          {name}
        </Link>
        <p className="text-xs text-muted">{details.filter(Boolean).join(" · ")}</p>
      </Td>
      <Td>
        <StatusBadge status={state} />
        {message && (
          <p className="mt-1 text-xs text-muted">
            <InlineCode text={message} />
          </p>
        )}
      </Td>
      <Td>{components.join(", ")}</Td>
      <Td className="font-mono text-xs text-muted">{variables.join(", ")}</Td>
      <Td data-actions className="text-right">
        {props.onUnbind && (
          <IconButton size="sm" label={t("unbind.named", { name })} onClick={props.onUnbind}>
            <Unlink />
          </IconButton>
        )}
      </Td>
    </tr>
  );
}
