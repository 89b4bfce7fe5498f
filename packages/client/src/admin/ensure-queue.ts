/**
 * Implements `ensureQueue`, which idempotently creates or updates a queue. It starts with a read, which costs the
 * cluster no write, so every process of a deployment can call it at startup.
 */
import {
  differingAttributes,
  FAIRNESS_DEFAULTS,
  KQueueyError,
  PARTITIONS_ATTRIBUTE,
} from "@kqueuey/contract";
import type {
  QueueAttributeChanges,
  QueueAttributes,
  WantedQueueAttributes,
} from "../api/attribute-types.ts";
import type { CreateQueueOptions, EnsuredQueue, EnsureQueueOptions } from "../api/queue-types.ts";
import type { Timers } from "../api/transport.ts";
import type { CallOptions } from "../api/types.ts";
import type { Admin } from "./admin.ts";
import { putGroupOverrides } from "./group-controls.ts";
import { jobAttributesMessage } from "./job-attributes.ts";

/** The collaborators of `ensureQueue`. `timeoutMs` limits all of its steps together. */
interface EnsureQueueDeps {
  readonly admin: Admin;
  readonly timers: Timers;
  readonly timeoutMs: number;
}

/** Creates the queue or changes the attributes that differ. Throws QUEUE_EXISTS if an immutable attribute differs. */
export async function ensureQueue(
  { admin, timers, timeoutMs }: EnsureQueueDeps,
  name: string,
  options: EnsureQueueOptions & Pick<CreateQueueOptions, "tags">,
): Promise<EnsuredQueue> {
  const { attributes: wanted = {}, tags = {}, signal } = options;
  const endsMs = timers.nowMs() + timeoutMs;
  const step = (): CallOptions => ({ signal, timeoutMs: Math.max(1, endsMs - timers.nowMs()) });
  let created = false;
  // Another client may delete the queue between steps any number of times. The timeout bounds this loop.
  for (;;) {
    const found = await ignoringError("QUEUE_NOT_FOUND", () =>
      admin.describeAttributes(name, step()),
    );
    if (found === undefined) {
      // A concurrent creator may use different attributes. The next iteration detects that.
      const response = await ignoringError("QUEUE_EXISTS", () =>
        admin.createQueue(name, { attributes: wanted, tags, ...step() }),
      );
      created ||= response?.created === true;
      continue;
    }
    if (Object.entries(tags).some(([tag, text]) => found.tags[tag] !== text)) {
      const text = `the queue ${name} has other tags, which ensureQueue cannot change: omit tags, or use the SQS action TagQueue`;
      throw new KQueueyError("QUEUE_EXISTS", text, { details: { queue: name } });
    }
    const changes = differences(name, found.attributes, keepingOverrides(found.attributes, wanted));
    const changed = Object.keys(changes) as (keyof QueueAttributes)[];
    if (changed.length === 0) return { created, changed };
    const isDone = await ignoringError("QUEUE_NOT_FOUND", async () => {
      await applyChanges({ admin, step }, name, changes, wanted.groupOverrides);
      return true;
    });
    if (isDone === true) return { created, changed };
  }
}

/**
 * The cluster merges the overrides that the program names, so that concurrent calls for other groups are not undone.
 * They come first, because new partitions and a new `groupLimit` must find them in place. A cluster below feature level
 * 11 cannot merge, and gets the whole list that `changes` has.
 */
async function applyChanges(
  { admin, step }: { readonly admin: Admin; readonly step: () => CallOptions },
  name: string,
  changes: QueueAttributeChanges,
  named: WantedQueueAttributes["groupOverrides"],
): Promise<void> {
  const { groupOverrides, ...others } = changes;
  const isMerged =
    groupOverrides &&
    named &&
    (await ignoringError("UNSUPPORTED", async () => {
      await putGroupOverrides(admin, name, named, step());
      return true;
    }));
  const rest = isMerged === true ? others : changes;
  if (Object.keys(rest).length > 0) await admin.setQueueAttributes(name, rest, step());
}

/** Returns the result of `call`, or undefined if it fails with `code`. */
async function ignoringError<T>(
  code: KQueueyError["code"],
  call: () => Promise<T>,
): Promise<T | undefined> {
  try {
    return await call();
  } catch (error) {
    if (KQueueyError.is(error) && error.code === code) return undefined;
    throw error;
  }
}

/** Adds the overrides of the groups that the program does not name, such as those that an operator has added. */
function keepingOverrides(
  has: QueueAttributes,
  wanted: WantedQueueAttributes,
): WantedQueueAttributes {
  const { groupOverrides } = wanted;
  if (groupOverrides === undefined || groupOverrides === null) return wanted;
  return { ...wanted, groupOverrides: { ...has.groupOverrides, ...groupOverrides } };
}

/** Returns the wanted attributes that differ from the current ones. Throws if an immutable attribute differs. */
function differences(
  queue: string,
  has: QueueAttributes,
  wanted: WantedQueueAttributes,
): QueueAttributeChanges {
  const scope = wanted.fifo?.deduplicationScope;
  const isRepartitioned = (wanted.partitions ?? 1) > 1 && wanted.partitions !== has.partitions;
  const isAllowed = scope === undefined || (scope === "messageGroup" && isRepartitioned);
  if (!isAllowed && has.fifo !== undefined && scope !== has.fifo.deduplicationScope) {
    throw new KQueueyError(
      "QUEUE_EXISTS",
      `the FIFO queue ${queue} has deduplicationScope "${has.fifo.deduplicationScope}", which ` +
        `cannot be changed to "${scope}": keep it, or create a queue with another name`,
      { details: { queue, attribute: "fifo.deduplicationScope" } },
    );
  }
  const { fairness = FAIRNESS_DEFAULTS, partitions = PARTITIONS_ATTRIBUTE.default } = has;
  const differing: readonly string[] = differingAttributes(
    { ...has, fairness, partitions, jobs: jobAttributesMessage(has) },
    { ...wanted, jobs: jobAttributesMessage(wanted) },
  );
  return Object.fromEntries(Object.entries(wanted).filter(([name]) => differing.includes(name)));
}
