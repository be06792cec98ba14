import {
  Activity,
  Boxes,
  Cpu,
  FolderGit2,
  Gpu,
  LayoutDashboard,
  ListChecks,
  Network,
  ScrollText,
  Server,
  Split,
} from "lucide-react";

/** The top-level pages, in the order of the sidebar. */
export const NAVIGATION = [
  { name: "overview", to: "/", icon: LayoutDashboard },
  { name: "apps", to: "/apps", icon: Boxes },
  { name: "import", to: "/import", icon: FolderGit2 },
  { name: "tasks", to: "/tasks", icon: ListChecks },
  { name: "gpus", to: "/gpus", icon: Gpu },
  { name: "scheduling", to: "/scheduling", icon: Split },
  { name: "resources", to: "/resources", icon: Server },
  { name: "network", to: "/network", icon: Network },
  { name: "status", to: "/status", icon: Activity },
  { name: "host", to: "/host", icon: Cpu },
  { name: "nodeLog", to: "/node-log", icon: ScrollText },
] as const;
