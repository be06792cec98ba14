import type { Schemas } from "@/api/client";
import { Problem } from "@/components";

/** Show the problems of a running application, each with its evidence and its remedy. */
export function ProblemList({ problems }: { problems: readonly Schemas["Problem"][] }) {
  return problems.map(({ code, component, message, evidence, remedy }) => (
    <Problem
      key={`${component} ${code} ${message}`}
      tone="warning"
      error={{ code, component, message, hint: remedy, log: evidence }}
    />
  ));
}
