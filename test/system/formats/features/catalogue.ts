/**
 * Lists the features whose state the fixtures hold from feature level 6. A fixture names its instances, so adding a
 * feature here does not affect the fixtures that have already been recorded.
 */
import assert from "node:assert/strict";
import { listAt, textAt } from "../../harness/rpc.ts";
import { DETACHED_SEGMENT, PAGE_RUNS, POSTPONEMENTS } from "./backlogs.ts";
import { BATCH_KEY, MESSAGE_KEYS, storedBatch } from "./batches.ts";
import { INHERITED_RETENTION, REDRIVE_PLANS } from "./dead-letters.ts";
import { CLAIMED_PLACE, CLOSED_PARENT, NESTED_PARENTS, WAITING_PARENT } from "./fan-in.ts";
import type { Connection, Feature } from "./feature.ts";
import { CHANGED_JOBS, FOLLOW_UPS, HISTORY, PARTITIONED_JOBS, UNIQUE_JOBS } from "./jobs.ts";
import { EVERY_RUN, KEPT_COPY, NO_RETENTION } from "./kept.ts";
import { BATCH_CAP, PURGED_JOB } from "./leases.ts";
import { IMPORTS, SKIPPED_MOVE } from "./moves.ts";
import { EARLIER_RECEIPTS } from "./receipts.ts";
import { COSTS, TENANTS } from "./tenants.ts";
import {
  COPY_METADATA,
  DELETED_TOPIC,
  FIFO_TOPIC,
  REPARTITIONED_TOPIC,
  STANDARD_TOPIC,
  SUBSCRIPTION_DEAD_LETTERS,
} from "./topics.ts";
import { GROUP_TURNS } from "./turns.ts";
import {
  CLAIMS,
  CRASHES,
  INTERRUPTIONS,
  JOINT_COMPLETION,
  ORDERED_COMPLETIONS,
  OUTBOX_ORDER,
} from "./workers.ts";

type Features = Readonly<Record<string, Feature>>;

/** The features that take another form over time, when entries are compacted, or keys and counters are archived. */
export const AGEING_FEATURES: Features = {
  // This batch has two batch records. Compaction copies it whole, and extracts the messages of the next two.
  dense: storedBatch({ count: 260, acknowledged: 100, hasMetadata: false }),
  sparse: storedBatch({ count: 40, acknowledged: 35, hasMetadata: false }),
  metadata: storedBatch({ count: 40, acknowledged: 33, hasMetadata: true }),
  "batch-key": BATCH_KEY,
  repartitioned: REPARTITIONED_TOPIC,
  runs: PAGE_RUNS,
  "message-keys": MESSAGE_KEYS,
  imports: IMPORTS,
  parent: WAITING_PARENT,
};

/** The features that are recorded both in a checkpoint and in the log, by the names that the fixtures store. */
export const FEATURES: Features = {
  ...AGEING_FEATURES,
  "copy-metadata": COPY_METADATA,
  receipts: EARLIER_RECEIPTS,
  postponed: POSTPONEMENTS,
  history: HISTORY,
  partitioned: PARTITIONED_JOBS,
  changed: CHANGED_JOBS,
  topic: STANDARD_TOPIC,
  undeliverable: SUBSCRIPTION_DEAD_LETTERS,
  deleted: DELETED_TOPIC,
  "follow-ups": FOLLOW_UPS,
  unique: UNIQUE_JOBS,
  skipped: SKIPPED_MOVE,
  purged: PURGED_JOB,
  "batch-cap": BATCH_CAP,
  claims: CLAIMS,
  crashes: CRASHES,
  interruptions: INTERRUPTIONS,
  turns: GROUP_TURNS,
  completions: ORDERED_COMPLETIONS,
  "outbox-order": OUTBOX_ORDER,
  backlog: FIFO_TOPIC,
  nested: NESTED_PARENTS,
  joint: JOINT_COMPLETION,
  "no-retention": NO_RETENTION,
  "kept-copy": KEPT_COPY,
  "every-run": EVERY_RUN,
};

/** Further features for a checkpoint and the log. The recording of `FEATURES` has no room, so `aged` holds them. */
export const FURTHER_FEATURES: Features = {
  "claimed-place": CLAIMED_PLACE,
  closed: CLOSED_PARENT,
  tenants: TENANTS,
  costs: COSTS,
  "inherited-retention": INHERITED_RETENTION,
  "redrive-plans": REDRIVE_PLANS,
};

/** The features that fill a WAL segment. That causes a checkpoint, so they cannot be recorded in the log. */
export const BULK_FEATURES: Features = { detached: DETACHED_SEGMENT };

const ALL_FEATURES: Features = { ...FEATURES, ...FURTHER_FEATURES, ...BULK_FEATURES };

/** Writes an instance of each feature, and returns the records that `checkFeatures` needs. */
export async function writeFeatures(
  connection: Connection,
  prefix: string,
  features: Features,
): Promise<unknown[]> {
  const records: unknown[] = [];
  for (const [feature, definition] of Object.entries(features)) {
    const name = `${prefix}-${feature}`;
    records.push({ feature, name, notes: await definition.write({ name, ...connection }) });
  }
  return records;
}

/** Throws unless every recorded instance is unchanged. */
export async function checkFeatures(
  connection: Connection,
  records: readonly unknown[],
  isRestored: boolean,
): Promise<void> {
  const check = async (record: unknown): Promise<string[]> => {
    const name = textAt(record, "name");
    const feature = ALL_FEATURES[textAt(record, "feature")];
    assert.ok(feature !== undefined, `the feature of ${name} is unknown`);
    const notes = listAt(record, "notes").map(String);
    return await feature.check({ name, notes, isRestored, ...connection }).then(
      () => [],
      (error: unknown) => [`${name}: ${String(error)}`],
    );
  };
  assert.deepEqual((await Promise.all(records.map(check))).flat(), []);
}
