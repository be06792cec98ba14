import { Bell, Boxes, Database, LayoutDashboard, ListChecks, type LucideIcon, Server, Settings } from "lucide-react";
import { matchPath, useLocation } from "react-router";
import { useCanOpen } from "@/access";
import type { en } from "./locales/en";

interface Entry {
  name: keyof typeof en.nav;
  to: string;
}

interface Section {
  name: keyof typeof en.nav;
  icon: LucideIcon;
  pages: readonly Entry[];
}

/** The sections of the sidebar. A page also stands for the paths below it. */
const SECTIONS: readonly Section[] = [
  {
    name: "overview",
    icon: LayoutDashboard,
    pages: [
      { name: "dashboard", to: "/" },
      { name: "status", to: "/status" },
    ],
  },
  {
    name: "apps",
    icon: Boxes,
    pages: [
      { name: "allApps", to: "/apps" },
      { name: "services", to: "/services" },
      { name: "moves", to: "/moves" },
    ],
  },
  {
    name: "data",
    icon: Database,
    pages: [
      { name: "resources", to: "/resources" },
      { name: "models", to: "/models" },
      { name: "volumes", to: "/volumes" },
      { name: "backups", to: "/backups" },
    ],
  },
  {
    name: "tasks",
    icon: ListChecks,
    pages: [
      { name: "tasksAndJobs", to: "/tasks" },
      { name: "claims", to: "/gpus/claims" },
    ],
  },
  {
    name: "infrastructure",
    icon: Server,
    pages: [
      { name: "providers", to: "/providers" },
      { name: "gpus", to: "/gpus" },
      { name: "scheduling", to: "/scheduling" },
      { name: "network", to: "/network" },
      { name: "host", to: "/host" },
    ],
  },
  { name: "alerts", icon: Bell, pages: [{ name: "alerts", to: "/alerts" }] },
  {
    name: "settings",
    icon: Settings,
    pages: [
      { name: "access", to: "/access" },
      { name: "projects", to: "/projects" },
      { name: "registries", to: "/registries" },
      { name: "costs", to: "/costs" },
      { name: "audit", to: "/audit" },
    ],
  },
];

/** Return the entry of the sidebar that a path belongs to: the one with the longest matching path. */
export function findEntry(pathname: string): Entry | undefined {
  return SECTIONS.flatMap(({ pages }) => pages)
    .filter(({ to }) => matchPath({ path: to, end: to === "/" }, pathname))
    .sort((a, b) => b.to.length - a.to.length)[0];
}

/** Return the sections with the pages that the user may open. A section leads to the first of them. */
export function useSections() {
  const canOpen = useCanOpen();
  const current = findEntry(useLocation().pathname);
  return SECTIONS.flatMap((section) => {
    const pages = section.pages
      .filter(({ to }) => canOpen(to))
      .map((page) => ({ ...page, isCurrent: page === current }));
    return pages[0] ? [{ ...section, pages, to: pages[0].to, isCurrent: pages.some((page) => page.isCurrent) }] : [];
  });
}
