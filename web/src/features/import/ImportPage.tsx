import { useSearchParams } from "react-router";
import { Page } from "@/components";
import { ReviewSteps } from "./ReviewSteps";
import { SourceStep } from "./SourceStep";

/** Lead from a repository URL to a deployment. The query string holds the application and the step. */
export default function ImportPage() {
  const [params] = useSearchParams();
  const app = params.get("app");
  return <Page>{app && !params.has("run") ? <ReviewSteps key={app} name={app} /> : <SourceStep />}</Page>;
}
