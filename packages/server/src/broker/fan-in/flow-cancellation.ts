/**
 * Cancels a parent, the *root* of a flow, with all of its descendants. A *pass* reads the holders of the places in all
 * parents that the call knows, and follows those that are parents themselves.
 *
 * Every waiting parent is closed before any of its children is cancelled, so that no failed place releases it. A pass
 * can miss a message that moves between two queues, so nothing counts as finished until two passes in a row have found
 * only parents. Those are then removed from the bottom. Each remaining message thus stays reachable from the root, and
 * any node can continue a cancellation without knowing anything about the earlier calls.
 */
import { ByteWriter, type GroupId, must } from "@kqueuey/base";
import { KQueueyError, uuidText } from "@kqueuey/contract";
import {
  COMMAND_OPERATIONS_MAX,
  encodeCancelMatching,
  encodeCloseParents,
  type FilterTerm,
  type ParentAddress,
  type PlaceHolder,
  SCAN_PARENTS_MAX,
} from "@kqueuey/queue";
import { sleep } from "../../host/host-port.ts";
import { groupBy } from "../batches.ts";
import type { CallContext } from "../call-context.ts";
import { unexpectedResult } from "../calls/command-outcomes.ts";
import type { Holder } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { CancelledFlow, JobApi } from "../job-api.ts";
import { MessageChanges } from "../message-changes/message-changes.ts";
import { addressesOf, type FlowRoot, findRoot } from "./flow-root.ts";
import { keyOf, ParentLookahead } from "./parent-lookahead.ts";
import {
  catalogueWithFlows,
  findHolders,
  type GroupHolders,
  unavailableError,
} from "./place-holders.ts";

/** Some parents, and the queues in which a pass has found the holders of their places. */
interface Batch {
  readonly parents: readonly ParentAddress[];
  readonly queues: readonly GroupHolders[];
}

/** What one pass has found. */
interface Pass {
  /** A parent is in an earlier batch than its descendants, or in the same one. */
  readonly batches: readonly Batch[];
  readonly unavailable: readonly GroupId[];
}

/** A call returns this long after its first cancellation, so it makes progress however long its passes take. */
const CALL_MS = 2_000;
/** How long a call waits for messages in transit while it can cancel nothing else. */
const TRANSIT_WAIT_MS = 5_000;
const TRANSIT_POLL_MS = 50;
/** The time limit of the remaining reads of a pass that has already waited in vain for a Raft group. */
const FURTHER_READ_MS = 1_000;
const CLEAN_PASSES = 2;

/** Implements `Broker.cancelFlow`. The root goes last, so that its key is not freed while its flow still runs. */
export async function cancelFlow(
  calls: QueueCalls,
  ...[context, queue, target, checkAccess]: Parameters<JobApi["cancelFlow"]>
): Promise<CancelledFlow> {
  // This refuses the call below feature level 11, whatever its target is.
  await catalogueWithFlows(calls, context);
  let descendants = 0;
  const result = await new MessageChanges(calls).cancelRoot(
    context,
    queue,
    { target, checkAccess },
    async (call, id, found) => {
      const flow = new FlowCancellation(calls, context, checkAccess);
      const isComplete = await flow.run(await findRoot(calls, call, id, found));
      descendants += flow.cancelled;
      return isComplete ? undefined : { messageId: uuidText(id, 0) };
    },
  );
  return typeof result === "string"
    ? { outcome: result, descendants }
    : { outcome: "unfinished", descendants, ...result };
}

/** One call's part of the cancellation of a flow's descendants. */
class FlowCancellation {
  /** The number of descendants that the call has cancelled. */
  cancelled = 0;
  readonly #calls: QueueCalls;
  /** It has no request id. Each command can be repeated, and a retry must act on what is stored by then. */
  readonly #context: CallContext;
  readonly #checkAccess: ((queue: string) => void) | undefined;
  /** The root and every parent that a pass has found, from the top. A parent stays here after it has ended. */
  readonly #parents: ParentAddress[] = [];
  readonly #depths = new Map<string, number>();
  #endsAtMs: number | undefined;

  constructor(
    calls: QueueCalls,
    { principal, signal }: CallContext,
    checkAccess?: (queue: string) => void,
  ) {
    this.#calls = calls;
    this.#context = { principal, signal };
    this.#checkAccess = checkAccess;
  }

  /** Returns true once no descendant remains, and false if another call must continue. It leaves the root closed. */
  async run({ addresses, waitsIn }: FlowRoot): Promise<boolean> {
    if (addresses.length === 0) return true;
    this.#follow(addresses, 0);
    // This pass changes nothing, so a caller that lacks a right leaves the flow as it is.
    const first = await this.#read();
    try {
      if (waitsIn !== undefined) await this.#close(waitsIn, addresses);
      return await this.#cancelFrom(first);
    } catch (error) {
      throw incompleteError(KQueueyError.from(error));
    }
  }

  async #cancelFrom(first: Pass): Promise<boolean> {
    const { host } = this.#calls;
    let progressAtMs = host.monotonicMs();
    let cleanPasses = 0;
    let knownParents = 0;
    for (let pass = first; ; pass = await this.#read()) {
      const before = this.cancelled;
      await this.#closeNested(pass);
      await this.#cancelPlain(pass);
      if (pass.unavailable.length > 0) throw unavailableError(pass.unavailable);
      const found = pass.batches.flatMap(({ queues }) => queues);
      const hasOthers = found.some(({ plain, moving }) => plain + moving > 0);
      // A parent that this pass has discovered may have accepted children until it was closed just now.
      const isClean = !hasOthers && knownParents === this.#parents.length;
      knownParents = this.#parents.length;
      cleanPasses = isClean ? cleanPasses + 1 : 0;
      if (cleanPasses === CLEAN_PASSES) {
        if (found.length === 0) return true;
        await this.#removeParents(pass);
        cleanPasses = 0;
      }
      if (this.#isOutOfTime) return false;
      if (this.cancelled > before) progressAtMs = host.monotonicMs();
      else if (hasOthers) {
        if (host.monotonicMs() - progressAtMs >= TRANSIT_WAIT_MS) throw inTransitError();
        await sleep(host, TRANSIT_POLL_MS);
      }
    }
  }

  get #isOutOfTime(): boolean {
    return this.#endsAtMs !== undefined && this.#calls.host.monotonicMs() >= this.#endsAtMs;
  }

  #follow(addresses: readonly ParentAddress[], depth: number): void {
    const key = keyOf(must(addresses[0], "an address of a parent"));
    if (this.#depths.has(key)) return;
    this.#depths.set(key, depth);
    this.#parents.push(...addresses);
  }

  #depthOf(parent: ParentAddress): number {
    return must(this.#depths.get(keyOf(parent)), "a parent that a pass has asked for");
  }

  /** Makes one pass. Throws if it finds a message that the caller may not cancel. */
  async #read(): Promise<Pass> {
    const batches: Batch[] = [];
    const lookahead = new ParentLookahead(this.#calls, this.#context);
    let unavailable: readonly GroupId[] = [];
    for (let at = 0; at < this.#parents.length;) {
      const parents = this.#parents.slice(at, at + SCAN_PARENTS_MAX);
      at += parents.length;
      const found = await findHolders(this.#calls, this.#context, {
        parents,
        listed: "parents",
        ...(unavailable.length > 0 && { timeoutMs: FURTHER_READ_MS }),
      });
      if (found.unavailable.length > 0) unavailable = found.unavailable;
      batches.push({ parents, queues: found.queues });
      const follow = (queue: Holder, { origin, place }: PlaceHolder): void =>
        this.#follow(addressesOf(found.catalogue, queue, origin), this.#depthOf(place) + 1);
      for (const queue of found.queues) {
        if (hasStationary(queue)) this.#checkAccess?.(queue.name);
        for (const holder of queue.holders) follow(queue, holder);
      }
      lookahead.note(found);
      for (const { queue, holder } of await lookahead.look()) follow(queue, holder);
    }
    return { batches, unavailable };
  }

  async #closeNested({ batches }: Pass): Promise<void> {
    for (const { queues } of batches) {
      const closings = queues.map(({ group, name, holders }) => {
        const open = holders.filter(isOpen).map(({ origin }) => ({ group, ...origin }));
        return this.#close({ group, queue: name }, open);
      });
      await Promise.all(closings);
    }
  }

  async #close(
    target: NonNullable<FlowRoot["waitsIn"]>,
    parents: readonly ParentAddress[],
  ): Promise<void> {
    for (let at = 0; at < parents.length; at += COMMAND_OPERATIONS_MAX) {
      const writer = new ByteWriter();
      encodeCloseParents(writer, parents.slice(at, at + COMMAND_OPERATIONS_MAX));
      await this.#calls.command(this.#context, target, writer.take());
    }
  }

  /** Cancels the holders that are not parents. */
  async #cancelPlain({ batches }: Pass): Promise<void> {
    for (const { parents, queues } of batches) {
      const filter = [{ kind: "place", parents }, { kind: "not-parent" }] as const;
      const targets = queues.filter((queue) => queue.plain > 0 && hasStationary(queue));
      await Promise.all(targets.map((queue) => this.#cancelRange(queue, filter)));
    }
  }

  /**
   * Removes the parents level by level. A released one may pass its place to an heir or become a dead letter meanwhile,
   * so the levels above it wait for further passes. A closed one can do neither.
   */
  async #removeParents({ batches }: Pass): Promise<void> {
    const parts = batches.flatMap(({ queues }) => this.#partsOf(queues));
    let depthMin = 0;
    for (const [depth, queues] of parts.sort(([one], [other]) => other - one)) {
      if (depth < depthMin) return;
      await Promise.all(queues.map((queue) => this.#removeHolders(queue)));
      if (queues.some(({ holders }) => holders.some(({ parent }) => parent?.isClosed !== true)))
        depthMin = depth;
    }
  }

  /** Divides the holders that one batch has found by the depth of their parents. */
  #partsOf(queues: readonly GroupHolders[]): [depth: number, queues: GroupHolders[]][] {
    const parts = queues.flatMap((queue) =>
      [...groupBy(queue.holders, ({ place }) => this.#depthOf(place))].map(([depth, holders]) => ({
        ...queue,
        depth,
        holders,
      })),
    );
    return [...groupBy(parts, ({ depth }) => depth)];
  }

  /** The range ends with a parent that the passes have seen, so it spares any that has been stored since. */
  #removeHolders({ holders, ...queue }: GroupHolders): Promise<void> {
    const first = holders.reduce((min, { sequence }) => Math.min(min, sequence), queue.end);
    const end = holders.reduce((max, { sequence }) => Math.max(max, sequence + 1), first);
    const parents = [...new Map(holders.map(({ place }) => [keyOf(place), place])).values()];
    return this.#cancelRange({ ...queue, holders, first, end }, [{ kind: "place", parents }]);
  }

  async #cancelRange(queue: GroupHolders, filter: readonly FilterTerm[]): Promise<void> {
    const { group, queueId, name, end } = queue;
    for (let from = queue.first; from < end && !this.#isOutOfTime;) {
      const writer = new ByteWriter();
      const requestId = this.#calls.ids.make(this.#context, "cancel flow", name);
      const action = "cancel-running";
      encodeCancelMatching(writer, { requestId, queueId, action, from, end, filter });
      const target = { group, queue: name, command: writer.take() };
      const outcome = await this.#calls.commandUnless("queue-not-found", this.#context, target);
      // The queue has been deleted, or the partition has drained.
      if (outcome === undefined) return;
      if (outcome.kind !== "scanned") throw unexpectedResult(outcome.kind);
      this.cancelled += outcome.cancelled;
      if (this.cancelled > 0) this.#endsAtMs ??= this.#calls.host.monotonicMs() + CALL_MS;
      from = outcome.next;
    }
  }
}

/** Whether a queue has holders outside its outbox. No command reaches the others. */
function hasStationary({ plain, holders, moving }: GroupHolders): boolean {
  return plain + holders.length > moving;
}

function isOpen({ parent }: PlaceHolder): boolean {
  return parent?.isWaiting === true && !parent.isClosed;
}

function inTransitError(): KQueueyError {
  const text =
    "some descendants have stayed in transit to another queue, which may be unavailable or full (see kqueuey doctor)";
  return new KQueueyError("UNAVAILABLE", text);
}

function incompleteError(cause: KQueueyError): KQueueyError {
  const text = `the flow is only partly cancelled, and its closed parents stay stored without ever running until you repeat the call: ${cause.message}`;
  return new KQueueyError(cause.code, text, { details: cause.details, cause });
}
