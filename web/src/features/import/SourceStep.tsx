import { useMutation, useQuery } from "@tanstack/react-query";
import { ArrowRight } from "lucide-react";
import { useEffect, useState } from "react";
import { useSearchParams } from "react-router";
import { api, unwrap } from "@/api/client";
import { CONNECTION_FAILED, toProblem } from "@/api/errors";
import { waitForRun } from "@/api/runs";
import {
  Button,
  Card,
  CopyCliCommand,
  Field,
  Input,
  PageHeader,
  Problem,
  ProjectField,
  SegmentedControl,
  Textarea,
} from "@/components";
import { isValidName } from "../orchestration/changes";
import { CredentialField } from "./CredentialField";
import { useT } from "./locales";
import { RefField } from "./RefField";
import { deriveName, getAuthority } from "./repository";
import { Steps } from "./Steps";
import { UnfinishedImports } from "./UnfinishedImports";
import { getImageName, uploadSource } from "./upload";

const KINDS = ["git", "image", "compose"] as const;

/** Ask for a repository, an image or a Compose file, and import it. While that runs, the address has the application and the run. */
export function SourceStep() {
  const t = useT();
  const [params, setParams] = useSearchParams();
  const [kind, setKind] = useState<(typeof KINDS)[number]>("git");
  const [pasted, setPasted] = useState({ image: "", compose: "" });
  const [text, setText] = useState("");
  // Branches are listed only for a complete URL, so that no request goes to the hosts of a half-typed one.
  const [listed, setListed] = useState("");
  const [ref, setRef] = useState("");
  const [credential, setCredential] = useState("");
  const [subdir, setSubdir] = useState("");
  const [chosenName, setName] = useState<string>();
  const [failure, setFailure] = useState<unknown>();
  const url = kind === "git" ? text.trim() : "";
  const name =
    chosenName ?? { git: deriveName(url, subdir), image: deriveName(getImageName(pasted.image)), compose: "" }[kind];
  const source = { url, credential: credential || null };

  const refs = useQuery({
    queryKey: ["refs", source],
    queryFn: () => unwrap(api.POST("/api/v1/refs", { body: source })),
    enabled: url !== "" && url === listed,
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
  const create = useMutation({
    mutationFn: async () => {
      const code = kind === "git" ? { ...source, ref, subdir } : await uploadSource(kind, pasted[kind]);
      return unwrap(api.POST("/api/v1/apps", { body: { ...code, name } }));
    },
    onMutate: () => setFailure(undefined),
    onError: setFailure,
    onSuccess: (run) => setParams({ app: run.app, workflow: run.workflow_id, run: run.run_id }, { flushSync: true }),
  });
  const [app = "", workflow = "", run = ""] = ["app", "workflow", "run"].map((key) => params.get(key) ?? "");
  const fetched = useQuery({
    queryKey: ["import", workflow, run],
    queryFn: ({ signal }) => waitForRun(workflow, run, signal),
    enabled: run !== "",
    retry: (_, error) => toProblem(error).code === CONNECTION_FAILED,
    retryDelay: 2000,
  });
  useEffect(() => {
    if (!run || fetched.isPending) return;
    setFailure(fetched.error);
    setParams(fetched.error ? {} : { app }, { replace: true });
  }, [app, run, fetched.isPending, fetched.error, setParams]);

  function changeUrl(next: string, isComplete: boolean) {
    if (url && getAuthority(next) !== getAuthority(url)) setCredential("");
    if (isComplete) setListed(next.trim());
    setText(next);
    setRef("");
    setFailure(undefined);
  }

  const isBusy = create.isPending || run !== "";
  const error = failure ?? refs.error;
  const options = Object.entries({ "--name": name, "--ref": ref, "--credential": credential, "--subdir": subdir });
  return (
    <div className="mx-auto flex w-full max-w-2xl flex-col gap-4">
      <PageHeader title={t("title")} description={t("description")} />
      <Steps current="repository" />
      <Card>
        <form
          onSubmit={(event) => {
            event.preventDefault();
            if (isValidName(name)) create.mutate();
          }}
        >
          <fieldset disabled={isBusy} className="grid min-w-0 gap-4 p-4 sm:grid-cols-2">
            <SegmentedControl
              label={t("source")}
              value={kind}
              onValueChange={(next) => {
                setKind(next);
                setFailure(undefined);
              }}
              options={KINDS.map((value) => ({ value, label: t(`sources.${value}`) }))}
              className="col-span-full justify-self-start"
            />
            {kind === "image" && (
              <Field label={t("sources.image")} hint={t("hint.image")} className="col-span-full">
                <Input
                  required
                  autoCapitalize="none"
                  placeholder="nginx:stable"
                  value={pasted.image}
                  onChange={({ target }) => setPasted({ ...pasted, image: target.value.trim() })}
                />
              </Field>
            )}
            {kind === "compose" && (
              <Field label={t("sources.compose")} hint={t("hint.compose")} className="col-span-full">
                <Textarea
                  required
                  rows={12}
                  className="font-mono text-xs"
                  value={pasted.compose}
                  onChange={({ target }) => setPasted({ ...pasted, compose: target.value })}
                />
              </Field>
            )}
            {kind === "git" && (
              <Field label={t("url")} hint={t("hint.url")} className="col-span-full">
                <Input
                  required
                  autoFocus
                  inputMode="url"
                  autoCapitalize="none"
                  placeholder="https://github.com/user/shop.git"
                  className="h-9"
                  value={text}
                  onChange={({ target, nativeEvent }) =>
                    changeUrl(target.value, (nativeEvent as InputEvent).inputType === "insertFromPaste")
                  }
                  onBlur={() => setListed(url)}
                />
              </Field>
            )}
            <ProjectField action="app.create" className="col-span-full" />
            <Field
              label={t("name")}
              hint={kind === "git" ? t("hint.name") : undefined}
              error={name && !isValidName(name) && t("invalidName")}
            >
              <Input required autoCapitalize="none" value={name} onChange={(event) => setName(event.target.value)} />
            </Field>
            {kind === "git" && (
              <>
                <RefField key={url} refs={refs.data} loading={refs.isFetching} value={ref} onChange={setRef} />
                <Field label={t("subdir")} hint={t("hint.subdir")} className="col-span-full">
                  <Input autoCapitalize="none" value={subdir} onChange={(event) => setSubdir(event.target.value)} />
                </Field>
                <div className="col-span-full">
                  <CredentialField
                    url={url}
                    value={credential}
                    onChange={(next) => {
                      setCredential(next);
                      setFailure(undefined);
                    }}
                  />
                </div>
              </>
            )}
          </fieldset>
          {!!error && <Problem error={error} className="mx-4 mb-4" />}
          <div className="flex flex-wrap items-center justify-end gap-2 border-t px-4 py-3">
            <p role="status" className="mr-auto text-muted empty:hidden">
              {run && t("fetching", { name: app })}
            </p>
            {url && !run && (
              <CopyCliCommand
                args={["apps", "import", url, ...options.filter(([, value]) => value).flat()]}
                className="mr-auto -ml-2"
              />
            )}
            <Button type="submit" variant="primary" loading={isBusy}>
              {t("analyze")}
              <ArrowRight />
            </Button>
          </div>
        </form>
      </Card>
      {!isBusy && <UnfinishedImports />}
    </div>
  );
}
