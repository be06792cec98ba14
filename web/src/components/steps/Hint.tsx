import { useQuery } from "@tanstack/react-query";
import { Link, useMatch } from "react-router";
import { useCan, useCanOpen } from "@/access";
import type { ProblemDetails } from "@/api/errors";
import { appQuery } from "@/features/app/queries";
import { getDeploymentPath } from "@/features/deployments/follow";
import { Button } from "../Button";
import { InlineCode } from "../InlineCode";
import { type ActionStep, findStep, type PageStep, requestedStep } from "./commands";
import { useT } from "./locales";

// A button also replaces the parentheses around its command, or the verb before it.
const COMMAND = /(\(`iarnet [^`]+`\)|(?:\b[Rr]un )?`iarnet [^`]+`)/;
const BUTTON_CLASSES = "m-0.5 h-auto min-h-6 max-w-full whitespace-normal text-left";

/** Show an error's next step. A command becomes a button if the console can do the same and the user may. */
export function Hint({ problem }: { problem: ProblemDetails }) {
  const context = { app: useMatch("/apps/:app/*")?.params.app, component: problem.component };
  return problem.hint.split(COMMAND).map((text, index) => {
    const step = index % 2 ? findStep(text.split("`")[1] ?? "", context) : undefined;
    if (!step) return <InlineCode key={index} text={text} />;
    return "path" in step ? (
      <PageLink key={index} text={text} step={step} />
    ) : (
      <ActionButton key={index} text={text} step={step} />
    );
  });
}

/** Return an application if a page has loaded it. A hint can name one that is missing, or that the user may not read. */
export function useLoadedApp(name: string) {
  return useQuery({ ...appQuery(name), enabled: false }).data;
}

function PageLink({ text, step }: { text: string; step: PageStep }) {
  const t = useT();
  const canOpen = useCanOpen();
  const app = useLoadedApp(step.app);
  if (!canOpen(step.path, app?.project)) return <InlineCode text={text} />;
  const running = step.label === "status" && app?.deployment?.status === "running" && app.deployment;
  const operands = step.rest.replaceAll("--set ", "").replace(/(^| )-.*/, "");
  return (
    <>
      {adaptVerb(text)}
      <Button asChild size="sm" className={BUTTON_CLASSES}>
        <Link data-closes-dialog to={running ? getDeploymentPath(running.id) : step.path}>
          {t(running ? "change" : step.label)}
        </Link>
      </Button>
      {operands && <InlineCode text={` \`${operands}\``} />}
    </>
  );
}

function ActionButton({ text, step }: { text: string; step: ActionStep }) {
  const t = useT();
  const can = useCan();
  const app = useLoadedApp(step.app);
  const isApplicable = step.action !== "retry" || !!app?.deployment?.failure;
  if (!isApplicable || !can(step.permission, app?.project)) return <InlineCode text={text} />;
  return (
    <>
      {adaptVerb(text)}
      <Button size="sm" className={BUTTON_CLASSES} onClick={() => requestedStep.set(step)}>
        {t(step.rest ? "retryWith" : step.action, { app: step.app, settings: step.rest.replaceAll("--set ", "") })}
      </Button>
    </>
  );
}

/** Return the verb for a button in place of the one for a command. Hints are in English in every language. */
function adaptVerb(text: string): string {
  return text.startsWith("Run") ? "Select " : text.startsWith("run") ? "select " : "";
}
