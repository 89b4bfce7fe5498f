/**
 * Lists the features whose state the fixtures hold from feature level 6. A fixture names its instances, so adding a
 * feature here does not affect the fixtures that have already been recorded.
 */
import assert from "node:assert/strict";
import type { ClusterClient } from "@kqueuey/client";
import { listAt, textAt } from "../../harness/rpc.ts";
import { BATCH_KEY, storedBatch } from "./batches.ts";
import type { Feature } from "./feature.ts";
import { CHANGED_JOBS, FOLLOW_UPS, HISTORY, PARTITIONED_JOBS } from "./jobs.ts";
import {
  DELETED_TOPIC,
  FIFO_TOPIC,
  REPARTITIONED_TOPIC,
  STANDARD_TOPIC,
  SUBSCRIPTION_DEAD_LETTERS,
} from "./topics.ts";

type Features = Readonly<Record<string, Feature>>;

/** The features that take another form over time, when entries are compacted, or keys and counters are archived. */
export const AGEING_FEATURES: Features = {
  // This batch has two batch records. Compaction copies it whole, and extracts the messages of the next two.
  dense: storedBatch({ count: 260, acknowledged: 100, hasMetadata: false }),
  sparse: storedBatch({ count: 40, acknowledged: 35, hasMetadata: false }),
  metadata: storedBatch({ count: 40, acknowledged: 33, hasMetadata: true }),
  "batch-key": BATCH_KEY,
  repartitioned: REPARTITIONED_TOPIC,
};

/** All features, by the names that the fixtures store. */
export const FEATURES: Features = {
  ...AGEING_FEATURES,
  history: HISTORY,
  partitioned: PARTITIONED_JOBS,
  changed: CHANGED_JOBS,
  topic: STANDARD_TOPIC,
  undeliverable: SUBSCRIPTION_DEAD_LETTERS,
  deleted: DELETED_TOPIC,
  "follow-ups": FOLLOW_UPS,
  backlog: FIFO_TOPIC,
};

/** Writes an instance of each feature, and returns the records that `checkFeatures` needs. */
export async function writeFeatures(
  client: ClusterClient,
  prefix: string,
  features: Features,
): Promise<unknown[]> {
  const records: unknown[] = [];
  for (const [feature, definition] of Object.entries(features)) {
    const name = `${prefix}-${feature}`;
    records.push({ feature, name, notes: await definition.write({ client, name }) });
  }
  return records;
}

/** Throws unless every recorded instance is unchanged. */
export async function checkFeatures(
  client: ClusterClient,
  records: readonly unknown[],
  isRestored: boolean,
): Promise<void> {
  const check = async (record: unknown): Promise<string[]> => {
    const name = textAt(record, "name");
    const feature = FEATURES[textAt(record, "feature")];
    assert.ok(feature !== undefined, `the feature of ${name} is unknown`);
    const notes = listAt(record, "notes").map(String);
    return await feature.check({ client, name, notes, isRestored }).then(
      () => [],
      (error: unknown) => [`${name}: ${String(error)}`],
    );
  };
  assert.deepEqual((await Promise.all(records.map(check))).flat(), []);
}
