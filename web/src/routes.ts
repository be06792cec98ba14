import type { ComponentType } from "react";
import type { RouteObject } from "react-router";
import { loadModule } from "@/lib/retry";

/** The pages below `/ui/`. Each is the default export of a module that loads on demand. */
export const pages: RouteObject[] = [
  { index: true, lazy: page(() => import("./features/overview/OverviewPage")) },
  { path: "import", lazy: page(() => import("./features/import/ImportPage")) },
  { path: "apps", lazy: page(() => import("./features/apps/AppsPage")) },
  { path: "tasks", lazy: page(() => import("./features/tasks/TasksPage")) },
  { path: "tasks/queue", lazy: page(() => import("./features/tasks/QueuePage")) },
  { path: "tasks/templates", lazy: page(() => import("./features/tasks/TemplatesPage")) },
  { path: "tasks/new", lazy: page(() => import("./features/tasks/NewTaskPage")) },
  { path: "tasks/:id", lazy: page(() => import("./features/tasks/TaskPage")) },
  { path: "gpus", lazy: page(() => import("./features/gpus/DevicesPage")) },
  { path: "gpus/claims", lazy: page(() => import("./features/gpus/ClaimsPage")) },
  { path: "gpus/claims/new", lazy: page(() => import("./features/gpus/NewClaimPage")) },
  { path: "gpus/claims/:id", lazy: page(() => import("./features/gpus/ClaimPage")) },
  { path: "scheduling", lazy: page(() => import("./features/scheduling/DecisionsPage")) },
  { path: "scheduling/why/:id", lazy: page(() => import("./features/scheduling/ExplanationPage")) },
  { path: "scheduling/policy", lazy: page(() => import("./features/scheduling/PolicyPage")) },
  { path: "scheduling/simulation", lazy: page(() => import("./features/scheduling/SimulationPage")) },
  { path: "scheduling/allocations", lazy: page(() => import("./features/allocations/AllocationsPage")) },
  { path: "scheduling/pools", lazy: page(() => import("./features/pools/PoolsPage")) },
  { path: "scheduling/groups", lazy: page(() => import("./features/groups/GroupsPage")) },
  { path: "providers", lazy: page(() => import("./features/providers/ProvidersPage")) },
  { path: "network", lazy: page(() => import("./features/network/NetworkPage")) },
  { path: "status", lazy: page(() => import("./features/status/StatusPage")) },
  { path: "host", lazy: page(() => import("./features/host/HostPage")) },
  { path: "node-log", lazy: page(() => import("./features/host/NodeLogPage")) },
  { path: "projects", lazy: page(() => import("./features/projects/ProjectsPage")) },
  { path: "projects/quotas", lazy: page(() => import("./features/projects/QuotasPage")) },
  { path: "costs", lazy: page(() => import("./features/costs/ReportPage")) },
  { path: "costs/advice", lazy: page(() => import("./features/costs/AdvicePage")) },
  { path: "costs/records", lazy: page(() => import("./features/costs/RecordsPage")) },
  { path: "access", lazy: page(() => import("./features/access/AccessIndex")) },
  { path: "access/users", lazy: page(() => import("./features/access/UsersPage")) },
  { path: "access/bindings", lazy: page(() => import("./features/access/BindingsPage")) },
  { path: "access/roles", lazy: page(() => import("./features/access/RolesPage")) },
  { path: "access/tokens", lazy: page(() => import("./features/access/TokensPage")) },
  { path: "audit", lazy: page(() => import("./features/audit/AuditPage")) },
  {
    path: "apps/:app",
    lazy: page(() => import("./features/app/AppLayout")),
    children: [
      { index: true, lazy: page(() => import("./features/app/OverviewTab")) },
      { path: "logs", lazy: page(() => import("./features/logs/LogsTab")) },
      { path: "metrics", lazy: page(() => import("./features/metrics/MetricsTab")) },
      { path: "variables", lazy: page(() => import("./features/app/VariablesTab")) },
      { path: "domains", lazy: page(() => import("./features/app/DomainsTab")) },
      { path: "firewall", lazy: page(() => import("./features/firewall/FirewallTab")) },
      { path: "volumes", lazy: page(() => import("./features/app/VolumesTab")) },
      { path: "revisions", lazy: page(() => import("./features/app/RevisionsTab")) },
      { path: "deployments", lazy: page(() => import("./features/deployments/DeploymentsTab")) },
      { path: "deployments/:id", lazy: page(() => import("./features/deployments/DeploymentPage")) },
      { path: "events", lazy: page(() => import("./features/app/EventsTab")) },
      { path: "terminal", lazy: page(() => import("./features/terminal/TerminalTab")) },
      { path: "orchestration", lazy: page(() => import("./features/orchestration/OrchestrationTab")) },
      { path: "code", lazy: page(() => import("./features/code/CodeTab")) },
    ],
  },
];

function page(load: () => Promise<{ default: ComponentType }>) {
  return async () => ({ Component: (await loadModule(load)).default });
}
