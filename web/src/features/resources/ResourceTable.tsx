import { Ellipsis, PanelRight, Pencil, RefreshCw, Trash2 } from "lucide-react";
import { Can } from "@/access";
import {
  Badge,
  Button,
  Checkbox,
  CopyCliMenuItem,
  DropdownMenu,
  InlineCode,
  MenuItem,
  MenuSeparator,
  Spinner,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { AmountMeter } from "./AmountMeter";
import { useT } from "./locales";
import { isConfigured, type Resource, useRefresh } from "./queries";

/** What the user can do with one resource. */
export interface ResourceActions {
  onOpen: (resource: Resource) => void;
  onEdit: (resource: Resource) => void;
  onDelete: (resource: Resource) => void;
}

interface ResourceTableProps extends ResourceActions {
  resources: readonly Resource[];
  selected: readonly string[];
  onSelect: (ids: string[]) => void;
}

/** List resources with their status and usage. A resource that is not connected shows the reason. */
export function ResourceTable({ resources, selected, onSelect, ...actions }: ResourceTableProps) {
  const t = useT();
  const isComplete = selected.length === resources.length;
  return (
    <Table label={t("table.label")}>
      <thead>
        <tr>
          <Can action="provider.manage">
            <Th className="w-8 pr-0">
              <Checkbox
                aria-label={t("table.selectAll")}
                checked={isComplete}
                indeterminate={selected.length > 0 && !isComplete}
                onCheckedChange={(checked) => onSelect(checked ? resources.map((each) => each.id) : [])}
              />
            </Th>
          </Can>
          <Th>{t("table.name")}</Th>
          <Th className="w-28 max-md:hidden">{t("table.type")}</Th>
          <Th className="w-32 max-md:hidden">{t("table.status")}</Th>
          <Th className="w-48 max-md:hidden">{t("cpu")}</Th>
          <Th className="w-52 max-md:hidden">{t("memory")}</Th>
          <Th className="w-12">
            <span className="sr-only">{t("table.actions")}</span>
          </Th>
        </tr>
      </thead>
      <tbody>
        {resources.map((resource) => (
          <ResourceRow
            key={resource.id}
            resource={resource}
            checked={selected.includes(resource.id)}
            onCheck={(checked) =>
              onSelect(checked ? [...selected, resource.id] : selected.filter((id) => id !== resource.id))
            }
            {...actions}
          />
        ))}
      </tbody>
    </Table>
  );
}

interface ResourceRowProps extends ResourceActions {
  resource: Resource;
  checked: boolean;
  onCheck: (checked: boolean) => void;
}

function ResourceRow({ resource, checked, onCheck, onOpen, onEdit, onDelete }: ResourceRowProps) {
  const t = useT();
  const refresh = useRefresh();
  const { id, name } = resource;
  const type = <Badge>{t(`types.${resource.type}`)}</Badge>;
  const status = <StatusBadge status={resource.status} />;
  const menuButton = (
    <Button variant="ghost" size="sm" className="w-7 px-0" aria-label={t("table.actionsFor", { name })}>
      {refresh.isPending ? <Spinner /> : <Ellipsis />}
    </Button>
  );
  return (
    <tr className="max-md:*:align-top">
      <Can action="provider.manage">
        <Td className="pr-0">
          <Checkbox aria-label={t("table.select", { name })} checked={checked} onCheckedChange={onCheck} />
        </Td>
      </Can>
      <Td className="min-w-48 py-2.5 wrap-anywhere">
        <button type="button" className="text-left font-medium hover:underline" onClick={() => onOpen(resource)}>
          {name}
        </button>
        <p className="text-xs text-muted">{[id, resource.url, resource.location].filter(Boolean).join(" · ")}</p>
        <div className="mt-2 flex flex-col gap-2 md:hidden">
          <div className="flex gap-2">
            {status}
            {type}
          </div>
          {resource.status === "connected" && (
            <>
              <AmountMeter resource={resource} kind="cpu" />
              <AmountMeter resource={resource} kind="memory" />
            </>
          )}
        </div>
        {resource.problem && (
          <p className="mt-1.5 max-w-xl text-xs">
            <span className="block text-danger">
              <InlineCode text={resource.problem} />
            </span>
            <span className="text-muted">
              <InlineCode text={resource.hint} />
            </span>
          </p>
        )}
      </Td>
      <Td className="max-md:hidden">{type}</Td>
      <Td className="max-md:hidden">{status}</Td>
      <Td className="max-md:hidden">
        <AmountMeter resource={resource} kind="cpu" />
      </Td>
      <Td className="max-md:hidden">
        <AmountMeter resource={resource} kind="memory" />
      </Td>
      <Td className="pl-0 text-right">
        <Can action="provider.manage">
          <DropdownMenu trigger={menuButton}>
            <MenuItem onSelect={() => onOpen(resource)}>
              <PanelRight />
              {t("details")}
            </MenuItem>
            <MenuItem onSelect={() => refresh.mutate([id])}>
              <RefreshCw />
              {t("refresh")}
            </MenuItem>
            <CopyCliMenuItem args={["providers", "refresh", id]} />
            {isConfigured(resource) && (
              <MenuItem onSelect={() => onOpen(resource)}>
                <Pencil />
                {t("howToEdit")}
              </MenuItem>
            )}
            {resource.is_registered && (
              <>
                <MenuSeparator />
                <MenuItem onSelect={() => onEdit(resource)}>
                  <Pencil />
                  {t("edit")}
                </MenuItem>
                <MenuItem destructive onSelect={() => onDelete(resource)}>
                  <Trash2 />
                  {t("delete")}
                </MenuItem>
              </>
            )}
          </DropdownMenu>
        </Can>
      </Td>
    </tr>
  );
}
