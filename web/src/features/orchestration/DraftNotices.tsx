import { Undo2 } from "lucide-react";
import { toProblem } from "@/api/errors";
import { Alert, Button, ErrorState, Problem, toast } from "@/components";
import { Findings } from "@/components/plan";
import type { ApplyChanges, Draft } from "./changes";
import { useT } from "./locales";

/** Show what prevents the deployment of a draft. */
export function DraftProblems({ draft }: { draft: Draft }) {
  return draft.problems.map((problem) => <Problem key={problem.message} error={problem} />);
}

/** Show the warnings of a draft, and the components that can be restored. */
export function DraftNotices({ draft, apply }: { draft: Draft; apply: ApplyChanges }) {
  const t = useT();
  return (
    <>
      <Findings warnings={draft.warnings} />
      {draft.removed.length > 0 && (
        <Alert
          title={t("removed", { names: draft.removed.join(", ") })}
          className="items-center [&>svg]:mt-0"
          action={draft.removed.map((name) => (
            <Button key={name} size="sm" onClick={() => apply({ [`${name}.remove`]: "" }).catch(toast.error)}>
              <Undo2 />
              {t("restore", { name })}
            </Button>
          ))}
        />
      )}
    </>
  );
}

interface DraftErrorProps {
  error: unknown;
  onRetry: () => unknown;
  /** Remove the override with this key, without validating the rest. */
  onRemove: (key: string) => unknown;
}

/** Show why there is no draft. If an override no longer fits the repository, offer to remove it. */
export function DraftError({ error, onRetry, onRemove }: DraftErrorProps) {
  const t = useT();
  const { code, where } = toProblem(error);
  if (code !== "InvalidInput" || !/^[a-z0-9-]+\.[a-z]/.test(where))
    return <ErrorState error={error} onRetry={onRetry} />;
  const action = (
    <Button size="sm" onClick={() => onRemove(where)}>
      {t("removeOverride")}
    </Button>
  );
  return <Problem error={error} action={action} />;
}
