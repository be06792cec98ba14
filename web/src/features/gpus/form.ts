/** The input of the form for a new claim, and its conversion to a specification and a command. */

import type { Schemas } from "@/api/client";
import { buildRunCommand, formatSeconds, option, repeat } from "@/features/tasks/commands";
import {
  buildSpec,
  EMPTY_FORM,
  formatPort,
  isInRange,
  parsePort,
  splitList,
  type TaskForm,
  validateForm,
} from "@/features/tasks/form";
import type { CliArgument } from "@/lib/cli";

type ClaimSpec = Schemas["ClaimSpecInput"];

/** The TTL is in hours, and the idle timeout is in minutes. */
export const CLAIM_RANGES = { ttl: [0.01, 87_600, false], idleTimeout: [1, 5_256_000, false] } as const;

/** The container's fields are those of a task. With `isPublic`, the ports listen on all interfaces of the node. */
export interface ClaimForm extends TaskForm {
  forwardedPorts: string;
  isPublic: boolean;
  ttl: string;
  idleTimeout: string;
}

export const EMPTY_CLAIM: ClaimForm = {
  ...EMPTY_FORM,
  gpu: "1",
  forwardedPorts: "",
  isPublic: false,
  ttl: "",
  idleTimeout: "",
};

/** Return the ports to forward, or null if one is invalid. A node does not listen on privileged ports. */
export function parseClaimPorts({ forwardedPorts, isPublic }: ClaimForm): Schemas["ClaimPortInput"][] | null {
  const ports: Schemas["ClaimPortInput"][] = [];
  for (const text of splitList(forwardedPorts)) {
    const parsed = parsePort(text);
    if (!parsed || parsed.host_ip || (parsed.host_port ?? 1024) < 1024) return null;
    ports.push({ port: parsed.port, host_port: parsed.host_port, host_ip: isPublic ? "0.0.0.0" : undefined });
  }
  return ports;
}

/** Return whether all fields are valid. */
export function isValidClaim(form: ClaimForm): boolean {
  return (
    !Object.keys(validateForm(form)).length &&
    !!parseClaimPorts(form) &&
    isInRange(form.ttl, CLAIM_RANGES.ttl) &&
    isInRange(form.idleTimeout, CLAIM_RANGES.idleTimeout)
  );
}

/** Return the specification for valid input. */
export function buildClaimSpec(form: ClaimForm): ClaimSpec {
  return {
    container: buildSpec(form),
    ports: parseClaimPorts(form) ?? [],
    ttl_s: Math.round(Number(form.ttl) * 3600) || undefined,
    idle_timeout_s: Math.round(Number(form.idleTimeout) * 60) || undefined,
  };
}

/** Return the arguments of `iarnet claims create`, which takes a container's options as `iarnet run` does. */
export function buildClaimCommand({ container, ports = [], ttl_s, idle_timeout_s }: ClaimSpec): CliArgument[] {
  return [
    "claims",
    "create",
    ...repeat("--publish", ports.map(formatPort)),
    ...option("--ttl", formatSeconds(ttl_s)),
    ...option("--idle-timeout", formatSeconds(idle_timeout_s)),
    ...buildRunCommand(container).slice(1),
  ];
}
