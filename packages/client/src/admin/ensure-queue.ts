/**
 * Implements `ensureQueue`, which idempotently creates or updates a queue. It starts with a read, which costs the
 * cluster no write, so every process of a deployment can call it at startup.
 */
import { isDeepStrictEqual } from "node:util";
import { KQueueyError } from "@kqueuey/contract";
import type {
  EnsuredQueue,
  EnsureQueueOptions,
  NewQueueAttributes,
  QueueAttributeChanges,
  QueueAttributes,
  WantedQueueAttributes,
} from "../api/client-types.ts";
import type { Timers } from "../api/transport.ts";
import type { CallOptions } from "../api/types.ts";
import { JOB_ATTRIBUTES, jobAttributesMessage, jobAttributesOf } from "../jobs/job-attributes.ts";
import type { Admin } from "./admin.ts";

/** The fairness thresholds that apply to a queue without its own. */
const FAIRNESS_DEFAULTS = { inFlightMin: 30, inFlightPercent: 10 } as const;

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
  options: EnsureQueueOptions,
): Promise<EnsuredQueue> {
  const { attributes: wanted = {}, signal } = options;
  const endsMs = timers.nowMs() + timeoutMs;
  const step = (): CallOptions => ({ signal, timeoutMs: Math.max(1, endsMs - timers.nowMs()) });
  let created = false;
  // Another client may delete the queue between steps any number of times. The timeout bounds this loop.
  for (;;) {
    const found = await ignoringError("QUEUE_NOT_FOUND", () =>
      admin.describeAttributes(name, step()),
    );
    if (found === undefined) {
      const attributes = withoutNull(wanted);
      // A concurrent creator may use different attributes. The next iteration detects that.
      const response = await ignoringError("QUEUE_EXISTS", () =>
        admin.createQueue(name, { attributes, ...step() }),
      );
      created ||= response?.created === true;
      continue;
    }
    const changes = differences(name, found.attributes, wanted);
    const changed = Object.keys(changes) as (keyof QueueAttributes)[];
    if (changed.length === 0) return { created, changed };
    const isDone = await ignoringError("QUEUE_NOT_FOUND", async () => {
      await admin.setQueueAttributes(name, changes, step());
      return true;
    });
    if (isDone === true) return { created, changed };
  }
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

function withoutNull(wanted: WantedQueueAttributes): NewQueueAttributes {
  return Object.fromEntries(Object.entries(wanted).filter(([, value]) => value !== null));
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
  // The conversion fills in the defaults and drops what is turned off, as in a description.
  const wantedJobs: Readonly<Record<string, unknown>> = {
    ...jobAttributesOf(jobAttributesMessage(wanted)),
  };
  const entries = Object.entries(wanted).filter(([name, value]) => {
    if (value === undefined) return false;
    const current = attributeOf(has, name);
    if (name in JOB_ATTRIBUTES) return !isDeepStrictEqual(current, wantedJobs[name]);
    return value === null ? current !== undefined : !isSame(current, value);
  });
  return Object.fromEntries(entries);
}

function attributeOf(has: QueueAttributes, name: string): unknown {
  const values: Readonly<Record<string, unknown>> = {
    ...has,
    fairness: has.fairness ?? FAIRNESS_DEFAULTS,
    partitions: has.partitions ?? 1,
  };
  return values[name];
}

/** Compares attribute values, which are numbers or flat objects. */
function isSame(current: unknown, value: unknown): boolean {
  if (typeof value !== "object" || value === null) return current === value;
  if (typeof current !== "object" || current === null) return false;
  const has = new Map<string, unknown>(Object.entries(current));
  return Object.entries(value).every(([name, part]) => has.get(name) === part);
}
