/** Renders the cluster's diagnoses of queues. */
import { escapeControls } from "./table.ts";

/** Why a queue's jobs are not running. The texts contain workers' names and errors, which must be escaped. */
export interface QueueDiagnosis {
  readonly kind: string;
  readonly cause: string;
  readonly facts: string;
  readonly next: string;
  /** Set if the wait is normal, as under a rate limit, and requires no action. */
  readonly isExpected?: true;
}

/** The diagnoses of several queues, most urgent first. */
export interface Diagnoses {
  readonly diagnoses: readonly (QueueDiagnosis & { readonly queue: string })[];
  /** The number of queues whose health is unknown, or whose diagnosis is not listed. */
  readonly unexamined: number;
  /** The sentences that explain `unexamined`. */
  readonly notes: readonly string[];
}

/** Returns the three lines of a diagnosis. */
export function diagnosisLines(
  queue: string,
  { cause, facts, next }: QueueDiagnosis,
): readonly string[] {
  return [`${queue}: ${cause}`, `  ${facts}`, `  next: ${next}`].map(escapeControls);
}
