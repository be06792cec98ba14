import { useQuery } from "@tanstack/react-query";
import { ChevronsUpDown } from "lucide-react";
import { Link, useMatch, useNavigate } from "react-router";
import { Button, DropdownMenu, MenuChoices, MenuItem, MenuSeparator } from "@/components";
import { useT } from "./locales";
import { environmentsQuery } from "./queries";

/** Open the current tab in another of the application's environments or previews. */
export function EnvironmentSwitcher({ app }: { app: string }) {
  const t = useT();
  const navigate = useNavigate();
  const tab = useMatch("/apps/:app/:tab/*")?.params.tab;
  const environments = useQuery(environmentsQuery(app)).data?.environments ?? [];
  const name = environments.find((each) => each.app === app)?.name;
  const trigger = (
    <Button size="sm" aria-label={name && t("selected", { name })}>
      <span className="max-w-40 truncate">{name ?? t("title")}</span>
      <ChevronsUpDown className="text-muted" />
    </Button>
  );
  return (
    <DropdownMenu align="start" trigger={trigger}>
      <MenuChoices
        value={app}
        onValueChange={(other) => navigate(tab ? `/apps/${other}/${tab}` : `/apps/${other}`)}
        options={environments.map((each) => ({ value: each.app, label: each.name }))}
      />
      <MenuSeparator />
      <MenuItem asChild>
        <Link to={`/apps/${app}/environments`}>{t("viewAll")}</Link>
      </MenuItem>
    </DropdownMenu>
  );
}
