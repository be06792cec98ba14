import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { toProblem } from "@/api/errors";
import { readLinkedToken, tokenRejected } from "@/api/token";
import { Button } from "@/components/Button";
import { Card } from "@/components/Card";
import { Field, Input } from "@/components/Form";
import { Alert, InlineCode, Problem } from "@/components/Problem";
import { useDocumentTitle } from "@/lib/hooks";
import { useStore } from "@/lib/store";
import { Logo } from "./Logo";
import { useT } from "./locales";
import { Preferences } from "./Preferences";
import { signIn } from "./session";

/** Ask for the token. The address stays as it is, so a deep link opens after signing in. */
export function SignInPage() {
  const t = useT();
  const [text, setText] = useState("");
  const wasRejected = useStore(tokenRejected);
  const attempt = useMutation({ mutationFn: () => signIn(readLinkedToken(text.trim()) ?? text.trim()) });
  const isInvalid = attempt.isError && toProblem(attempt.error).status === 401;
  useDocumentTitle(t("signIn.title"));
  return (
    <main className="mx-auto flex min-h-dvh w-full max-w-md flex-col justify-center gap-4 p-4 pb-24">
      <div className="flex items-center pl-1">
        <Logo />
        <span className="flex-1" />
        <Preferences />
      </div>
      <Card className="p-6 shadow-xs">
        <form
          className="flex flex-col gap-4"
          onSubmit={(event) => {
            event.preventDefault();
            attempt.mutate();
          }}
        >
          <div>
            <h1 className="text-xl font-semibold tracking-tight">{t("signIn.title")}</h1>
            <p className="mt-1 text-muted">{t("signIn.description", { host: location.host })}</p>
          </div>
          {wasRejected && attempt.isIdle && <Alert tone="warning">{t("signIn.rejected")}</Alert>}
          <Field label={t("signIn.token")} error={isInvalid && t("signIn.invalid")}>
            <Input type="password" autoFocus required value={text} onChange={(event) => setText(event.target.value)} />
          </Field>
          {attempt.isError && !isInvalid && <Problem error={attempt.error} />}
          <Button type="submit" variant="primary" loading={attempt.isPending}>
            {t("signIn.title")}
          </Button>
        </form>
      </Card>
      <p className="px-1 text-[13px] leading-relaxed text-muted">
        <InlineCode text={t("signIn.help")} />
      </p>
      <div id="overlays" />
    </main>
  );
}
