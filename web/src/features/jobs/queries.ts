import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";

export type Job = Schemas["JobView"];

/** Return the query for scheduled jobs. They change with applications and with tasks, which both invalidate `jobs`. */
export function jobsQuery(app?: string) {
  return queryOptions({
    queryKey: ["jobs", "list", app],
    queryFn: async () => (await unwrap(api.GET("/api/v1/jobs", { params: { query: { app } } }))).jobs,
  });
}

/** Return the query for the runs of a job, or of all jobs and one-off commands of an application, newest first. */
export function runsQuery(app: string, name?: string) {
  const params = { path: { app }, query: { job: name } };
  return queryOptions({
    queryKey: ["jobs", "runs", app, name],
    queryFn: async () => (await unwrap(api.GET("/api/v1/apps/{app}/job-runs", { params }))).tasks,
  });
}

/** Return the name of a job that is unique on the node. */
export function formatJobName({ app, name }: Job): string {
  return `${app}/${name}`;
}
