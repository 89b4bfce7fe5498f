/**
 * Makes a queue pay for what it adds to other queues. A leader has one ledger for memory and one for disk space.
 *
 * A queue that holds more than its share of the resource is *oversized*, and refuses sends. It can still grow through
 * dead letters, follow-up messages and copies, which must not be refused. These are *charged* to their
 * source. A source whose charge exceeds a small part of the share is *overcharged*, and refuses sends too. Messages for
 * an overcharged queue are charged in turn, so the refusal reaches the start of a pipeline of any length.
 *
 * Every charge has an oversized queue as its *cause*, and has no effect while that queue is within its share. The
 * queues of a cycle therefore cannot keep each other overcharged. The amount is kept a little longer, because the share
 * rises and falls with every reclaimed segment, and each rise would otherwise give every stage a new allowance. It is
 * not kept if the cause has shrunk, so a slow source accumulates no charge while workers hold the cause near its share.
 *
 * A new leader adopts the restrictions of its queues. A shortage itself causes leadership transfers, and if each of
 * them released the sources, a pipeline would use up the room of all other queues.
 */
import {
  type CommandKind,
  type Flow,
  type FlowTally,
  type QueueMachine,
  queueId,
} from "@kqueuey/queue";
import type { RestrictedQueues } from "../health/restricted-queues.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";

const REVIEW_EVERY_MS = 100;
/** The part of the share that a source may be charged. It leaves most of what is free to the other queues. */
const CHARGE_MAX = 1 / 32;
/** How long a charge is kept after its target has ceased to be restricted, unless its cause shrinks. */
const CHARGE_KEPT_MS = 2_000;

/** The resource that a {@link ChargeLedger} accounts for, and its other collaborators. */
export interface ChargeLedgerDeps {
  readonly restricted: RestrictedQueues;
  machine(): QueueMachine;
  /** Returns this node's copy of group 0. */
  metadata(): QueueMachine | undefined;
  /** Returns true if messages must be counted although no queue is restricted yet. */
  isShort(): boolean;
  shareBytes(): number;
  /** Returns what a queue holds on this node, in all of its partitions. */
  heldBytes(queue: number): number;
  /** Whether a queue holds any of the resource in this leader's Raft group. */
  isLocal(queue: number): boolean;
  costOf(flow: Flow): number;
}

/** What one source has added to one restricted target. */
interface Charge {
  bytes: number;
  cause: number;
  /** When the charge is forgotten. It is undefined while the target is restricted. */
  untilMs?: number | undefined;
  /** The most that the cause has held on this node at a review. */
  peakBytes?: number;
}

/** The oversized queues and the charges of one period of leadership. */
export class ChargeLedger implements LeaderTask {
  readonly #deps: ChargeLedgerDeps;
  readonly #own = { oversized: new Map<number, number>(), overcharged: new Map<number, number>() };
  /** The charges by source, and then by target. */
  readonly #charges = new Map<number, Map<number, Charge>>();
  readonly #tally: FlowTally = new Map();
  #nextReviewMs = 0;
  #hasAdopted = false;

  constructor(deps: ChargeLedgerDeps) {
    this.#deps = deps;
  }

  /** Charges for the messages that were passed on, and releases the queues whose restriction has ended. */
  run(nowMs: number): void {
    const deps = this.#deps;
    if (!this.#hasAdopted) this.#adoptRestrictions();
    const { flowTallies } = deps.machine().meter;
    if (deps.restricted.isEmpty && !deps.isShort()) flowTallies.delete(this.#tally);
    else flowTallies.add(this.#tally);
    if (this.#tally.size > 0) {
      for (const flows of this.#tally.values())
        for (const flow of flows.values()) this.#charge(flow);
      this.#tally.clear();
    }
    if (this.#own.oversized.size + this.#charges.size === 0 || nowMs < this.#nextReviewMs) return;
    this.#nextReviewMs = nowMs + REVIEW_EVERY_MS;
    for (const queue of this.#own.oversized.keys()) this.review(queue);
    for (const [source, charges] of this.#charges) this.#reviewCharges(source, charges, nowMs);
  }

  stop(): void {
    const { oversized, overcharged } = this.#own;
    this.#deps.machine().meter.flowTallies.delete(this.#tally);
    this.#deps.restricted.onStepDown(this.#own);
    for (const table of [oversized, overcharged])
      for (const queue of table.keys()) this.#record(table, queue, undefined);
  }

  /** Records and returns whether a queue of this leader is oversized. */
  review(queue: number, heldBytes: number = this.#deps.heldBytes(queue)): boolean {
    const shareBytes = this.#deps.shareBytes();
    const isOversized = heldBytes > shareBytes;
    this.#record(this.#own.oversized, queue, isOversized ? Math.floor(shareBytes) : undefined);
    return isOversized;
  }

  /** A queue of another Raft group is reviewed by its own leader. */
  reviewIfLocal(queue: number): void {
    if (this.#deps.isLocal(queue)) this.review(queue);
  }

  /** Whether a validated send must be refused. A topic refuses only the publishes that match a target that it fills. */
  isOvercharged(source: number, kind: CommandKind, command: Uint8Array): boolean {
    const { restricted } = this.#deps;
    if (restricted.isEmpty || restricted.causeOf(source) === undefined) return false;
    if (kind !== "publish" && kind !== "publishFifo" && kind !== "publishKeyed") return true;
    const charges = this.#charges.get(source);
    return [...this.#deps.machine().disk.lanesOfPublish(command)].some((lane) => {
      const target = this.#targetOfLane(lane);
      const charge = charges?.get(target) ?? charges?.get(this.#causeAt(target) ?? target);
      return charge !== undefined && this.#isExcessive(charge);
    });
  }

  /** Reports have neither the amount nor the target of a charge, so an adopted charge lasts as long as its cause. */
  #adoptRestrictions(): void {
    const { restricted } = this.#deps;
    this.#hasAdopted = true;
    for (const queue of restricted.queuesIn("oversized")) this.reviewIfLocal(queue);
    for (const source of restricted.queuesIn("overcharged")) {
      const cause = restricted.causeOf(source);
      if (cause === undefined || !this.#leads(source)) continue;
      this.#charges.set(source, new Map([[cause, { bytes: Infinity, cause }]]));
      this.#record(this.#own.overcharged, source, cause);
    }
  }

  /** Whether this leader's Raft group has the queue or one of its partitions, even an empty one. */
  #leads(queue: number): boolean {
    const local = this.#deps.machine().partitions;
    const partitions = this.#deps.metadata()?.transfers.target(queue)?.partitions;
    const ids = partitions?.map((each) => each.queueId) ?? [queueId(queue)];
    return ids.some((id) => local.isOpen(id) || local.isSealed(id));
  }

  #charge(flow: Flow): void {
    const { source } = flow;
    const target = flow.isLane ? this.#targetOfLane(flow.target) : flow.target;
    this.reviewIfLocal(target);
    const cause = this.#causeAt(target);
    if (cause === undefined || cause === source || target === source) return;
    const charges = this.#charges.get(source) ?? new Map<number, Charge>();
    const charge = charges.get(target) ?? { bytes: 0, cause };
    charge.bytes += this.#deps.costOf(flow);
    charge.cause = cause;
    this.#charges.set(source, charges.set(target, charge));
    if (this.#isExcessive(charge)) this.#record(this.#own.overcharged, source, cause);
  }

  #reviewCharges(source: number, charges: Map<number, Charge>, nowMs: number): void {
    for (const [target, charge] of charges) {
      const cause = this.#causeAt(target);
      charge.cause = cause ?? charge.cause;
      charge.untilMs = cause === undefined ? (charge.untilMs ?? nowMs + CHARGE_KEPT_MS) : undefined;
      // A cause of which this node holds nothing may have shrunk too.
      const heldBytes = this.#deps.heldBytes(charge.cause);
      charge.peakBytes = Math.max(charge.peakBytes ?? 1, heldBytes);
      if (charge.untilMs === undefined) continue;
      if (nowMs >= charge.untilMs || heldBytes < charge.peakBytes) charges.delete(target);
    }
    if (charges.size === 0) this.#charges.delete(source);
    const excessive = [...charges.values()].find((charge) => this.#isExcessive(charge));
    this.#record(this.#own.overcharged, source, excessive?.cause);
  }

  /** Returns the oversized queue that a target's messages are filling, which may be the target itself. */
  #causeAt(target: number): number | undefined {
    const { restricted } = this.#deps;
    return restricted.exceededShareOf(target) === undefined ? restricted.causeOf(target) : target;
  }

  #isExcessive({ bytes, cause }: Charge): boolean {
    return bytes > CHARGE_MAX * (this.#deps.restricted.exceededShareOf(cause) ?? Infinity);
  }

  /** Returns 0, which is no queue's id, if the subscription or its queue no longer exists. */
  #targetOfLane(id: number): number {
    const metadata = this.#deps.metadata();
    const lane = metadata?.subscriptions.lane(id);
    return (lane && metadata?.findQueue(lane.queue)?.queueId) ?? 0;
  }

  #record(table: Map<number, number>, queue: number, value: number | undefined): void {
    const sizeBefore = table.size;
    if (value === undefined) table.delete(queue);
    else table.set(queue, value);
    if (table.size !== sizeBefore) this.#deps.restricted.onChange(this.#own);
  }
}
