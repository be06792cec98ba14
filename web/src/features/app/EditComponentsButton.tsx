import { Pencil } from "lucide-react";
import { Link } from "react-router";
import { Can } from "@/access";
import { withQuery } from "@/api/client";
import { Button } from "@/components";
import { isResource } from "./lifecycle";
import { useT } from "./locales";
import type { App } from "./queries";

/** Link to the editor of an application's graph, if the user may change it. */
export function EditComponentsButton({ app, component }: { app: App; component?: string }) {
  const t = useT();
  if (isResource(app)) return null;
  return (
    <Can action="app.configure">
      <Button asChild size="sm">
        <Link to={withQuery(`/apps/${app.name}/orchestration`, { component })}>
          <Pencil />
          {t("tab.orchestration")}
        </Link>
      </Button>
    </Can>
  );
}
