/**
 * Ties a managed dead-letter queue, such as `emails.dead`, to its owner `emails`. It is an ordinary queue, except that
 * its name is in use only while its owner's is. One command reserves both names, and one command starts both deletions,
 * so the leader completes the work of a caller that has crashed in between.
 *
 * No API accepts such a name below feature level 6, so earlier Raft logs do not contain one.
 */
import type { GroupId } from "@kqueuey/base";
import type { RejectionReason } from "../../format/commands/outcome.ts";
import { type QueueId, queueId } from "../../format/ids.ts";
import { DEFAULT_ATTRIBUTES, type QueueAttributes } from "../../format/queues/attributes.ts";
import type { CatalogueRecord, Creation } from "../../state/catalogue/catalogue.ts";
import type { Core } from "../../state/core.ts";

/** In the dead-letter policy of a `reserveQueue`, this id stands for the managed queue. It is never assigned. */
export const MANAGED_QUEUE_ID: QueueId = queueId(2 ** 48 - 2);

/** The shortest default retention period of a managed queue. It is the longest one that Amazon SQS allows. */
export const MANAGED_RETENTION_MS_MIN: number = 14 * 86_400_000;
/** The name of a cluster setting may have the same suffix, but starts with a slash. */
const MANAGED_NAME = /^([\w-]+)\.dead(\.fifo)?$/;

/** Whether this is the name of a managed dead-letter queue. */
export function isManagedQueue(name: string): boolean {
  return MANAGED_NAME.test(name);
}

/** Returns the retention period that a managed queue inherits, which is never shorter than its owner's. */
export function managedRetentionMs(ownerRetentionMs: number): number {
  return Math.max(MANAGED_RETENTION_MS_MIN, ownerRetentionMs);
}

/** Returns the attributes in which a new managed queue differs from the defaults. */
export function managedQueueAttributes(
  isFifo: boolean,
  ownerRetentionMs: number,
): Pick<QueueAttributes, "retentionMs" | "fifo"> {
  const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;
  return { retentionMs: managedRetentionMs(ownerRetentionMs), fifo: isFifo ? fifo : undefined };
}

/** Returns why a name that is not in use cannot be reserved, or undefined if it can. */
export function whyNotReservable(
  core: Core,
  name: string,
  creation: Creation,
): RejectionReason | undefined {
  if (isManagedQueue(name)) {
    const owner = core.catalogue.byName(ownerNameOf(name));
    if (owner === undefined || owner.state === "deleting") return "queue-not-found";
  }
  if (creation.attributes.deadLetter?.queueId !== MANAGED_QUEUE_ID) return undefined;
  // The managed queue of an earlier owner of the name may still be being deleted.
  return core.catalogue.byName(managedNameOf(name)) === undefined ? undefined : "wrong-state";
}

/** Reserves a name. A managed queue gets the lower id, so that the leader creates it before its owner. */
export function reserveWithManagedQueue(
  { catalogue, rules }: Core,
  { name, group, creation }: { name: string; group: GroupId; creation: Creation },
): CatalogueRecord {
  const { deadLetter, fifo, retentionMs } = creation.attributes;
  if (deadLetter?.queueId !== MANAGED_QUEUE_ID) return catalogue.reserve({ name, group, creation });
  const own = managedQueueAttributes(fifo !== undefined, rules.retentionCanBeOff ? retentionMs : 0);
  const ofManaged = { ...DEFAULT_ATTRIBUTES, ...own };
  const managed = catalogue.reserve({
    name: managedNameOf(name),
    group,
    creation: { attributes: ofManaged, extra: new Map(), tags: new Map() },
  });
  const attributes = {
    ...creation.attributes,
    deadLetter: { ...deadLetter, queueId: managed.queueId, group },
  };
  return catalogue.reserve({ name, group, creation: { ...creation, attributes } });
}

/** Starts the deletion of the managed queue of a queue that is being deleted, if it has one. */
export function deleteManagedQueue(core: Core, owner: CatalogueRecord): void {
  const { catalogue } = core;
  const record = catalogue.byName(managedNameOf(owner.name));
  if (record === undefined || record.state === "deleting" || !isManagedQueue(record.name)) return;
  const { remote } = record;
  core.chain.number(record.queueId);
  catalogue.setState(record, "deleting");
  if (remote !== undefined) catalogue.setRemote(record, { ...remote, version: remote.version + 1 });
  else if (record.group !== core.group) {
    // The name was only reserved, so the data group has never heard of the queue.
    catalogue.remove(record);
    core.rememberDeleted(record.queueId);
  }
}

/** Returns the name of the owner of a managed queue. Any other name is returned unchanged. */
export function ownerNameOf(managed: string): string {
  return managed.replace(MANAGED_NAME, "$1$2");
}

/** Returns the name of the managed dead-letter queue of `owner`. */
export function managedNameOf(owner: string): string {
  return owner.replace(/(?:\.fifo)?$/, ".dead$&");
}
