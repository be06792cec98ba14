import { useMutation } from "@tanstack/react-query";
import { PlugZap, ShieldOff, Trash2 } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Alert,
  Badge,
  Button,
  DescriptionList,
  InlineCode,
  PanelSection,
  Problem,
  RelativeTime,
  SidePanel,
  StatusBadge,
} from "@/components";
import { formatBytes, formatDateTime, formatPercent } from "@/lib/format";
import { WorkloadList } from "../providers/WorkloadList";
import { useT } from "./locales";
import { formatLatency, formatSkew, isLive, type NetworkNode } from "./nodes";
import { RemovePeerDialog, RevokePeerDialog } from "./PeerDialogs";

interface NodePanelProps {
  node: NetworkNode;
  membership: Schemas["MembershipStatus"];
  /** Whether any peer was added by address. A running peer can be removed only if it was. */
  hasAddedAddresses: boolean;
  onClose: () => void;
}

/** Show the details of this node or a peer, with the actions for a peer. */
export function NodePanel({ node, membership, hasAddedAddresses, onClose }: NodePanelProps) {
  const t = useT();
  const [dialog, setDialog] = useState<"remove" | "revoke">();
  const { peer } = node;
  const test = useMutation({
    mutationFn: () => unwrap(api.GET("/api/v1/peers/{peer}/health", { params: { path: { peer: node.id } } })),
  });
  const actions = peer && (
    <>
      <Button size="sm" loading={test.isPending} onClick={() => test.mutate()}>
        <PlugZap />
        {t("peer.test")}
      </Button>
      {(hasAddedAddresses || !isLive(node)) && (
        <Can action="peer.manage">
          <Button size="sm" onClick={() => setDialog("remove")}>
            <Trash2 />
            {t("peer.remove")}
          </Button>
        </Can>
      )}
      {membership.role === "admin" && peer.verified && peer.status !== "revoked" && (
        <Can action="network.manage">
          <Button size="sm" className="text-danger" onClick={() => setDialog("revoke")}>
            <ShieldOff />
            {t("peer.revoke")}
          </Button>
        </Can>
      )}
    </>
  );
  return (
    <SidePanel title={node.name} badge={<StatusBadge status={node.status} />} actions={actions} onClose={onClose}>
      {test.error && <Problem error={test.error} />}
      {test.data && <TestResult health={test.data} />}
      {peer?.problem && <Alert tone="warning" title={<InlineCode text={peer.problem} />} />}
      {peer?.verified === false && <Alert>{t("node.unverified")}</Alert>}
      <PanelSection title={t("node.details")}>
        <NodeFacts node={node} membership={membership} />
      </PanelSection>
      <PanelSection title={t("node.providers")}>
        <NodeProviders node={node} />
      </PanelSection>
      <PanelSection title={t("node.workloads")}>
        <WorkloadList providerIds={node.providers.map(({ id }) => id)} />
        {node.guests.length > 0 && <p className="text-[13px]">{t("node.guests", { names: node.guests.join(", ") })}</p>}
      </PanelSection>
      {dialog === "remove" && <RemovePeerDialog node={node} onClose={() => setDialog(undefined)} />}
      {dialog === "revoke" && <RevokePeerDialog node={node} onClose={() => setDialog(undefined)} />}
    </SidePanel>
  );
}

function TestResult({ health }: { health: Schemas["PeerHealth"] }) {
  const t = useT();
  if (health.response_time_ms === null) {
    return (
      <Problem error={{ code: "NodeUnreachable", message: health.problem, hint: health.hint, where: health.name }} />
    );
  }
  return (
    <Alert tone="success" title={t("peer.answered", { latency: formatLatency(health.response_time_ms / 1000) })} />
  );
}

function NodeFacts({ node, membership }: Pick<NodePanelProps, "node" | "membership">) {
  const t = useT();
  const { peer } = node;
  const code = (text: string) => text && <code className="text-xs">{text}</code>;
  // Only members report their load, and it is out of date once they are gone.
  const load = peer?.verified && isLive(node) && peer.info.load;
  const expiry = membership.certificate_expires_at;
  const items = [
    { label: t("node.id"), value: code(node.id) },
    { label: t("node.role"), value: t(`roles.${node.role}`) },
    { label: t("node.address"), value: code(node.address) },
    ...(peer
      ? [
          { label: t("node.region"), value: [peer.info.region, peer.info.datacenter].filter(Boolean).join(" / ") },
          { label: t("node.version"), value: peer.info.version },
          { label: t("node.link"), value: t(peer.is_connected ? "map.connected" : "map.indirect") },
          { label: t("node.latency"), value: node.latency !== null && formatLatency(node.latency) },
          { label: t("node.skew"), value: peer.clock_skew_s !== null && formatSkew(peer.clock_skew_s) },
          { label: t("node.load"), value: load && formatPercent(load.cpu) },
          { label: t("node.freeMemory"), value: load && formatBytes(load.available_memory_bytes) },
          { label: t("node.seen"), value: <RelativeTime time={peer.last_seen} /> },
        ]
      : [
          { label: t("node.joinAddress"), value: code(membership.join_address) },
          { label: t("node.network"), value: code(membership.network_id) },
          { label: t("recovery.publicKey"), value: code(membership.recovery_public_key) },
          { label: t("rotate.time"), value: membership.ca_rotated_at && formatDateTime(membership.ca_rotated_at) },
          { label: t("node.certificate"), value: expiry && formatDateTime(expiry) },
        ]),
  ];
  return <DescriptionList className="text-[13px]" items={items.filter((item) => item.value)} />;
}

function NodeProviders({ node }: { node: NetworkNode }) {
  const t = useT();
  // What a peer advertises is shown only if this node cannot use any of it.
  const advertised = node.providers.length ? [] : (node.peer?.info.providers ?? []);
  if (!node.providers.length && !advertised.length) {
    return <p className="text-[13px] text-muted">{t("node.noProviders")}</p>;
  }
  return (
    <ul className="divide-y rounded-lg border *:flex *:items-center *:justify-between *:gap-2 *:px-3 *:py-2">
      {node.providers.map(({ id, name, status }) => (
        <li key={id}>
          <Link to={`/providers?provider=${id}`} className="link truncate font-medium">
            {name}
          </Link>
          <StatusBadge status={status} />
        </li>
      ))}
      {advertised.map(({ id, name, type }) => (
        <li key={id}>
          <span className="truncate">{name || id}</span>
          <Badge className="max-w-32 overflow-hidden">{type}</Badge>
        </li>
      ))}
    </ul>
  );
}
