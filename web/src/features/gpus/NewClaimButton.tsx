import { Plus } from "lucide-react";
import { Link } from "react-router";
import { Can } from "@/access";
import { Button } from "@/components";
import { useT } from "./locales";

/** Show a link to the form for a new claim. */
export function NewClaimButton({ variant }: { variant?: "primary" }) {
  const t = useT();
  return (
    <Can action="task.run">
      <Button asChild variant={variant}>
        <Link to="/gpus/claims/new">
          <Plus />
          {t("claims.new")}
        </Link>
      </Button>
    </Can>
  );
}
