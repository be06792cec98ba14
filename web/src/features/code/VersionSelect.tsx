import { useQuery } from "@tanstack/react-query";
import { GitCompareArrows } from "lucide-react";
import { Link } from "react-router";
import { api, unwrap, withQuery } from "@/api/client";
import { Button, Select } from "@/components";
import { cn } from "@/lib/cn";
import { formatCommit } from "@/lib/format";
import { useT } from "./locales";
import { type EditBranch, isCommit } from "./queries";

interface VersionSelectProps {
  app: string;
  branch: EditBranch;
  label: string;
  value: string;
  onChange: (version: string) => void;
  disabled?: boolean;
  className?: string;
}

/** Choose the edits, the deployed commit, the latest import or a revision. */
export function VersionSelect({ app, branch, label, value, onChange, disabled, className }: VersionSelectProps) {
  const t = useT();
  const options = new Map<string, string>();
  const add = (version: string, name: string, commit: string | null) =>
    commit && options.set(version, `${name} · ${formatCommit(commit)}`);
  add("edits", t("edits", { count: branch.commits.length }), branch.head);
  add("deployed", t(branch.deployed ? "deployed" : "latest"), branch.deployed ?? branch.latest);
  if (branch.deployed) add("latest", t("latest"), branch.latest);
  for (const { number, commit } of useRevisions(app)) add(`r${number}`, t("revision", { number }), commit);
  const current = /^\d{1,9}$/.test(value) ? `r${value}` : value;
  if (!options.has(current)) options.set(current, isCommit(current) ? formatCommit(current) : current);
  return (
    <Select
      aria-label={label}
      className={cn("w-60", className)}
      value={current}
      disabled={disabled}
      onChange={(event) => onChange(event.target.value)}
    >
      {[...options].map(([version, name]) => (
        <option key={version} value={version}>
          {name}
        </option>
      ))}
    </Select>
  );
}

/** Link to the most useful diff: of the edits, of a newer import, or of the last change of the code. */
export function CompareLink({ app, branch }: { app: string; branch: EditBranch }) {
  const t = useT();
  const { head, base, deployed, latest } = branch;
  const earlier = useRevisions(app).find(({ commit }) => commit !== deployed);
  let query = { from: earlier ? `r${earlier.number}` : "deployed", to: "deployed" };
  if (head) query = { from: head === deployed ? (base ?? "latest") : "deployed", to: "edits" };
  else if (deployed && deployed !== latest) query = { from: "deployed", to: "latest" };
  return (
    <Button asChild>
      <Link to={withQuery("", query)}>
        <GitCompareArrows />
        {t("compare")}
      </Link>
    </Button>
  );
}

function useRevisions(app: string) {
  const { data } = useQuery({
    queryKey: ["app", app, "code-revisions"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/revisions", { params: { path: { app } } })),
  });
  return data?.revisions ?? [];
}
