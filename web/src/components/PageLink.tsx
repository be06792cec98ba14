import type { ReactNode } from "react";
import { Link } from "react-router";
import { useCanOpen } from "@/access";
import { Button } from "./Button";

/** Show a button that leads to a page, if the user may open it. */
export function PageLink({ to, children }: { to: string; children: ReactNode }) {
  if (!useCanOpen()(to)) return null;
  return (
    <Button asChild>
      <Link to={to}>{children}</Link>
    </Button>
  );
}
