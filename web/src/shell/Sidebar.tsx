import { useQuery } from "@tanstack/react-query";
import { LogOut, Search } from "lucide-react";
import { Fragment } from "react";
import { Link } from "react-router";
import { useConnection } from "@/api/live";
import { nodeQuery } from "@/api/queries";
import { IconButton } from "@/components/Button";
import { StatusDot } from "@/components/StatusBadge";
import { AccountMenu } from "./AccountMenu";
import { Logo } from "./Logo";
import { useT } from "./locales";
import { NewMenu } from "./NewMenu";
import { useSections } from "./navigation";
import { Preferences } from "./Preferences";
import { ProjectSwitcher } from "./ProjectSwitcher";
import { SectionPages } from "./SectionPages";
import { signOut } from "./session";

const CONNECTION_TONES = { connecting: "neutral", connected: "success", disconnected: "danger" } as const;

/** Show the navigation, the node's connection state and the user's preferences. */
export function Sidebar({ onSearch, onNavigate }: { onSearch: () => void; onNavigate?: () => void }) {
  const t = useT();
  const node = useQuery(nodeQuery).data;
  const sections = useSections();
  const state = useConnection();
  return (
    <div className="flex h-full flex-col gap-3 overflow-y-auto p-3">
      <div className="mt-1 flex items-center justify-between">
        <Link to="/" onClick={onNavigate} className="flex h-8 items-center rounded-md px-1.5">
          <Logo />
        </Link>
        <NewMenu className="h-7 pr-2.5 pl-2 max-lg:hidden" />
      </div>
      <ProjectSwitcher />
      <button
        type="button"
        onClick={onSearch}
        aria-keyshortcuts="Control+K Meta+K"
        className="flex h-8 shrink-0 items-center gap-2.5 rounded-md border bg-canvas px-2 text-muted hover:text-fg"
      >
        <Search className="size-4" />
        {t("palette.open")}
        <kbd className="ml-auto font-sans text-xs max-lg:hidden">
          {/Mac|iP/.test(navigator.platform) ? "⌘K" : "Ctrl K"}
        </kbd>
      </button>
      <nav aria-label={t("nav.label")} className="flex flex-1 flex-col gap-0.5">
        {sections.map(({ name, to, icon: Icon, isCurrent, pages }) => (
          <Fragment key={name}>
            <Link
              to={to}
              aria-current={isCurrent ? pages.length > 1 || "page" : undefined}
              onClick={onNavigate}
              className="flex h-10 shrink-0 items-center gap-2.5 rounded-md px-2 font-medium text-muted hover:bg-subtle hover:text-fg aria-[current]:bg-accent-soft aria-[current]:text-accent lg:h-8"
            >
              <Icon className="size-4" />
              {t(`nav.${name}`)}
            </Link>
            {isCurrent && <SectionPages className="mb-1 ml-4 flex-col border-l pl-2 max-lg:hidden" />}
          </Fragment>
        ))}
      </nav>
      <div className="px-2 text-xs">
        <p className="truncate text-[13px] font-medium" title={node?.node}>
          {node?.node}
        </p>
        <p className="mt-0.5 flex items-center gap-1.5 text-muted">
          <StatusDot tone={CONNECTION_TONES[state]} />
          <span data-connection={state} className="shrink-0">
            {t(`connection.${state}`)}
          </span>
          {node && <span className="ml-auto truncate">v{node.version}</span>}
        </p>
      </div>
      <div className="-mx-3 -mb-1 flex border-t px-3 pt-2">
        <Preferences />
        <AccountMenu />
        <IconButton label={t("signOut")} className="ml-auto" onClick={signOut}>
          <LogOut />
        </IconButton>
      </div>
    </div>
  );
}
