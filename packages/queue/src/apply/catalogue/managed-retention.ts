/**
 * Makes the retention period of a managed dead-letter queue follow that of its owner, until a user sets it. Group 0
 * changes both periods in one command, so no crash can separate them. Each partition then protects its stored messages
 * from a shorter period with a retention mark: see retention-mark.ts.
 */
import type { QueueDefinition } from "../../format/catalogue/remote-queue.ts";
import type { QueueId } from "../../format/ids.ts";
import { RETENTION_OFF_MS, type Texts } from "../../format/queues/attributes.ts";
import {
  hasOwnRetention,
  sparesEarlierMessages,
  withRetentionOrigin,
} from "../../format/queues/retention-origin.ts";
import type { CatalogueRecord, Creation } from "../../state/catalogue/catalogue.ts";
import type { Core } from "../../state/core.ts";
import { applyRetentionChange } from "../messages/retention-mark.ts";
import {
  isManagedQueue,
  MANAGED_RETENTION_MS_MIN,
  managedNameOf,
  managedRetentionMs,
  ownerNameOf,
} from "./managed-queues.ts";

/** A managed queue and its owner, which have both been created. */
interface Pair {
  readonly record: CatalogueRecord;
  readonly retentionMs: number;
  readonly extra: Texts;
  readonly ownerRetentionMs: number;
}

type Change = Pick<Pair, "retentionMs"> & Partial<Pick<QueueDefinition, "extra" | "modifiedAtMs">>;

/** Updates a managed queue that follows its owner, after either of them has been created or changed. */
export function inheritRetention(core: Core, id: QueueId): void {
  const name = core.rules.inheritsRetention ? core.catalogue.byId(id)?.name : undefined;
  const pair = name === undefined ? undefined : pairOf(core, ownerNameOf(name));
  if (pair === undefined || hasOwnRetention(pair.extra)) return;
  const retentionMs = managedRetentionMs(pair.ownerRetentionMs);
  if (retentionMs === pair.retentionMs) return;
  const extra =
    retentionMs < pair.retentionMs ? withRetentionOrigin(pair.extra, "inherited") : pair.extra;
  // Without the attribute, a shorter period would delete stored messages, so the queue keeps its period.
  if (extra === undefined) return;
  core.chain.number(pair.record.queueId);
  changeRetention(core, pair.record, { retentionMs, extra, modifiedAtMs: core.wall });
}

/** Returns the extra attributes of a queue whose retention a user sets, or undefined if they would be too large. */
export function recordOwnRetention(
  core: Core,
  { name, attributes, extra }: Pick<Creation, "attributes" | "extra"> & { readonly name: string },
  retentionMs: number,
): Texts | undefined {
  if (!core.rules.inheritsRetention || !isManagedQueue(name)) return extra;
  const keepsMark = retentionMs === attributes.retentionMs && sparesEarlierMessages(extra);
  return withRetentionOrigin(extra, keepsMark ? "confirmed" : "chosen");
}

/**
 * Whether the cluster may have chosen the period of a managed queue. Below feature level 11, nothing records who did,
 * and the queue keeps its 14 days when its owner gets a longer period.
 */
export function isDefaultRetention(retentionMs: number, ownerRetentionMs: number): boolean {
  if (retentionMs === managedRetentionMs(ownerRetentionMs)) return true;
  return retentionMs === MANAGED_RETENTION_MS_MIN && ownerRetentionMs !== RETENTION_OFF_MS;
}

/** At the upgrade to feature level 11, decides which managed queues follow their owners. It shortens no period. */
export function startInheriting(core: Core): void {
  for (const { name, queueId } of core.catalogue.units()) {
    const pair = isManagedQueue(name) ? pairOf(core, ownerNameOf(name)) : undefined;
    if (pair === undefined) continue;
    const { record, retentionMs, extra, ownerRetentionMs } = pair;
    if (isDefaultRetention(retentionMs, ownerRetentionMs)) inheritRetention(core, queueId);
    else {
      const recorded = withRetentionOrigin(extra, "chosen") ?? extra;
      changeRetention(core, record, { retentionMs, extra: recorded });
    }
  }
}

/**
 * Turns off the retention of each managed queue that has 14 days although its owner has no retention. Below the level
 * at which the retention can be off, a reservation gives every managed queue that period.
 */
export function keepDeadLetters(core: Core): void {
  const { catalogue } = core;
  for (const record of catalogue.units()) {
    if (record.state === "deleting" || !isManagedQueue(record.name)) continue;
    const owner = catalogue.byName(ownerNameOf(record.name));
    if (owner === undefined || core.attributesOf(owner)?.retentionMs !== RETENTION_OFF_MS) continue;
    if (core.attributesOf(record)?.retentionMs !== MANAGED_RETENTION_MS_MIN) continue;
    const { creation } = record;
    if (creation !== undefined) {
      const attributes = { ...creation.attributes, retentionMs: RETENTION_OFF_MS };
      catalogue.setCreation(record, { ...creation, attributes });
    }
    changeRetention(core, record, { retentionMs: RETENTION_OFF_MS });
  }
}

function pairOf(core: Core, ownerName: string): Pair | undefined {
  const record = core.catalogue.byName(managedNameOf(ownerName));
  if (record === undefined || !isManagedQueue(record.name)) return undefined;
  const managed = definitionOf(core, record);
  const owner = definitionOf(core, core.catalogue.byName(ownerName));
  if (managed === undefined || owner === undefined) return undefined;
  const { attributes, extra } = managed;
  const ownerRetentionMs = owner.attributes.retentionMs;
  return { record, retentionMs: attributes.retentionMs, extra, ownerRetentionMs };
}

/** Returns undefined for a queue that is only reserved, or is being deleted. */
function definitionOf(core: Core, record: CatalogueRecord | undefined): Creation | undefined {
  if (record === undefined || record.state === "deleting") return undefined;
  return record.remote?.definition ?? core.queues.get(record.queueId);
}

function changeRetention(
  core: Core,
  record: CatalogueRecord,
  { retentionMs, ...others }: Change,
): void {
  const { remote } = record;
  const queue = core.queues.get(record.queueId);
  if (remote !== undefined) {
    const attributes = { ...remote.definition.attributes, retentionMs };
    const definition = { ...remote.definition, ...others, attributes };
    core.catalogue.setRemote(record, { ...remote, definition, version: remote.version + 1 });
  } else if (queue !== undefined) {
    const beforeMs = queue.attributes.retentionMs;
    core.touch(queue);
    Object.assign(queue, others, { attributes: { ...queue.attributes, retentionMs } });
    applyRetentionChange(core, queue, beforeMs);
  }
  core.queueChanges += 1;
}
