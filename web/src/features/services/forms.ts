import type { Schemas } from "@/api/client";

/** Return the words of a list that is separated by white space or commas. */
export function splitList(text: string): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}

/** Parse one `Name: value` per line. Return undefined if a line is malformed or a name is repeated. */
export function parseHeaders(text: string): Record<string, string> | undefined {
  const lines = text.split("\n").filter((line) => line.trim());
  const entries = lines.flatMap((line) => {
    const [, name, value] = /^\s*([\w!#$%&'*+.^`|~-]+):\s*(.*?)\s*$/.exec(line) ?? [];
    return name ? [[name.toLowerCase(), value ?? ""] as const] : [];
  });
  const headers = Object.fromEntries(entries);
  return Object.keys(headers).length === lines.length ? headers : undefined;
}

/** Parse a JSON object. Return undefined for any other text. */
export function parseConfig(text: string): Schemas["ServiceConfigUpdate"]["values"] | undefined {
  try {
    const value = JSON.parse(text);
    return typeof value === "object" && value !== null && !Array.isArray(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Return whether JSON has an integer that a double cannot hold, which parsing would change. */
export function hasUnsafeInteger(value: unknown): boolean {
  if (typeof value === "number") return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return typeof value === "object" && value !== null && Object.values(value).some(hasUnsafeInteger);
}
