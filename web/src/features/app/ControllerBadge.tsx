import { Badge } from "@/components";
import { useT } from "./locales";
import type { App } from "./queries";

/** Name the node that controls an application, unless it is this one. */
export function ControllerBadge({ app }: { app: Pick<App, "controller"> }) {
  const t = useT();
  return app.controller ? <Badge>{t("controller", { node: app.controller })}</Badge> : null;
}
