import { getLanguage } from ".";
import summaries from "./errors.zh.json";

const SUMMARIES = new Map(Object.entries(summaries));

/** Return the summary of an error code in the user's language, or "" if that is English, as the node's messages are. */
export function summarizeError(code: string): string {
  return getLanguage() === "zh" ? (SUMMARIES.get(code) ?? summaries.IarnetError) : "";
}

/** Return a stored failure as one line: its summary, if any, and its message. Without a failure, return "". */
export function describeFailure(failure: { code: string; message: string } | null | undefined): string {
  return failure ? [summarizeError(failure.code), failure.message].filter(Boolean).join("：") : "";
}
