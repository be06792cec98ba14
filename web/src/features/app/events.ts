import type { Tone } from "@/components";

const TONES: readonly [RegExp, Tone][] = [
  [/\b(failed|killed|lost|unhealthy|unavailable|crash-loop|storage-stopped|exited)\b/, "danger"],
  [/\b(rolled-back|degraded|restarted|cancelled|suspended|waiting)\b/, "warning"],
  [/\b(succeeded|healthy|issued|recovered)\b/, "success"],
];

/** Return the color of an event. Kinds are dotted words such as `change.failed`, and the set is open. */
export function getEventTone(kind: string): Tone {
  return TONES.find(([pattern]) => pattern.test(kind))?.[1] ?? "neutral";
}
