/** The result of one check of `kqueuey doctor`: its severity, where it applies, and the recommended fix. */
import type { ConditionSeverity } from "@kqueuey/contract";
import type { QueueDiagnosis } from "../render/diagnoses.ts";

/** `ok`, or the severity of a problem. */
export type Severity = "ok" | ConditionSeverity;

/** The severities, most severe first. */
export const SEVERITIES: readonly Severity[] = ["critical", "warning", "ok"];

/** The result of one check. Its fields are printed by `--json`. */
export interface Finding {
  readonly severity: Severity;
  /** `cluster`, `queues`, `topics`, or a node such as `node 2`. */
  readonly where: string;
  /** The topic that the finding is about, if any. */
  readonly topic?: string;
  /** The name of the node condition that the finding reports, or the kind of the cluster's finding. */
  readonly kind?: string;
  /** Set if the finding says why the jobs of a queue are not running. */
  readonly diagnosis?: QueueDiagnosis & { readonly queue: string };
  readonly what: string;
  /** The recommended fix. An `ok` finding that has one is a note, which may need no action. */
  readonly next?: string;
  /** The length of the period, ending now, on which the cluster's verdict rests. */
  readonly evidenceMs?: number;
}

export { formatNames } from "@kqueuey/contract";

/** Returns the highest severity among the findings. */
export function worstOf(findings: readonly Finding[]): Severity {
  return SEVERITIES.find((each) => findings.some(({ severity }) => severity === each)) ?? "ok";
}
