import { queryOptions } from "@tanstack/react-query";
import { api, IN_ALL_PROJECTS, type Schemas, unwrap } from "@/api/client";

export type Backup = Schemas["Backup"];
export type Restore = Schemas["Restore"];
export type Schedule = Schemas["BackupScheduleView"];
export type Target = Schemas["BackupTarget"];

/** Return the query for all backups, or those of one application or resource, newest first. */
export function backupsQuery(app?: string) {
  return queryOptions({
    queryKey: ["backups", "list", app],
    queryFn: async () => (await unwrap(api.GET("/api/v1/backups", { params: { query: { app } } }))).backups,
  });
}

/** Return the query for the restores and verifications of a backup, newest first. */
export function restoresQuery(backup: string) {
  return queryOptions({
    queryKey: ["backups", "restores", backup],
    queryFn: async () => (await unwrap(api.GET("/api/v1/restores", { params: { query: { backup } } }))).restores,
  });
}

/** All backup schedules. */
export const schedulesQuery = queryOptions({
  queryKey: ["backups", "schedules"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/backup-schedules"))).schedules,
});

/** All backup targets, including the `local` one of each project. */
export const targetsQuery = queryOptions({
  queryKey: ["backup-targets"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/backup-targets"))).targets,
});

/** Return the request options that select a backup. */
export function selectBackup({ id }: Backup) {
  return { params: { path: { backup_id: id } } };
}

/** Return the request options that select a target, whose name is unique only within its project. */
export function selectTarget({ project, name }: Target) {
  return { params: { path: { target: name }, query: { project } }, headers: IN_ALL_PROJECTS };
}

/** Return whether a backup has ended with parts to restore. A corrupt one may have been repaired since. */
export function isComplete({ status }: Backup): boolean {
  return status === "succeeded" || status === "partial" || status === "corrupt";
}
