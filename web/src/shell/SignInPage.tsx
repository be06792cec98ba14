import { useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { toProblem } from "@/api/errors";
import { readLinkedToken, signOutReason } from "@/api/token";
import { publicApi, unwrap } from "@/api/transport";
import { Button } from "@/components/Button";
import { Card } from "@/components/Card";
import { Field, Input } from "@/components/Form";
import { InlineCode } from "@/components/InlineCode";
import { Alert, Problem } from "@/components/Problem";
import { LoadingState } from "@/components/States";
import { useDocumentTitle } from "@/lib/hooks";
import { useStore } from "@/lib/store";
import { Logo } from "./Logo";
import { useT } from "./locales";
import { Preferences } from "./Preferences";
import { signInWithPassword, signInWithToken, singleSignOn, startSingleSignOn } from "./session";

/** Offer the node's sign-in methods. The address stays as it is, so a deep link opens after signing in. */
export function SignInPage() {
  const t = useT();
  const methods = useQuery({ queryKey: ["sign-in"], queryFn: () => unwrap(publicApi.GET("/api/auth/methods")) });
  const { password, oidc } = methods.data ?? {};
  const [prefersToken, setPrefersToken] = useState(false);
  const isFinishing = useStore(singleSignOn).state === "pending";
  const isLoading = !methods.isFetched || isFinishing;
  const showsToken = prefersToken || !(password || oidc);
  useDocumentTitle(t("signIn.title"));
  return (
    <main className="mx-auto flex min-h-dvh w-full max-w-md flex-col justify-center gap-4 p-4 pb-24">
      <div className="flex items-center pl-1">
        <Logo />
        <span className="flex-1" />
        <Preferences />
      </div>
      <Card className="flex flex-col gap-4 p-6 shadow-xs">
        <div>
          <h1 className="text-xl font-semibold tracking-tight">{t("signIn.title")}</h1>
          <p className="mt-1 text-muted">
            {isFinishing ? t("signIn.finishing") : t("signIn.description", { host: location.host })}
          </p>
        </div>
        <LastOutcome />
        {isLoading ? (
          <LoadingState className="p-0" />
        ) : (
          <>
            {showsToken ? <TokenForm /> : password && <PasswordForm />}
            {oidc && <ProviderButton name={oidc.name} isPrimary={!(showsToken || password)} />}
            {(password || !showsToken) && (
              <Button variant="ghost" onClick={() => setPrefersToken(!prefersToken)}>
                {t(showsToken ? "signIn.usePassword" : "signIn.useToken")}
              </Button>
            )}
          </>
        )}
      </Card>
      {showsToken && !isLoading && (
        <p className="px-1 text-[13px] leading-relaxed text-muted">
          <InlineCode text={t("signIn.help")} />
        </p>
      )}
      <div id="overlays" />
    </main>
  );
}

/** Say why the user is here: the last session has ended, or a single sign-on has failed. */
function LastOutcome() {
  const t = useT();
  const reason = useStore(signOutReason);
  const { state, error } = useStore(singleSignOn);
  if (state === "failed" && typeof error !== "string") return <Problem error={error} />;
  if (state === "failed" || state === "foreign") {
    return (
      <Alert tone="danger" title={t("signIn.providerFailed")}>
        {state === "foreign" ? t("signIn.notStarted") : String(error)}
      </Alert>
    );
  }
  return reason && <Alert tone="warning">{t(`signIn.${reason}`)}</Alert>;
}

function PasswordForm() {
  const t = useT();
  const [username, setUsername] = useState("");
  const [password, setPassword] = useState("");
  return (
    <SignInForm signIn={() => signInWithPassword(username, password)}>
      {(isRefused) => (
        <>
          <Field label={t("signIn.username")}>
            <Input
              autoFocus
              required
              autoComplete="username"
              autoCapitalize="none"
              value={username}
              onChange={(event) => setUsername(event.target.value)}
            />
          </Field>
          <Field label={t("signIn.password")} error={isRefused && t("signIn.incorrect")}>
            <Input
              type="password"
              required
              autoComplete="current-password"
              value={password}
              onChange={(event) => setPassword(event.target.value)}
            />
          </Field>
        </>
      )}
    </SignInForm>
  );
}

function TokenForm() {
  const t = useT();
  const [text, setText] = useState("");
  return (
    <SignInForm signIn={() => signInWithToken(readLinkedToken(text.trim()) ?? text.trim())}>
      {(isRefused) => (
        <Field label={t("signIn.token")} error={isRefused && t("signIn.invalid")}>
          <Input type="password" autoFocus required value={text} onChange={(event) => setText(event.target.value)} />
        </Field>
      )}
    </SignInForm>
  );
}

function SignInForm({ signIn, children }: { signIn: () => Promise<void>; children: (refused: boolean) => ReactNode }) {
  const t = useT();
  const attempt = useMutation({ mutationFn: signIn, onMutate: clearLastOutcome });
  const isRefused = attempt.isError && toProblem(attempt.error).status === 401;
  return (
    <form
      className="flex flex-col gap-4"
      onSubmit={(event) => {
        event.preventDefault();
        attempt.mutate();
      }}
    >
      {children(isRefused)}
      {attempt.isError && !isRefused && <Problem error={attempt.error} />}
      <Button type="submit" variant="primary" loading={attempt.isPending}>
        {t("signIn.title")}
      </Button>
    </form>
  );
}

function ProviderButton({ name, isPrimary }: { name: string; isPrimary: boolean }) {
  const t = useT();
  const start = useMutation({ mutationFn: startSingleSignOn, onMutate: clearLastOutcome });
  return (
    <>
      <Button variant={isPrimary ? "primary" : "secondary"} loading={start.isPending} onClick={() => start.mutate()}>
        <span className="truncate">{t("signIn.withProvider", { name })}</span>
      </Button>
      {start.error && <Problem error={start.error} />}
    </>
  );
}

function clearLastOutcome(): void {
  signOutReason.set(null);
  singleSignOn.set({ state: "idle" });
}
