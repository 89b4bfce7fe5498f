/**
 * The details of a node's problems. `GET /findings` returns them. A node also appends them to its metrics as comment
 * lines, which is where the `kqueuey doctor` of release 2.0.0 reads them.
 */
import { isRecord } from "./unknown-values.ts";

/** The cause of one problem, what it affects, and the next step. */
export interface Diagnosis {
  /** The node condition that this explains. Without one, the problem is a warning about queues. */
  readonly condition?: string | undefined;
  readonly why?: string | undefined;
  /** The affected queues and topics, as a short list for display. */
  readonly queues?: string | undefined;
  readonly advice?: string | undefined;
  /** A queue that is polled but does not exist. It comes without `why`. */
  readonly missingQueue?: string | undefined;
  /** A worker that polls `missingQueue`, if the caller may see its name. */
  readonly worker?: string | undefined;
}

/** The start of a diagnosis line. These lines follow all metrics. */
export const DIAGNOSIS_PREFIX = "# diagnosis ";

/** Returns one comment line for each diagnosis. */
export function formatDiagnoses(diagnoses: readonly Diagnosis[]): string {
  return diagnoses.map((diagnosis) => `${DIAGNOSIS_PREFIX}${JSON.stringify(diagnosis)}\n`).join("");
}

/** Extracts the diagnoses from a node's metrics. Malformed lines are skipped. */
export function parseDiagnoses(metrics: string): readonly Diagnosis[] {
  return metrics.split("\n").flatMap((line) => {
    if (!line.startsWith(DIAGNOSIS_PREFIX)) return [];
    try {
      const fields: unknown = JSON.parse(line.slice(DIAGNOSIS_PREFIX.length));
      return isRecord(fields) ? [toDiagnosis(fields)] : [];
    } catch {
      return [];
    }
  });
}

/** Picks the fields of a diagnosis that are non-empty strings. */
export function toDiagnosis(fields: Readonly<Record<string, unknown>>): Diagnosis {
  const names = ["condition", "why", "queues", "advice", "missingQueue", "worker"];
  const [condition, why, queues, advice, missingQueue, worker] = names.map((name) => {
    const value = fields[name];
    return typeof value === "string" && value !== "" ? value : undefined;
  });
  return { condition, why, queues, advice, missingQueue, worker };
}
