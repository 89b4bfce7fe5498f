/**
 * Serves the sends, receives, descriptions, result lookups and changes of slots that name a partitioned queue, by calls
 * to the groups of its partitions. Calls that name a partition themselves, such as those with receipts, go to its group
 * directly. See docs/internals/groups/partitions.md.
 */

import type { GroupId } from "@kqueuey/base";
import {
  changedSlotOf,
  commandSpec,
  type QueueId,
  type QueueMachine,
  validateCommand,
} from "@kqueuey/queue";
import type { RequestHandle, ResultRequest, ResultsRequest } from "../api/engine-request.ts";
import {
  type CommandRequest,
  type EngineReply,
  failure,
  type ReceiveRequest,
  type TracedRequest,
} from "../api/engine-request.ts";
import type { NodeConfig } from "../api/node-config.ts";
import type { SharedBudgets } from "../budgets/shared-budgets.ts";
import { type Pace, SLEEP_MS_MAX, TICK_EVERY_MS } from "../clock/tick-intervals.ts";
import type { ClusterHealth } from "../health/cluster-health.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import { describePartitions } from "./describe.ts";
import { findResult } from "./find-result.ts";
import { type PartitionDeps, PartitionedCall } from "./partitioned-call.ts";
import { Poll, PollLine } from "./poll-line.ts";
import { ReportedDuplicates } from "./reported-duplicates.ts";
import { ResultLookups } from "./result-lookups.ts";
import { SlotChange } from "./slot-change.ts";
import { SplitSend } from "./split-send.ts";
import { StandardSend } from "./standard-send.ts";

/** A line is kept for this long after its last use, so that it remembers whose turn it is and which groups are down. */
const LINE_KEPT_MS = 60_000;

const MALFORMED = failure(
  "MALFORMED_REQUEST",
  "only a valid send, receive, description, result lookup or change of a slot can name a partitioned queue",
);
const TOO_MANY = failure("THROTTLED", "this node has too many calls in flight: retry shortly");

/** The limits of {@link PartitionRouter}. */
export interface PartitionRouterLimits {
  /** How long a call may wait for a leader. */
  readonly timeoutMs: number;
  /** The maximum number of receives in progress. */
  readonly pollsMax: number;
  /** The maximum number of long polls that wait at this node, including those at its leaders. */
  readonly waitingMax: number;
  readonly budgets: Pick<SharedBudgets, "partitionedPolls" | "pollsOfOthers">;
}

/** Creates the router of a node. */
export function createPartitionRouter(
  config: Pick<NodeConfig, "id" | "requestTimeoutMs" | "callsMax" | "limits">,
  node: Pick<PartitionDeps, "call" | "cancel" | "leaderOf"> & {
    readonly health: Pick<ClusterHealth, "isolation">;
    replica(group: GroupId): { readonly machine: Pick<QueueMachine, "catalogueEntry"> } | undefined;
  },
  budgets: PartitionRouterLimits["budgets"],
  host: Pick<PartitionDeps, "wake" | "emptyReceive">,
): PartitionRouter {
  const { requestTimeoutMs: timeoutMs, callsMax: pollsMax, limits } = config;
  return new PartitionRouter(
    { timeoutMs, pollsMax, waitingMax: limits.waitingPollsMax, budgets },
    {
      id: config.id,
      duplicates: new ReportedDuplicates(),
      // A call that waited at a failed leader of group 0 would also keep its caller from the other partitions.
      call: (group, request, done) => node.call(group, request, done),
      cancel: (handle) => node.cancel(handle),
      leaderOf: (group) => node.leaderOf(group),
      isCutOffFrom: (group) => node.health.isolation.isCutOffFrom(node.leaderOf(group)),
      localEntry: (queueId) => node.replica(METADATA_GROUP)?.machine.catalogueEntry(queueId),
      ...host,
    },
  );
}

/** Routes this node's calls to partitioned queues. Its handles are negative, unlike those of the router. */
export class PartitionRouter {
  readonly #deps: PartitionDeps;
  readonly #limits: PartitionRouterLimits;
  readonly #calls = new Map<RequestHandle, PartitionedCall>();
  readonly #lines = new Map<QueueId, { readonly line: PollLine; usedAtMs: number }>();
  readonly #changed = new Set<PollLine>();
  #handle = 0;
  #sends = 0;
  #polls = 0;
  #nowMs = 0;
  /** Increases whenever the long polls are ended. */
  #pollEpoch = 0;
  #tickedAtMs = Number.NEGATIVE_INFINITY;
  #nextEndMs = Number.POSITIVE_INFINITY;

  constructor(limits: PartitionRouterLimits, deps: PartitionDeps) {
    this.#limits = limits;
    this.#deps = deps;
  }

  /** The number of long polls that wait here. A poll for a single partition waits at its leader instead. */
  get waitingPolls(): number {
    return this.#limits.budgets.partitionedPolls;
  }

  /** True if some of those polls would miss a message until a timer has renewed their watches. */
  get lacksWatch(): boolean {
    return [...this.#lines.values()].some(({ line }) => line.lacksWatch);
  }

  /** Starts a call. Unless it is cancelled, `done` is called once, possibly synchronously. */
  call(request: TracedRequest, done: (reply: EngineReply) => void): RequestHandle {
    this.#handle -= 1;
    const handle = this.#handle;
    const open = (ended?: () => void): PartitionedCall => {
      const call = new PartitionedCall(this.#deps, (reply) => {
        this.#calls.delete(handle);
        ended?.();
        if (reply !== undefined) done(reply);
      });
      this.#calls.set(handle, call);
      return call;
    };
    if (request.kind === "receive") this.#receive(request, open);
    else if (request.kind === "command") this.#send(request, open());
    else if (request.kind === "describe") describePartitions(this.#deps, open(), request.queueId);
    else if (request.kind === "result" || request.kind === "results")
      this.#findResult(open(), request);
    else done(MALFORMED);
    return handle;
  }

  #findResult(call: PartitionedCall, request: ResultRequest | ResultsRequest): void {
    const epoch = this.#pollEpoch;
    const mayWait = (): boolean => epoch === this.#pollEpoch;
    if (request.kind === "result") findResult(this.#deps, call, request, mayWait);
    else new ResultLookups(call).start(this.#deps, request, mayWait);
  }

  /** Cancels a call whose caller has gone. */
  cancel(handle: RequestHandle): void {
    this.#calls.get(handle)?.end(undefined);
  }

  /** Ends the wait of all long polls. */
  endPolls(): void {
    this.#pollEpoch += 1;
    for (const { line } of this.#lines.values()) line.endWaits();
  }

  /** Fails every call in flight, for a shutdown without a reachable leader. */
  endCalls(): void {
    const text = "this node is stopping and cannot reach a leader: retry on another node";
    for (const call of [...this.#calls.values()]) call.end(failure("UNAVAILABLE", text));
  }

  /** Advances the receives. Call it in every engine run, before the router's. */
  run(nowMs: number, pace: Pace): void {
    this.#nowMs = nowMs;
    // Lines need ticks mainly to follow elections and failures, during which the node is ticking.
    const isOftenDue = pace === "ticking" || nowMs >= this.#nextEndMs;
    if (nowMs - this.#tickedAtMs >= (isOftenDue ? TICK_EVERY_MS : SLEEP_MS_MAX)) this.#tick();
    if (!this.hasChanges) return;
    const lines = [...this.#changed];
    this.#changed.clear();
    for (const line of lines) {
      line.run(nowMs);
      this.#nextEndMs = Math.min(this.#nextEndMs, line.nextEndMs);
    }
  }

  /** True if receives are waiting only for the next `run`. */
  get hasChanges(): boolean {
    return this.#changed.size > 0;
  }

  /** No long poll that waits here ends before this time. */
  get nextEndMs(): number {
    return this.#nextEndMs;
  }

  #tick(): void {
    this.#tickedAtMs = this.#nowMs;
    this.#nextEndMs = Number.POSITIVE_INFINITY;
    for (const [queueId, entry] of this.#lines) {
      if (!entry.line.isIdle) {
        entry.usedAtMs = this.#nowMs;
        this.#changed.add(entry.line);
      } else if (this.#nowMs - entry.usedAtMs >= LINE_KEPT_MS) {
        entry.line.close();
        this.#lines.delete(queueId);
      }
    }
  }

  #send(request: CommandRequest, call: PartitionedCall): void {
    const valid = validateCommand(request.command);
    const isValid = valid.ok && valid.length === request.command.length;
    const partitionBy = isValid ? commandSpec(request.command).partitionBy : undefined;
    const slot = isValid ? changedSlotOf(request.command) : undefined;
    if (slot !== undefined) new SlotChange(this.#deps, call, request, slot).start();
    else if (partitionBy === "messageGroup") new SplitSend(this.#deps, call, request).start();
    else if (partitionBy === "route") {
      this.#sends += 1;
      new StandardSend(this.#deps, call, request).start(this.#sends);
    } else call.end(MALFORMED);
  }

  #receive(request: ReceiveRequest, open: (ended?: () => void) => PartitionedCall): void {
    const valid = validateCommand(request.command);
    if (!valid.ok || valid.kind !== "receive" || valid.queueId === 0) {
      open().end(MALFORMED);
      return;
    }
    if (this.#polls >= this.#limits.pollsMax) {
      open().end(TOO_MANY);
      return;
    }
    const line = this.#lineOf(valid.queueId);
    const ended = (): void => {
      this.#polls -= 1;
      line.remove(poll);
    };
    const poll: Poll = new Poll(open(ended), request, valid.operations);
    this.#polls += 1;
    line.add(poll);
  }

  #lineOf(queueId: QueueId): PollLine {
    const known = this.#lines.get(queueId);
    if (known !== undefined) {
      known.usedAtMs = this.#nowMs;
      return known.line;
    }
    const changed = (): void => {
      this.#changed.add(line);
      this.#deps.wake();
    };
    const { timeoutMs, waitingMax, budgets } = this.#limits;
    const line = new PollLine(this.#deps, queueId, {
      timeoutMs,
      changed,
      count: (change) => {
        budgets.partitionedPolls += change;
      },
      isFull: () => budgets.pollsOfOthers() >= waitingMax,
    });
    this.#lines.set(queueId, { line, usedAtMs: this.#nowMs });
    return line;
  }
}
