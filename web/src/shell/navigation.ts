import {
  Activity,
  Boxes,
  Cpu,
  FolderGit2,
  LayoutDashboard,
  ListChecks,
  Network,
  ScrollText,
  Server,
} from "lucide-react";

/** The top-level pages, in the order of the sidebar. */
export const NAVIGATION = [
  { name: "overview", to: "/", icon: LayoutDashboard },
  { name: "apps", to: "/apps", icon: Boxes },
  { name: "import", to: "/import", icon: FolderGit2 },
  { name: "tasks", to: "/tasks", icon: ListChecks },
  { name: "resources", to: "/resources", icon: Server },
  { name: "network", to: "/network", icon: Network },
  { name: "status", to: "/status", icon: Activity },
  { name: "host", to: "/host", icon: Cpu },
  { name: "nodeLog", to: "/node-log", icon: ScrollText },
] as const;
