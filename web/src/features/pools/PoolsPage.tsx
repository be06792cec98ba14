import { useQuery } from "@tanstack/react-query";
import { Layers, Pencil, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import {
  Alert,
  Button,
  Card,
  CardBody,
  CardHeader,
  EmptyState,
  IconButton,
  LoadingState,
  Meter,
  Page,
  QueryState,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { membersQuery } from "@/features/scheduling/queries";
import { SchedulingHeader } from "@/features/scheduling/SchedulingHeader";
import { Limits } from "@/features/tasks/TaskParts";
import { formatBytes, formatNumber } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { Machines } from "./Machines";
import { DeletePoolDialog, PoolDialog } from "./PoolDialogs";
import { type Pool, poolsQuery } from "./queries";

/** Free capacity excludes the measured usage of other programs, which changes without a notice. */
const MEASURE_INTERVAL_MS = 10_000;
const AMOUNTS = ["cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis"] as const;

/** Show the pools with their summed capacity. `?dialog=create` opens the dialog that creates one. */
export default function PoolsPage() {
  const t = useT();
  const query = useQuery({ ...poolsQuery, refetchInterval: MEASURE_INTERVAL_MS });
  const own = useQuery(membersQuery).data?.own;
  const [dialog, setDialog] = useQueryParam("dialog");
  const [edited, setEdited] = useState<Pool>();
  const [deleted, setDeleted] = useState<Pool>();
  const createButton = (variant?: "primary") => (
    <Can action="provider.manage">
      <Button variant={variant} onClick={() => setDialog("create")}>
        <Plus />
        {t("create")}
      </Button>
    </Can>
  );
  return (
    <Page>
      <SchedulingHeader actions={createButton("primary")} />
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {(pools) =>
          pools.length ? (
            pools.map((pool) => (
              <PoolCard key={pool.name} pool={pool} onEdit={() => setEdited(pool)} onDelete={() => setDeleted(pool)} />
            ))
          ) : (
            <Card>
              <EmptyState icon={Layers} title={t("empty")} description={t("description")} action={createButton()} />
            </Card>
          )
        }
      </QueryState>
      {dialog === "create" && (
        <Can action="provider.manage">
          <PoolDialog onClose={() => setDialog("")} />
        </Can>
      )}
      {edited && <PoolDialog pool={edited} ownId={own?.node_id} onClose={() => setEdited(undefined)} />}
      {deleted && <DeletePoolDialog pool={deleted} onClose={() => setDeleted(undefined)} />}
    </Page>
  );
}

function PoolCard({ pool, onEdit, onDelete }: { pool: Pool; onEdit: () => void; onDelete: () => void }) {
  const t = useT();
  const { name, members, missing } = pool;
  const actions = (
    <Can action="provider.manage">
      <IconButton label={t("editNamed", { name })} onClick={onEdit}>
        <Pencil />
      </IconButton>
      <IconButton label={t("deleteNamed", { name })} onClick={onDelete}>
        <Trash2 />
      </IconButton>
    </Can>
  );
  return (
    <Card role="region" aria-label={t("named", { name })}>
      <CardHeader title={name} description={pool.description} actions={actions} className="wrap-anywhere" />
      <CardBody className="grid grid-cols-2 gap-x-6 gap-y-4 lg:grid-cols-4">
        {AMOUNTS.map((amount) => (
          <CapacityMeter key={amount} pool={pool} amount={amount} />
        ))}
        {missing.length > 0 && (
          <Alert tone="warning" className="col-span-full">
            {t("missing", { names: missing.join(", ") })}
          </Alert>
        )}
      </CardBody>
      {members.length > 0 && (
        <div className="border-t">
          <Table stacked label={t("membersOf", { name })} className="sm:min-w-2xl sm:table-fixed">
            <thead>
              <tr>
                <Th>{t("provider")}</Th>
                <Th>{t("node")}</Th>
                <Th className="w-32">{t("status")}</Th>
                <Th className="w-2/5">{t("freeCapacity")}</Th>
              </tr>
            </thead>
            <tbody>
              {members.map(({ provider_id, node, status, is_counted, free_resources }) => (
                <tr key={provider_id}>
                  <Td className="font-medium wrap-anywhere">{provider_id}</Td>
                  <Td className="wrap-anywhere">{node}</Td>
                  <Td>
                    <StatusBadge status={status} />
                  </Td>
                  <Td className="text-[13px] text-muted">
                    {is_counted ? (
                      <Limits resources={free_resources} />
                    ) : (
                      t(status === "active" ? "sameMachine" : "notCounted")
                    )}
                  </Td>
                </tr>
              ))}
            </tbody>
          </Table>
        </div>
      )}
      <Machines pool={pool} />
    </Card>
  );
}

function CapacityMeter({ pool, amount }: { pool: Pool; amount: (typeof AMOUNTS)[number] }) {
  const t = useT();
  const [total, free] = [pool.total_resources[amount], pool.free_resources[amount]];
  const format = (value: number) => (amount.endsWith("bytes") ? formatBytes(value) : formatNumber(value / 1000, 2));
  const label = t(`amounts.${amount}`);
  return (
    <div data-amount={amount} className="flex flex-col gap-1.5">
      <p className="text-xs text-muted">{label}</p>
      <p className="text-[13px] font-medium tabular-nums">{t("free", { free: format(free), total: format(total) })}</p>
      <Meter label={t("used", { name: label })} value={total - free} max={total} />
    </div>
  );
}
