import { Boxes, Database, Gpu, ListChecks, Plus, Server, UserRound } from "lucide-react";
import { Link } from "react-router";
import { useCan } from "@/access";
import { Button } from "@/components/Button";
import { DropdownMenu, MenuItem } from "@/components/DropdownMenu";
import { useT } from "./locales";

const ITEMS = [
  { name: "app", icon: Boxes, to: "/import", action: "app.create" },
  { name: "resource", icon: Database, to: "/resources?dialog=create", action: "resource.create" },
  { name: "task", icon: ListChecks, to: "/tasks/new", action: "task.run" },
  { name: "claim", icon: Gpu, to: "/gpus/claims/new", action: "task.run" },
  { name: "provider", icon: Server, to: "/providers?dialog=add", action: "provider.manage" },
  { name: "user", icon: UserRound, to: "/access/users?dialog=create", action: "user.manage" },
] as const;

/** Offer the forms for what the user may create. The command palette also has the less common ones. */
export function NewMenu({ className }: { className?: string }) {
  const t = useT();
  const can = useCan();
  const items = ITEMS.filter(({ action }) => can(action));
  if (items.length === 0) return null;
  const trigger = (
    <Button variant="primary" className={className}>
      <Plus />
      {t("new.label")}
    </Button>
  );
  return (
    <DropdownMenu align="start" trigger={trigger}>
      {items.map(({ name, icon: Icon, to }) => (
        <MenuItem key={name} asChild>
          <Link to={to}>
            <Icon />
            {t(`new.${name}`)}
          </Link>
        </MenuItem>
      ))}
    </DropdownMenu>
  );
}
