import { useQuery } from "@tanstack/react-query";
import { nodeQuery } from "@/api/queries";
import { Badge, Card, CardBody, CardHeader, RelativeTime, Table, Td, Th } from "@/components";
import { useT } from "./locales";

const REFRESH_INTERVAL_MS = 5000;
const TONES = { leader: "success", follower: "neutral", lost: "danger" } as const;
const COMMANDS = { node: "iarnet up", api: "iarnet node api", worker: "iarnet node worker" } as const;

/** List the processes of a node that can have several. */
export function ProcessesCard() {
  const t = useT();
  const processes = useQuery({ ...nodeQuery, refetchInterval: REFRESH_INTERVAL_MS }).data?.processes;
  if (!processes) return null;
  return (
    <Card role="region" aria-label={t("processes.title")}>
      <CardHeader title={t("processes.title")} description={t("processes.description", { epoch: processes.epoch })} />
      {processes.unshared_directories.length > 0 && (
        <CardBody>
          <p role="status" className="text-warning">
            {t("processes.unshared", { keys: processes.unshared_directories.join(", ") })}
          </p>
        </CardBody>
      )}
      <Table label={t("processes.title")} className="whitespace-nowrap">
        <thead>
          <tr>
            <Th>{t("node.name")}</Th>
            <Th>{t("interfaces.state")}</Th>
            <Th>{t("processes.command")}</Th>
            <Th>{t("processes.address")}</Th>
            <Th>{t("node.version")}</Th>
            <Th>{t("processes.heartbeat")}</Th>
          </tr>
        </thead>
        <tbody>
          {processes.items.map(({ name, status, role, address, version, heartbeat_at }) => (
            <tr key={`${name} ${address}`}>
              <Td className="font-medium">{name}</Td>
              <Td>
                <Badge tone={TONES[status]}>{t(`processes.${status}`)}</Badge>
              </Td>
              <Td className="font-mono text-xs">{COMMANDS[role]}</Td>
              <Td className="font-mono text-xs">{address}</Td>
              <Td className="text-muted">{version}</Td>
              <Td className="text-muted">
                <RelativeTime time={heartbeat_at} />
              </Td>
            </tr>
          ))}
        </tbody>
      </Table>
    </Card>
  );
}
