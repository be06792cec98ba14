import { Send, Square } from "lucide-react";
import { useEffect, useRef, useState } from "react";
import { Button, Card, CardHeader, Field, Problem, ProjectField, Textarea } from "@/components";
import { refreshResources } from "@/features/resources/queries";
import { NO_ANSWER, streamAnswer } from "./chat";
import { useT } from "./locales";

/** Ask for a prompt, and show the model's answer as plain text. Leaving the page cancels it, and discards both. */
export function TryCard({ model }: { model: string }) {
  const t = useT();
  const [prompt, setPrompt] = useState("");
  const { answer, phase, error, ask, stop } = useAnswer(model);
  const { text, reasoning, isTruncated, usage } = answer;
  const isAnswering = phase === "answering";
  const canSend = !isAnswering && !!prompt.trim();
  const send = () => canSend && void ask(prompt);
  const notes = [
    phase && t(`try.${phase === "done" && isTruncated ? "truncated" : phase}`),
    usage && t("try.tokens", { prompt: usage.prompt_tokens, completion: usage.completion_tokens ?? 0 }),
  ];
  return (
    <Card role="region" aria-label={t("try.title")}>
      <CardHeader title={t("try.title")} description={t("try.description")} />
      <div className="flex flex-col gap-4 p-4">
        <ProjectField action="model.call" />
        <Field label={t("try.prompt")} hint={t("try.promptHint")}>
          <Textarea
            rows={3}
            autoComplete="off"
            value={prompt}
            onChange={(event) => setPrompt(event.target.value)}
            onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && send()}
          />
        </Field>
        <div className="flex flex-wrap items-center gap-3">
          <Button
            variant={isAnswering ? "secondary" : "primary"}
            disabled={!isAnswering && !canSend}
            onClick={isAnswering ? stop : send}
          >
            {isAnswering ? <Square /> : <Send />}
            {t(isAnswering ? "try.stop" : "try.send")}
          </Button>
          <p role="status" className="text-xs text-muted">
            {notes.filter(Boolean).join(" ")}
          </p>
        </div>
        {reasoning && (
          <details>
            <summary className="text-muted">{t("try.reasoning")}</summary>
            <p className="mt-2 whitespace-pre-wrap text-muted wrap-anywhere">{reasoning}</p>
          </details>
        )}
        {text && (
          <section
            aria-label={t("try.answer")}
            className="whitespace-pre-wrap rounded-md border bg-subtle p-3 wrap-anywhere"
          >
            {text}
          </section>
        )}
        {!!error && <Problem error={error} />}
      </div>
    </Card>
  );
}

function useAnswer(model: string) {
  const [answer, setAnswer] = useState(NO_ANSWER);
  const [state, setState] = useState<{ phase?: "answering" | "stopped" | "done"; error?: unknown }>({});
  const request = useRef<AbortController>(null);
  useEffect(() => () => request.current?.abort(), []);
  async function ask(prompt: string) {
    request.current = new AbortController();
    const { signal } = request.current;
    setAnswer(NO_ANSWER);
    setState({ phase: "answering" });
    try {
      for await (const longer of streamAnswer(model, prompt, signal)) setAnswer(longer);
      setState({ phase: signal.aborted ? "stopped" : "done" });
    } catch (error) {
      setState({ error });
    }
    refreshResources();
  }
  return { answer, ...state, ask, stop: () => request.current?.abort() };
}
