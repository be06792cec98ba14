import { useQuery } from "@tanstack/react-query";
import type { Schemas } from "@/api/client";
import { nodeQuery } from "@/api/queries";
import {
  Badge,
  Card,
  CardBody,
  CardHeader,
  DescriptionList,
  Meter,
  QueryState,
  RelativeTime,
  Table,
  Td,
  Th,
} from "@/components";
import { formatValue } from "@/components/chart";
import { formatBytes, formatCores, formatNumber, formatPercent } from "@/lib/format";
import { useT } from "./locales";

/** Show the operating system, the processors and the size of the memory. */
export function SystemCard({ host }: { host: Schemas["HostInfo"] }) {
  const t = useT();
  const { cpu, memory } = host;
  const cores =
    cpu?.physical_cores && cpu.physical_cores !== cpu.cores
      ? t("system.cores", { logical: cpu.cores, physical: cpu.physical_cores })
      : cpu && formatCores(cpu.cores);
  const size = memory?.swap_bytes
    ? t("system.swap", { total: formatBytes(memory.total_bytes), swap: formatBytes(memory.swap_bytes) })
    : memory && formatBytes(memory.total_bytes);
  const items = [
    { label: t("system.hostname"), value: host.hostname },
    { label: t("system.os"), value: host.os },
    { label: t("system.kernel"), value: `${host.kernel} (${host.architecture})` },
    { label: t("cpu"), value: [cpu?.model, cores].filter(Boolean).join(" · ") },
    { label: t("memory"), value: size },
    { label: t("system.booted"), value: <RelativeTime time={host.booted_at} /> },
  ];
  return (
    <Card role="region" aria-label={t("system.title")}>
      <CardHeader title={t("system.title")} />
      <CardBody>
        <DescriptionList items={items.filter(({ value }) => value)} />
      </CardBody>
    </Card>
  );
}

/** Show the node's identity and location. */
export function NodeCard() {
  const t = useT();
  const query = useQuery(nodeQuery);
  const listItems = (node: Schemas["NodeIdentity"]) => [
    { label: t("node.name"), value: node.node },
    { label: t("node.id"), value: node.id && <code className="text-[13px]">{node.id}</code> },
    { label: t("node.region"), value: node.region },
    { label: t("node.datacenter"), value: node.datacenter },
    { label: t("node.version"), value: node.version },
  ];
  return (
    <Card role="region" aria-label={t("node.title")}>
      <CardHeader title={t("node.title")} />
      <QueryState query={query}>
        {(node) => (
          <CardBody>
            <DescriptionList items={listItems(node).filter(({ value }) => value)} />
          </CardBody>
        )}
      </QueryState>
    </Card>
  );
}

/** List the local file systems with their space. */
export function DisksCard({ disks }: { disks: readonly Schemas["HostDisk"][] }) {
  const t = useT();
  return (
    <Card>
      <CardHeader title={t("disks.title")} />
      <Table label={t("disks.title")}>
        <thead>
          <tr>
            <Th>{t("disks.path")}</Th>
            <Th className="max-sm:hidden">{t("disks.device")}</Th>
            <Th className="max-sm:hidden">{t("disks.type")}</Th>
            <Th className="max-sm:hidden">{t("disks.size")}</Th>
            <Th className="w-1/3">{t("used")}</Th>
            <Th className="text-right">{t("disks.available")}</Th>
          </tr>
        </thead>
        <tbody>
          {disks.map((disk) => (
            <tr key={disk.path}>
              <Td className="font-medium wrap-anywhere">{disk.path}</Td>
              <Td className="text-muted max-sm:hidden">{disk.device}</Td>
              <Td className="text-muted max-sm:hidden">{disk.file_system}</Td>
              <Td className="whitespace-nowrap max-sm:hidden">{formatBytes(disk.total_bytes)}</Td>
              <Td>
                <p className="mb-1 whitespace-nowrap text-xs text-muted">
                  {formatBytes(disk.used_bytes)} · {formatPercent(disk.percent / 100)}
                </p>
                <Meter label={disk.path} value={disk.percent} max={100} />
              </Td>
              <Td className="whitespace-nowrap text-right">{formatBytes(disk.available_bytes)}</Td>
            </tr>
          ))}
        </tbody>
      </Table>
    </Card>
  );
}

interface InterfacesCardProps {
  interfaces: readonly Schemas["HostInterface"][];
  /** The latest measurement, by interface name. */
  traffic: Schemas["NetworkUsage"]["interfaces"] | undefined;
}

/** List the network interfaces with their addresses and current traffic, those that are up first. */
export function InterfacesCard({ interfaces, traffic }: InterfacesCardProps) {
  const t = useT();
  const sorted = interfaces.toSorted((a, b) => Number(b.is_up) - Number(a.is_up));
  return (
    <Card>
      <CardHeader title={t("interfaces.title")} description={t("interfaces.description")} />
      <Table label={t("interfaces.title")} className="whitespace-nowrap">
        <thead>
          <tr>
            <Th>{t("interfaces.name")}</Th>
            <Th>{t("interfaces.state")}</Th>
            <Th>{t("interfaces.addresses")}</Th>
            <Th>{t("interfaces.mac")}</Th>
            <Th>{t("interfaces.link")}</Th>
            <Th className="w-28 text-right">{t("received")}</Th>
            <Th className="w-28 text-right">{t("sent")}</Th>
          </tr>
        </thead>
        <tbody>
          {sorted.map(({ name, is_up, addresses, mac_address, mtu, speed_mbps }) => (
            <tr key={name}>
              <Td className="font-medium">{name}</Td>
              <Td>
                <Badge tone={is_up ? "success" : "neutral"}>{t(is_up ? "interfaces.up" : "interfaces.down")}</Badge>
              </Td>
              <Td className="whitespace-pre font-mono text-xs">{addresses.join("\n") || "—"}</Td>
              <Td className="font-mono text-xs text-muted">{mac_address || "—"}</Td>
              <Td className="text-muted">
                {speed_mbps ? `${formatNumber(speed_mbps)} Mbit/s · ` : ""}MTU {mtu}
              </Td>
              <Td className="text-right">{formatValue(traffic?.[name]?.received_bytes_per_s, "bytesPerSecond")}</Td>
              <Td className="text-right">{formatValue(traffic?.[name]?.sent_bytes_per_s, "bytesPerSecond")}</Td>
            </tr>
          ))}
        </tbody>
      </Table>
    </Card>
  );
}
