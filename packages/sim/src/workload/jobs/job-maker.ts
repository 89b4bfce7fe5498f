/** Draws the messages of the job workload, for senders, acknowledgements and schedules. */
import { firstLevelWith, PRIORITIES } from "@kqueuey/queue";
import type { KnownQueue } from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import type { JobRates } from "./job-plan.ts";
import type { NewJob } from "./job-requests.ts";

type Origin = "send" | "follow-up" | "tick";
type MakerRates = JobRates & { readonly delayed: number };

/** The names of the slots. They are few, so that sends meet waiting and in-flight messages. */
export const SLOTS: readonly string[] = ["s1", "s2", "s3"];
/** The delays of new, released and rescheduled messages. */
export const DELAYS_MS: readonly number[] = [0, 30, 200, 600, 1_500];
/** The costs of messages. The largest exceeds every burst, and so leaves a bucket in debt. */
export const COSTS: readonly number[] = [2, 2, 5, 12, 40];

/** A body ends with its cost and its message group, so that workers and checkers can tell both. */
const COST_MARK = "$";
const GROUP_MARK = "@";
const TTLS_MS = [1, 50, 300, 1_000];
const MAX_DELAYS_MS = [0, 100, 500];
const KEEP_RESULT_MS = [200, 2_000];

/** Makes the messages of one client, each with a unique body. */
export class JobMaker {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #rates: MakerRates;
  #made = 0;

  constructor(context: WorkloadContext, client: Client, rates: MakerRates) {
    this.#context = context;
    this.#client = client;
    this.#rates = rates;
  }

  /** Draws options that the broker would accept for the queue. */
  make(queue: KnownQueue, origin: Origin): NewJob {
    return this.#make(queue, origin, this.#rates);
  }

  /** Makes a message that may hold a place, and is therefore not unique. */
  makeChild(queue: KnownQueue, origin: Origin): NewJob {
    return this.#make(queue, origin, { ...this.#rates, unique: 0 });
  }

  /** Makes a child with a slot, for a queue that supports slots. */
  makeInSlot(queue: KnownQueue): NewJob {
    return this.#make(queue, "send", { ...this.#rates, unique: 0, slot: 10_000 });
  }

  makeWithoutSlot(queue: KnownQueue, origin: Origin): NewJob {
    return this.#make(queue, origin, { ...this.#rates, slot: 0 });
  }

  #make(queue: KnownQueue, origin: Origin, rates: MakerRates): NewJob {
    const { random, number } = this.#client;
    const draw = <Value>(rate: number, values: readonly Value[]): Value | undefined =>
      random.chance(rate, 10_000) ? random.pick(values) : undefined;
    const { groups = 0, isPartitionable = false, isTemporary = false } = queue.jobs ?? {};
    const isStandard = queue.fifo === undefined;
    const drawn = random.between(isStandard ? 0 : 1, groups);
    const slot = isStandard && !isTemporary ? draw(rates.slot, SLOTS) : undefined;
    // A partitioned queue with group limits requires each slot to stay in one message group.
    const groupNumber =
      isPartitionable && slot !== undefined ? Math.min(groups, SLOTS.indexOf(slot)) : drawn;
    const group = groupNumber === 0 ? undefined : `g${groupNumber}`;
    this.#made += 1;
    const hasCost = this.#context.allowsGroupControls && happens(this.#client, rates.cost);
    const cost = hasCost ? random.pick(COSTS) : undefined;
    const name = `${origin}-${number}-${this.#made}${cost === undefined ? "" : COST_MARK + cost}`;
    const job: NewJob = {
      queue,
      body: group === undefined ? name : name + GROUP_MARK + group,
      cost,
      group,
      slot,
      delayMs: isStandard ? draw(rates.delayed, DELAYS_MS) : undefined,
      retainsFromDue:
        (origin !== "tick" && this.#made % 2 === 0 && !this.#context.writesOldData) || undefined,
      priority: isStandard ? draw(rates.priority, PRIORITIES) : undefined,
      ttlMs: draw(rates.ttl, TTLS_MS),
      maxDelayMs: slot === undefined ? undefined : draw(5_000, MAX_DELAYS_MS),
      keepResultMs: origin === "send" ? draw(rates.result, KEEP_RESULT_MS) : undefined,
    };
    const { unique = 0 } = rates;
    if (slot === undefined || unique === 0) return job;
    if (this.#context.level >= firstLevelWith("hasUniqueSlots") && random.chance(unique, 10_000))
      return { ...job, isUnique: true, maxDelayMs: undefined };
    // A duplicate can ask for the result of a replacing message, which records its owner only if it keeps one itself.
    return origin === "send" ? { ...job, keepResultMs: random.pick(KEEP_RESULT_MS) } : job;
  }
}

/** Returns the cost that the sender of a message has written into its body. */
export function costIn(body: string): number {
  return Number.parseInt(body.split(COST_MARK)[1] ?? "1", 10);
}

/** Returns the name of the message group in a body, or "" if the message has none. */
export function groupIn(body: string): string {
  return body.split(GROUP_MARK)[1] ?? "";
}
