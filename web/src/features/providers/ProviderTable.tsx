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
import { CordonBadge } from "./Maintenance";
import { isConfigured, type Provider, useRefresh } from "./queries";

/** What the user can do with one provider. */
export interface ProviderActions {
  onOpen: (provider: Provider) => void;
  onEdit: (provider: Provider) => void;
  onDelete: (provider: Provider) => void;
}

interface ProviderTableProps extends ProviderActions {
  providers: readonly Provider[];
  selected: readonly string[];
  onSelect: (ids: string[]) => void;
}

/** List providers with their status and usage. A provider that is not connected shows the reason. */
export function ProviderTable({ providers, selected, onSelect, ...actions }: ProviderTableProps) {
  const t = useT();
  const isComplete = selected.length === providers.length;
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
                onCheckedChange={(checked) => onSelect(checked ? providers.map((each) => each.id) : [])}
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
        {providers.map((provider) => (
          <ProviderRow
            key={provider.id}
            provider={provider}
            checked={selected.includes(provider.id)}
            onCheck={(checked) =>
              onSelect(checked ? [...selected, provider.id] : selected.filter((id) => id !== provider.id))
            }
            {...actions}
          />
        ))}
      </tbody>
    </Table>
  );
}

interface ProviderRowProps extends ProviderActions {
  provider: Provider;
  checked: boolean;
  onCheck: (checked: boolean) => void;
}

function ProviderRow({ provider, checked, onCheck, onOpen, onEdit, onDelete }: ProviderRowProps) {
  const t = useT();
  const refresh = useRefresh();
  const { id, name } = provider;
  const type = <Badge>{t(`types.${provider.type}`)}</Badge>;
  const status = (
    <span className="flex flex-wrap gap-1">
      <StatusBadge status={provider.status} />
      <CordonBadge id={id} />
    </span>
  );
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
        <button type="button" className="text-left font-medium hover:underline" onClick={() => onOpen(provider)}>
          {name}
        </button>
        <p className="text-xs text-muted">{[id, provider.url, provider.location].filter(Boolean).join(" · ")}</p>
        <div className="mt-2 flex flex-col gap-2 md:hidden">
          <div className="flex gap-2">
            {status}
            {type}
          </div>
          {provider.status === "connected" && (
            <>
              <AmountMeter provider={provider} kind="cpu" />
              <AmountMeter provider={provider} kind="memory" />
            </>
          )}
        </div>
        {provider.problem && (
          <p className="mt-1.5 max-w-xl text-xs">
            <span className="block text-danger">
              <InlineCode text={provider.problem} />
            </span>
            <span className="text-muted">
              <InlineCode text={provider.hint} />
            </span>
          </p>
        )}
      </Td>
      <Td className="max-md:hidden">{type}</Td>
      <Td className="max-md:hidden">{status}</Td>
      <Td className="max-md:hidden">
        <AmountMeter provider={provider} kind="cpu" />
      </Td>
      <Td className="max-md:hidden">
        <AmountMeter provider={provider} kind="memory" />
      </Td>
      <Td className="pl-0 text-right">
        <Can action="provider.manage">
          <DropdownMenu trigger={menuButton}>
            <MenuItem onSelect={() => onOpen(provider)}>
              <PanelRight />
              {t("details")}
            </MenuItem>
            <MenuItem onSelect={() => refresh.mutate([id])}>
              <RefreshCw />
              {t("refresh")}
            </MenuItem>
            <CopyCliMenuItem args={["providers", "refresh", id]} />
            {isConfigured(provider) && (
              <MenuItem onSelect={() => onOpen(provider)}>
                <Pencil />
                {t("howToEdit")}
              </MenuItem>
            )}
            {provider.is_registered && (
              <>
                <MenuSeparator />
                <MenuItem onSelect={() => onEdit(provider)}>
                  <Pencil />
                  {t("edit")}
                </MenuItem>
                <MenuItem destructive onSelect={() => onDelete(provider)}>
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
