import { Ellipsis, KeyRound, LogIn, LogOut, Network, Plus, RefreshCw } from "lucide-react";
import { useState } from "react";
import { Can, useCan } from "@/access";
import {
  Alert,
  Button,
  Card,
  CardHeader,
  DropdownMenu,
  EmptyState,
  MenuItem,
  Page,
  PageHeader,
  Problem,
  QueryState,
  Skeleton,
} from "@/components";
import { cn } from "@/lib/cn";
import { useQueryParam } from "@/lib/hooks";
import { AdoptionsCard } from "./AdoptionsCard";
import { CreateTokenDialog } from "./CreateTokenDialog";
import { EventsCard } from "./EventsCard";
import { useT } from "./locales";
import { CreateNetworkDialog, JoinNetworkDialog, LeaveNetworkDialog } from "./MembershipDialogs";
import { NetworkMap } from "./NetworkMap";
import { NetworkTiles } from "./NetworkTiles";
import { NodePanel } from "./NodePanel";
import { NodeTable } from "./NodeTable";
import type { NetworkNode } from "./nodes";
import { AddPeerDialog } from "./PeerDialogs";
import { useNetwork } from "./queries";
import { type NewRecoveryKey, NewRecoveryKeyDialog, ReplaceRecoveryKeyDialog, RotateCaDialog } from "./RotationDialogs";
import { TokensCard } from "./TokensCard";

/** Show the network. `?node=ID` opens a node's details, and `?dialog=` one of the dialogs. */
export default function NetworkPage() {
  const can = useCan();
  const t = useT();
  const { query, nodes } = useNetwork();
  const [openId, setOpenId] = useQueryParam("node");
  const [dialog, setDialog] = useQueryParam("dialog");
  const [newKey, setNewKey] = useState<NewRecoveryKey>();
  const role = query.data?.membership.role;
  const opened = nodes.find(({ id }) => id === openId);
  const select = ({ id }: NetworkNode) => setOpenId(id);
  const close = () => setDialog("");
  return (
    <Page>
      <PageHeader
        title={t("title")}
        description={t("subtitle")}
        actions={role && <HeaderActions role={role} onOpen={setDialog} />}
      />
      <QueryState query={query} loading={<Skeleton className="h-96" />}>
        {({ membership, added_addresses }) => (
          <>
            {membership.problems.map((problem) => (
              <Problem key={problem.message} error={problem} />
            ))}
            {membership.pending_rotation.length > 0 && (
              <Alert tone="warning">{t("rotate.pending", { names: membership.pending_rotation.join(", ") })}</Alert>
            )}
            {role === "none" ? <StartCard onOpen={setDialog} /> : <NetworkTiles nodes={nodes} />}
            <Card>
              <CardHeader title={t("map.title")} description={t("map.description")} actions={<Legend />} />
              <NetworkMap onSelect={select} className="border-b" />
              <NodeTable nodes={nodes} onSelect={select} />
            </Card>
            {role === "admin" && can("app.adopt") && <AdoptionsCard />}
            <div className={cn("grid grid-cols-1 items-start gap-4", role === "admin" && "lg:grid-cols-[3fr_2fr]")}>
              <EventsCard />
              {role === "admin" && <TokensCard />}
            </div>
            {opened && (
              <NodePanel
                key={opened.id}
                node={opened}
                membership={membership}
                hasAddedAddresses={added_addresses.length > 0}
                onClose={() => setOpenId("")}
              />
            )}
          </>
        )}
      </QueryState>
      {dialog === "add" && can("peer.manage") && <AddPeerDialog onClose={close} />}
      {dialog === "token" && can("network.invite") && <CreateTokenDialog onClose={close} />}
      <Can action="network.manage">
        {dialog === "create" && <CreateNetworkDialog onCreated={setNewKey} onClose={close} />}
        {dialog === "rotate" && <RotateCaDialog onClose={close} />}
        {dialog === "recovery" && <ReplaceRecoveryKeyDialog onCreated={setNewKey} onClose={close} />}
        {newKey && !dialog && <NewRecoveryKeyDialog created={newKey} onClose={() => setNewKey(undefined)} />}
        {dialog === "join" && <JoinNetworkDialog onClose={close} />}
        {dialog === "leave" && <LeaveNetworkDialog isAdmin={role === "admin"} onClose={close} />}
      </Can>
    </Page>
  );
}

function HeaderActions({ role, onOpen }: { role: NetworkNode["role"]; onOpen: (dialog: string) => void }) {
  const t = useT();
  const menuButton = (
    <Button aria-label={t("more")} className="w-8 px-0">
      <Ellipsis />
    </Button>
  );
  return (
    <>
      <Can action="peer.manage">
        <Button onClick={() => onOpen("add")}>
          <Plus />
          {t("add.action")}
        </Button>
      </Can>
      {role === "admin" && (
        <Can action="network.invite">
          <Button variant="primary" onClick={() => onOpen("token")}>
            <KeyRound />
            {t("tokens.create")}
          </Button>
        </Can>
      )}
      {role !== "none" && (
        <Can action="network.manage">
          <DropdownMenu trigger={menuButton}>
            <MenuItem onSelect={() => onOpen("rotate")}>
              <RefreshCw />
              {t("rotate.action")}
            </MenuItem>
            <MenuItem onSelect={() => onOpen("recovery")}>
              <KeyRound />
              {t("recovery.action")}
            </MenuItem>
            <MenuItem destructive onSelect={() => onOpen("leave")}>
              <LogOut />
              {t("leave.action")}
            </MenuItem>
          </DropdownMenu>
        </Can>
      )}
    </>
  );
}

function StartCard({ onOpen }: { onOpen: (dialog: string) => void }) {
  const t = useT();
  const actions = (
    <Can action="network.manage">
      <Button variant="primary" onClick={() => onOpen("create")}>
        <Plus />
        {t("create.action")}
      </Button>
      <Button onClick={() => onOpen("join")}>
        <LogIn />
        {t("join.action")}
      </Button>
    </Can>
  );
  return (
    <Card>
      <EmptyState icon={Network} title={t("start.title")} description={t("start.description")} action={actions} />
    </Card>
  );
}

function Legend() {
  const t = useT();
  return (
    <div className="flex items-center gap-2 text-xs text-muted">
      <span className="w-5 border-t-2 border-success" />
      {t("map.connected")}
      <span className="ml-2 w-5 border-t-2 border-dashed border-muted" />
      {t("map.indirect")}
    </div>
  );
}
