import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap, withQuery } from "@/api/client";
import { FILTERS, type Filter } from "./tasks";

/** Return the query for a page of tasks, newest first, with the counts of all tasks. */
export function pageQuery(filter: Filter, limit: number, before = "", search = "") {
  const query = { state: FILTERS[filter], limit, before: before || undefined, search: search || undefined };
  return queryOptions({
    queryKey: ["tasks", "page", query],
    queryFn: () => unwrap(api.GET("/api/v1/tasks", { params: { query } })),
  });
}

/** The waiting tasks in the order in which they are served, and the slots in use. */
export const queueQuery = queryOptions({
  queryKey: ["tasks", "queue"],
  queryFn: () => unwrap(api.GET("/api/v1/tasks/queue")),
});

/** Return the query for one task. */
export function taskQuery(id: string) {
  return queryOptions({
    queryKey: ["task", id],
    queryFn: () => unwrap(api.GET("/api/v1/tasks/{task_id}", selectTask(id))),
  });
}

/** Return the request options that select a task. */
export function selectTask(id: string) {
  return { params: { path: { task_id: id } } };
}

/** The descriptions of all providers. */
export const providersQuery = queryOptions({
  queryKey: ["providers", "descriptions"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/providers"))).providers.map(({ info }) => info),
});

export type Template = Schemas["TaskTemplate"];

/** Return the path of the form that starts from a template. */
export function getTemplatePath({ name, project }: Template): string {
  return withQuery("/tasks/new", { template: name, project: project === "default" ? null : project });
}

/** All templates, ordered by name. */
export const templatesQuery = queryOptions({
  queryKey: ["task-templates"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/task-templates"))).templates,
});

/** Return the request options that select a template, by default in the selected project. */
export function selectTemplate(name: string, project?: string) {
  return { params: { path: { template: name }, query: { project } } };
}

/** The latest tasks on which a new one can depend: those that have succeeded or still can. */
export const candidatesQuery = queryOptions({
  queryKey: ["tasks", "candidates"],
  async queryFn() {
    const state = [...FILTERS.waiting, ...FILTERS.active, ...FILTERS.succeeded];
    return (await unwrap(api.GET("/api/v1/tasks", { params: { query: { state } } }))).tasks;
  },
});
