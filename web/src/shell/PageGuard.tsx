import { Outlet, useLocation, useMatch } from "react-router";
import { useCan } from "@/access";
import { findPageAction } from "@/access/pages";
import { caller, permits } from "@/api/caller";
import { useStore } from "@/lib/store";
import { ForbiddenPage, NoRolePage } from "./ErrorPages";

/** Show the current page if the user may open it. A page that is not shown sends no requests. */
export function PageGuard() {
  const who = useStore(caller);
  const can = useCan();
  const action = findPageAction(useLocation().pathname);
  // The application's layout checks its tabs, once it knows the application's project.
  const isApplication = useMatch("/apps/:app/*") !== null;
  if (who?.actions.every((held) => held.startsWith("account.")) && Object.keys(who.projects).length === 0)
    return <NoRolePage name={who.name} />;
  if (!action || (isApplication ? permits(who, "app.read", null) : can(action))) return <Outlet />;
  return <ForbiddenPage action={action} />;
}
