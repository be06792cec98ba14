import { useQuery } from "@tanstack/react-query";
import {
  Box,
  CornerDownRight,
  Languages,
  ListChecks,
  LogOut,
  Play,
  Plus,
  Rocket,
  RotateCw,
  Square,
  SunMoon,
} from "lucide-react";
import { useMatch, useNavigate } from "react-router";
import { useCan, useCanOpen } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import { type Action, getRunAction, isActive, isChanging, PERMISSIONS } from "@/features/app/lifecycle";
import { useT as useAppT } from "@/features/app/locales";
import { APP_DESTINATIONS } from "@/features/app/tabs";
import { getTaskName } from "@/features/tasks/tasks";
import { languageChoice } from "@/i18n";
import { themeChoice } from "@/lib/theme";
import { useT } from "../locales";
import { useSections } from "../navigation";
import { LANGUAGES } from "../Preferences";
import { signOut } from "../session";
import { type Command, searchCommands } from "./search";

type App = Schemas["AppView"];

/** An action on an application that awaits the user's confirmation. */
export interface PendingAction {
  action: Action;
  app: string;
}

const MAX_PER_GROUP = 24;
const ACTION_ICONS = { deploy: Rocket, start: Play, restart: RotateCw, stop: Square };
const SUBPAGES = [
  { name: "queue", to: "/tasks/queue" },
  { name: "jobs", to: "/tasks/schedules" },
  { name: "nodeLog", to: "/host/log" },
  { name: "policy", to: "/scheduling/policy" },
  { name: "simulation", to: "/scheduling/simulation" },
  { name: "allocations", to: "/scheduling/allocations" },
  { name: "pools", to: "/scheduling/pools" },
  { name: "groups", to: "/scheduling/groups" },
  { name: "targets", to: "/backups/targets" },
  { name: "quotas", to: "/projects/quotas" },
  { name: "users", to: "/access/users" },
  { name: "bindings", to: "/access/bindings" },
  { name: "tokens", to: "/access/tokens" },
] as const;
const SHORTCUTS = [
  { name: "import", to: "/import", action: "app.create" },
  { name: "newResource", to: "/resources?dialog=create", action: "resource.create" },
  { name: "newService", to: "/services?dialog=register", action: "service.register" },
  { name: "newBackup", to: "/backups?dialog=create", action: "backup.create" },
  { name: "newMove", to: "/moves?start=", action: "app.move" },
  { name: "newTask", to: "/tasks/new", action: "task.run" },
  { name: "newClaim", to: "/gpus/claims/new", action: "task.run" },
  { name: "addProvider", to: "/providers?dialog=add", action: "provider.manage" },
  { name: "addPeer", to: "/network?dialog=add", action: "peer.manage" },
  { name: "createToken", to: "/network?dialog=token", action: "network.invite" },
  { name: "newAllocation", to: "/scheduling/allocations?dialog=create", action: "task.run" },
  { name: "newPool", to: "/scheduling/pools?dialog=create", action: "provider.manage" },
  { name: "newGroup", to: "/scheduling/groups?dialog=create", action: "group.manage" },
  { name: "newProject", to: "/projects?dialog=create", action: "project.manage" },
  { name: "newUser", to: "/access/users?dialog=create", action: "user.manage" },
] as const;

/** Return the groups of commands that match `search`. Without a search, only the open application's are offered. */
export function useCommandGroups(search: string, apps: readonly App[], confirm: (pending: PendingAction) => void) {
  const can = useCan();
  const canOpen = useCanOpen();
  const t = useT();
  const sections = useSections();
  const appT = useAppT();
  const navigate = useNavigate();
  const current = useMatch("/apps/:app/*")?.params.app;
  const { data: membership } = useQuery({
    queryKey: ["peers", "membership"],
    queryFn: () => unwrap(api.GET("/api/v1/network")),
    enabled: can("network.invite"),
  });
  // Not a live key: entries must not move while the user selects one.
  const { data: tasks = [] } = useQuery({
    queryKey: ["palette", "tasks"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/tasks"))).tasks,
    enabled: can("task.read"),
  });
  // Only an admin node of a network issues join tokens.
  const shortcuts = SHORTCUTS.filter(
    ({ name, action }) => can(action) && (name !== "createToken" || membership?.role === "admin"),
  );
  const subjects = [
    ...apps.filter(({ name }) => name === current),
    ...apps.filter(({ name }) => search.trim() && name !== current),
  ];
  const link = (to: string) => ({ id: to, run: () => navigate(to) });

  const groups: Record<"apps" | "pages" | "tasks" | "actions" | "preferences", Command[]> = {
    apps: apps.map(({ name, title }) => ({
      ...link(`/apps/${name}`),
      label: name,
      detail: title === name ? "" : title,
      icon: Box,
    })),
    pages: [
      ...sections.flatMap(({ name: section, icon, pages }) =>
        pages.map(({ name, to }) => ({
          ...link(to),
          label: t(`nav.${name}`),
          detail: name === section ? "" : t(`nav.${section}`),
          keywords: name,
          icon,
        })),
      ),
      ...(search.trim() ? SUBPAGES : [])
        .filter(({ to }) => canOpen(to))
        .map(({ name, to }) => ({
          ...link(to),
          label: t(`palette.${name}`),
          keywords: name,
          icon: CornerDownRight,
        })),
      ...(search.trim() ? APP_DESTINATIONS : []).flatMap(([tab, path]) => {
        const shared = { label: appT(`tab.${tab}`), keywords: tab, icon: CornerDownRight };
        return subjects
          .filter(({ name, project }) => canOpen(`/apps/${name}/${path}`, project))
          .map(({ name }) => ({ ...link(`/apps/${name}/${path}`), id: `${tab} ${name}`, ...shared, detail: name }));
      }),
    ],
    tasks: (search.trim() ? tasks : []).map((task) => ({
      ...link(`/tasks/${task.id}`),
      label: getTaskName(task),
      detail: task.spec.name ? task.id : (task.spec.source?.url ?? task.spec.image),
      icon: ListChecks,
    })),
    actions: [
      ...subjects.flatMap((app) =>
        listActions(app)
          .filter((action) => can(PERMISSIONS[action], app.project))
          .map((action) => ({
            id: `${action} ${app.name}`,
            label: appT(`action.${action}.label`),
            detail: app.name,
            keywords: action,
            icon: ACTION_ICONS[action],
            run: () => confirm({ action, app: app.name }),
          })),
      ),
      ...shortcuts.map(({ name, to }) => ({
        ...link(to),
        id: name,
        label: t(`palette.${name}`),
        keywords: name,
        icon: Plus,
      })),
    ],
    preferences: [
      ...(["light", "dark", "system"] as const).map((theme) => ({
        id: theme,
        label: t(`theme.${theme}`),
        detail: t("theme.label"),
        keywords: `theme ${theme}`,
        icon: SunMoon,
        run: () => themeChoice.set(theme === "system" ? null : theme),
      })),
      ...LANGUAGES.map(({ value, label }) => ({
        id: value,
        label,
        detail: t("language.label"),
        keywords: value === "zh" ? "language chinese" : "language 英文",
        icon: Languages,
        run: () => languageChoice.set(value),
      })),
      { id: "signOut", label: t("signOut"), keywords: "sign out log out", icon: LogOut, run: signOut },
    ],
  };
  const order = search.trim() ? (["apps", "pages"] as const) : (["pages", "apps"] as const);
  return ([...order, "actions", "tasks", "preferences"] as const)
    .map((name) => ({ name, commands: searchCommands(groups[name], search).slice(0, MAX_PER_GROUP) }))
    .filter(({ commands }) => commands.length > 0);
}

function listActions(app: App): (keyof typeof ACTION_ICONS)[] {
  if (isChanging(app)) return [];
  if (isActive(app)) return ["deploy", "restart", "stop"];
  return getRunAction(app) === "start" ? ["start", "deploy"] : ["deploy"];
}
