/**
 * Records whether someone has chosen a queue's attempts. A queue that a user creates only to store dead letters gets
 * the default attempts, although no job runs in it. A choice shows that the queue is meant to have jobs of its own.
 */
import { attemptsOf } from "@kqueuey/contract";
import type { CatalogueEntry, QueueMachine } from "@kqueuey/queue";
import type { QueueAttributeChanges } from "../broker.ts";

/** The extra attribute, which no API shows. Earlier releases preserve it without reading it. */
const ATTRIBUTE = "kqueuey.attempts";
const CHOSEN = "chosen";
/** The default of the releases that did not record a choice. It must not follow a later default. */
const UNRECORDED_DEFAULT = 25;

/** Returns the extra attributes that record a choice, which are none unless the changes set attempts or a policy. */
export function recordOfChoice({
  jobs,
  deadLetter,
}: QueueAttributeChanges): readonly (readonly [string, string])[] {
  return deadLetter !== undefined || (jobs?.attempts ?? 0) > 0 ? [[ATTRIBUTE, CHOSEN]] : [];
}

/** Whether someone has chosen the queue's attempts. Without a record, any policy but the default counts as chosen. */
export function hasChosenAttempts(
  catalogue: QueueMachine,
  { queueId, name }: CatalogueEntry,
): boolean {
  const policy = catalogue.attributes(queueId)?.deadLetter;
  if (policy === undefined) return false;
  if (catalogue.extraAttribute(queueId, ATTRIBUTE) === CHOSEN) return true;
  const queue = catalogue.catalogueEntry(policy.queueId)?.name ?? "";
  return attemptsOf(name, { ...policy, queue }) !== UNRECORDED_DEFAULT;
}
