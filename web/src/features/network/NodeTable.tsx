import { Badge, InlineCode, RelativeTime, StatusBadge, Table, Td, Th } from "@/components";
import { formatAmount, sumAmount } from "../providers/summary";
import { useT } from "./locales";
import { formatLatency, formatSkew, type NetworkNode } from "./nodes";

const MAX_APPS = 3;

/** List the nodes with the same facts as the map. */
export function NodeTable(props: { nodes: readonly NetworkNode[]; onSelect: (node: NetworkNode) => void }) {
  const t = useT();
  return (
    <Table label={t("node.list")}>
      <thead>
        <tr>
          <Th>{t("node.name")}</Th>
          <Th>{t("node.status")}</Th>
          <Th className="max-md:hidden">{t("node.role")}</Th>
          <Th>{t("node.latency")}</Th>
          <Th className="max-xl:hidden">{t("node.version")}</Th>
          <Th className="max-xl:hidden">{t("node.skew")}</Th>
          <Th className="max-lg:hidden">{t("node.capacity")}</Th>
          <Th className="max-md:hidden">{t("node.apps")}</Th>
          <Th className="max-lg:hidden">{t("node.seen")}</Th>
        </tr>
      </thead>
      <tbody>
        {props.nodes.map((node) => {
          const apps = [...node.apps, ...node.guests];
          return (
            <tr key={node.id}>
              <Td className="max-w-sm wrap-anywhere">
                <button
                  type="button"
                  className="mr-2 text-left font-medium hover:underline"
                  onClick={() => props.onSelect(node)}
                >
                  {node.name}
                </button>
                {!node.peer && <Badge tone="accent">{t("thisNode")}</Badge>}
                <p className="text-xs text-muted">{node.address}</p>
                {node.peer?.problem && (
                  <p className="mt-1 text-xs text-danger">
                    <InlineCode text={node.peer.problem} />
                  </p>
                )}
              </Td>
              <Td>
                <span className="flex flex-wrap gap-1">
                  <StatusBadge status={node.status} />
                  {node.peer?.verified === false && <StatusBadge status="unverified" />}
                </span>
              </Td>
              <Td className="whitespace-nowrap max-md:hidden">{t(`roles.${node.role}`)}</Td>
              <Td className="whitespace-nowrap">{formatLatency(node.latency)}</Td>
              <Td className="max-w-40 wrap-anywhere max-xl:hidden">{node.peer?.info.version || "—"}</Td>
              <Td className="whitespace-nowrap max-xl:hidden">{formatSkew(node.peer?.clock_skew_s)}</Td>
              <Td className="whitespace-nowrap max-lg:hidden">{describeCapacity(node)}</Td>
              <Td className="max-md:hidden">
                {apps.slice(0, MAX_APPS).join(", ") || "—"}
                {apps.length > MAX_APPS && <span className="text-muted"> +{apps.length - MAX_APPS}</span>}
              </Td>
              <Td className="text-muted max-lg:hidden">
                <RelativeTime time={node.peer?.last_seen} />
              </Td>
            </tr>
          );
        })}
      </tbody>
    </Table>
  );
}

/** Describe what this node can use of a node, as the page of the providers does. */
function describeCapacity({ providers }: NetworkNode): string {
  const [cpu, memory] = [sumAmount(providers, "cpu").total, sumAmount(providers, "memory").total];
  return cpu ? `${formatAmount("cpu", cpu)} · ${formatAmount("memory", memory)}` : "—";
}
