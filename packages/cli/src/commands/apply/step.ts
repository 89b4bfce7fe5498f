/** The steps of `kqueuey apply`, and the comparison that finds their changes. */
import type { Pair } from "../../render/jobs.ts";
import type { Warning } from "./warnings.ts";

/** One setting that a step changes. A value is null while the setting is off. */
export interface Change {
  readonly setting: string;
  readonly from: string | null;
  readonly to: string | null;
}

/** What happens in a step. */
export type Outcome = "created" | "updated" | "unchanged";

/** Identifies a queue, schedule, topic or subscription. */
export interface Subject {
  readonly queue?: string;
  readonly schedule?: string;
  readonly topic?: string;
  /** The name of the subscribed queue. */
  readonly subscription?: string;
}

/** One declared queue, schedule, topic or subscription. */
export interface Step extends Subject {
  readonly line: number;
  readonly outcome: Outcome;
  /** For a new queue or topic, these are the differences from the defaults. */
  readonly changes: readonly Change[];
  readonly warnings?: readonly Warning[] | undefined;
  /**
   * Makes the change, and passes to `warn` what it could not change. The outcome differs from the planned one if another
   * client made a change in the meantime.
   */
  run(warn: (text: string) => void): Promise<Outcome>;
}

/** The steps for one queue or topic, and what the cluster would reject. */
export interface Plan {
  readonly steps: readonly Step[];
  readonly problems: readonly { readonly line: number; readonly text: string }[];
}

/** Compares the current settings with the declared ones. */
export function compare(
  exists: boolean,
  before: readonly Pair[],
  after: readonly Pair[],
): Pick<Step, "outcome" | "changes"> {
  const [from, to] = [new Map(before), new Map(after)];
  const changes = [...new Set([...to.keys(), ...from.keys()])]
    .map((setting) => ({ setting, from: from.get(setting) ?? null, to: to.get(setting) ?? null }))
    .filter((change) => change.from !== change.to);
  if (!exists) return { outcome: "created", changes };
  return { outcome: changes.length > 0 ? "updated" : "unchanged", changes };
}

/** Names a subject in a sentence. */
export function subjectOf({ queue, schedule, topic, subscription }: Subject): string {
  if (topic === undefined)
    return `${schedule === undefined ? "" : `schedule ${schedule} of `}queue ${queue}`;
  return `${subscription === undefined ? "" : `subscription of queue ${subscription} to `}topic ${topic}`;
}
