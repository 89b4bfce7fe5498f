/**
 * The receives that this node has taken for one partitioned queue. A receive is at one partition at a time and does not
 * wait there, so it is never granted twice. It passes through these phases:
 *
 * - `asking`: a retry asks all partitions whether one knows an earlier attempt.
 * - `sweeping`: the receive tries each partition once. Short polls do this, and any receive after a failure.
 * - `waiting`: a long poll waits in line until a watch reports messages.
 */
import {
  attemptKeyBytes,
  commandForPartition,
  type QueueId,
  withReceiveLimit,
} from "@kqueuey/queue";
import { type EngineReply, failure, type ReceiveRequest } from "../api/engine-request.ts";
import { CUT_OFF } from "../health/isolation.ts";
import { type EmptyReporter, emptyGrant, emptyReply } from "../receives/empty-grant.ts";
import { SHARE_AFTER_MS } from "../receives/waiters.ts";
import {
  isRejected,
  naming,
  type PartitionDeps,
  type PartitionedCall,
  rejected,
} from "./partitioned-call.ts";
import { DOWN_AFTER_MS, type Source, Sources } from "./sources.ts";
import { WaitingWorkers } from "./waiting-workers.ts";

/** A shorter wait might end before the watches have been answered, so such a receive begins with a sweep. */
const SWEEP_BELOW_MS = 1_000;
/** A node cannot see the polls at other nodes. It assumes as many as its own at each leader, or at this many nodes. */
const POLLED_NODES_MIN = 3;

const NO_LEADER = failure(
  "UNAVAILABLE",
  "no partition of the queue has a leader: an election is in progress or too many nodes are down; retry the request",
  "no-quorum",
);
const TOO_MANY = failure(
  "THROTTLED",
  "too many receives are waiting: retry shortly, or raise waitingPollsMax",
);

/** What a line needs from its router. */
export interface PollLineDeps {
  /** A receive fails if no partition responds for this long after its wait. */
  readonly timeoutMs: number;
  /** Asks for a call of `run`. */
  changed(): void;
  /** Reports that a long poll has joined (1) or left (-1) the line. */
  count(change: 1 | -1): void;
  /** Returns true if the node has reached its limit of waiting receives. */
  isFull(): boolean;
}

/** One receive. */
export class Poll {
  readonly call: PartitionedCall;
  readonly request: ReceiveRequest;
  readonly maxMessages: number;
  readonly mayBeRetry: boolean;
  phase: "new" | "asking" | "sweeping" | "waiting" = "new";
  startedMs = 0;
  /** When the line had last served a long poll, as of this one's start. */
  servedBeforeMs = 0;
  /** When the wait for messages ends. */
  untilMs = 0;
  /** The partition that has the receive now. */
  at: Source | undefined;
  /** The partition that knows an earlier attempt. */
  known: Source | undefined;
  /** The number of partitions whose answer to that question is outstanding. */
  unanswered = 0;
  /** The partitions that the current sweep has tried. */
  readonly tried: Set<Source> = new Set();
  /** The best reason for which the sweep has no messages so far. */
  result: "empty" | EngineReply | undefined;
  /** False once an attempt may have been executed without this node knowing. */
  isFirstTry: boolean;
  hasWaited = false;
  /** Whether its latest request to a partition asked only for a share of the messages. */
  isShare = false;

  constructor(call: PartitionedCall, request: ReceiveRequest, maxMessages: number) {
    this.call = call;
    this.request = request;
    this.maxMessages = maxMessages;
    this.mayBeRetry = request.mayBeRetry === true || attemptKeyBytes(request.command) !== undefined;
    this.isFirstTry = request.isFirstTry === true;
  }
}

/** The receives of one queue. */
export class PollLine {
  readonly #queueId: QueueId;
  readonly #router: PollLineDeps;
  readonly #sources: Sources;
  readonly #reportEmpty: EmptyReporter;
  /** The receives that are not in line: new, asking, sweeping or at a partition. */
  readonly #active = new Set<Poll>();
  /** The long polls in line that have had their turn in vain, those that have not had one yet, and the spare ones. */
  readonly #lines = [new Set<Poll>(), new Set<Poll>(), new Set<Poll>()] as const;
  readonly #workers = new WaitingWorkers();
  #nextEndMs = Number.POSITIVE_INFINITY;
  #servedAtMs = Number.NEGATIVE_INFINITY;
  #nowMs = 0;

  constructor(deps: PartitionDeps, queueId: QueueId, router: PollLineDeps) {
    this.#queueId = queueId;
    this.#router = router;
    const { emptyReceive } = deps;
    this.#reportEmpty =
      emptyReceive && ((id, reason) => emptyReceive({ queue: deps.localEntry(id)?.name, reason }));
    this.#sources = new Sources(deps, queueId, {
      changed: () => router.changed(),
      gone: () => this.#endAllAsDeleted(),
    });
  }

  /** True if the line holds nothing that a later receive could use. */
  get isIdle(): boolean {
    return this.#active.size + this.#waiting === 0 && !this.#sources.hasWatches;
  }

  /** True if long polls are in line while some partition has no watch, for example during an election. */
  get lacksWatch(): boolean {
    return this.#waiting > 0 && !this.#sources.areAllWatched;
  }

  /** No long poll in line ends its wait before this time. */
  get nextEndMs(): number {
    return this.#nextEndMs;
  }

  get #waiting(): number {
    return this.#lines[0].size + this.#lines[1].size + this.#lines[2].size;
  }

  add(poll: Poll): void {
    this.#active.add(poll);
    this.#router.changed();
  }

  /** Forgets a receive that has ended. */
  remove(poll: Poll): void {
    this.#active.delete(poll);
    if (this.#leaveLine(poll) || poll.isShare) this.#router.changed();
  }

  /** Ends the wait of every long poll. */
  endWaits(): void {
    for (const poll of this.#all()) poll.untilMs = 0;
    this.#nextEndMs = 0;
    this.#router.changed();
  }

  close(): void {
    this.#sources.close();
  }

  /** Takes every step that is possible now. Call it after `changed`, at `nextEndMs` and on every tick. */
  run(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#sources.update(nowMs);
    if (this.#sources.areAllCutOff) {
      for (const poll of this.#all()) poll.call.end(failure("UNAVAILABLE", CUT_OFF, "no-quorum"));
    }
    if (nowMs >= this.#nextEndMs) this.#endExpiredWaits();
    for (const poll of [...this.#active]) if (!poll.call.isEnded) this.#advance(poll);
    this.#dispatch();
    this.#sources.watchEmpty(this.#waiting, this.#workers);
  }

  #advance(poll: Poll): void {
    if (poll.phase === "new") this.#begin(poll);
    if (poll.phase === "asking") {
      const isOver = poll.unanswered === 0 || this.#nowMs - poll.startedMs >= DOWN_AFTER_MS;
      if (poll.known === undefined && !isOver) return;
      poll.call.inner.cancelAll();
      this.#proceed(poll);
    }
    if (poll.at !== undefined) this.#leaveIfDown(poll, poll.at);
    if (poll.at === undefined && poll.phase === "sweeping") this.#sweep(poll);
  }

  #begin(poll: Poll): void {
    const sources = this.#sources;
    if (poll.startedMs === 0) {
      poll.startedMs = this.#nowMs;
      poll.servedBeforeMs = this.#servedAtMs;
      poll.untilMs = this.#nowMs + poll.request.waitMs;
      if (sources.all.length === 0) sources.refresh();
    }
    if (sources.all.length === 0) {
      if (!sources.isRefreshing) poll.call.end(sources.listFailure ?? NO_LEADER);
      return;
    }
    if (poll.mayBeRetry && sources.all.length > 1) this.#ask(poll);
    else this.#proceed(poll);
  }

  #ask(poll: Poll): void {
    const reachable = this.#sources.all.filter((source) => !this.#sources.isDown(source));
    poll.phase = "asking";
    poll.unanswered = reachable.length;
    for (const source of reachable) {
      const { group, queueId } = source.partition;
      const command = commandForPartition(poll.request.command, queueId);
      poll.call.inner.call(group, { kind: "knowsReceive", command }, (reply) => {
        poll.unanswered -= 1;
        if (reply.kind === "known" && reply.isKnown) poll.known = source;
        this.#router.changed();
      });
    }
  }

  #proceed(poll: Poll): void {
    const { waitMs, precondition } = poll.request;
    // Only a partition's leader can tell that the wait time came from outdated attributes.
    const mustSweep = waitMs < SWEEP_BELOW_MS || precondition !== undefined;
    // At the limit, a receive still gets the messages that are available.
    const mayWait = !mustSweep && this.#sources.all.length > 1 && !this.#router.isFull();
    poll.phase = "sweeping";
    if (poll.known !== undefined) this.#send(poll, poll.known);
    else if (mayWait) this.#tryLocalOrWait(poll);
  }

  /** A local partition responds without a frame between nodes, so trying it is cheaper than watching all partitions. */
  #tryLocalOrWait(poll: Poll): void {
    const local = this.#sources.localOnRoute(poll.request.route);
    if (local === undefined) {
      this.#wait(poll, this.#lines[1]);
      return;
    }
    poll.phase = "waiting";
    this.#send(poll, local);
  }

  #sweep(poll: Poll): void {
    const sources = this.#sources;
    const next = sources.choose(poll.request.route, (source) => !poll.tried.has(source));
    if (next !== undefined) {
      this.#send(poll, next);
      return;
    }
    if (sources.isRefreshing) return;
    const { result } = poll;
    if (result === "empty") {
      if (this.#nowMs >= poll.untilMs) this.#endEmpty(poll);
      else if (!poll.hasWaited && this.#router.isFull()) poll.call.end(TOO_MANY);
      else this.#wait(poll, this.#lines[0]);
      return;
    }
    const mayBeElecting = sources.all.some((source) => !poll.tried.has(source));
    const deadlineMs = poll.startedMs + poll.request.waitMs + this.#router.timeoutMs;
    if (!mayBeElecting || this.#nowMs >= deadlineMs)
      poll.call.end(result ?? sources.listFailure ?? NO_LEADER);
  }

  #endEmpty(poll: Poll): void {
    poll.call.end(emptyReply(emptyGrant(this.#queueId), "partitions-empty", this.#reportEmpty));
  }

  #wait(poll: Poll, line: Set<Poll>): void {
    poll.phase = "waiting";
    poll.hasWaited = true;
    poll.result = undefined;
    poll.tried.clear();
    this.#active.delete(poll);
    (poll.request.role === "spare" ? this.#lines[2] : line).add(poll);
    this.#count(poll, 1);
    this.#nextEndMs = Math.min(this.#nextEndMs, poll.untilMs);
  }

  #count(poll: Poll, change: 1 | -1): void {
    this.#router.count(change);
    this.#workers.count(poll.request.command, change);
  }

  /** Returns false if the receive was not in line. */
  #leaveLine(poll: Poll): boolean {
    const wasInLine = this.#lines.some((line) => line.delete(poll));
    if (wasInLine) this.#count(poll, -1);
    return wasInLine;
  }

  /** Sends the first long polls in line to the partitions that are expected to have messages. */
  #dispatch(): void {
    if (this.#waiting === 0 || !this.#sources.all.some(({ expected }) => expected > 0)) return;
    const polls = this.#lines[0].size + this.#lines[1].size + this.#countShares();
    const shares = polls * Math.max(POLLED_NODES_MIN, this.#sources.leaderCount);
    for (const line of this.#lines) {
      // Spare polls would take the messages that the shares have left for the workers at other nodes.
      if (line === this.#lines[2] && this.#countShares() > 0) return;
      for (const poll of line) {
        const source = this.#sources.choose(poll.request.route, ({ expected }) => expected > 0);
        if (source === undefined) return;
        this.#leaveLine(poll);
        this.#active.add(poll);
        this.#servedAtMs = this.#nowMs;
        const isIdle = this.#nowMs - poll.servedBeforeMs >= SHARE_AFTER_MS;
        const isShare = isIdle && poll.request.role === "primary";
        const share = Math.max(1, Math.floor(source.expected / shares));
        this.#send(poll, source, isShare ? Math.min(share, poll.maxMessages) : undefined);
      }
    }
  }

  /** Counts the receives that are fetching a share from a partition that can respond. */
  #countShares(): number {
    let count = 0;
    for (const { at, isShare } of this.#active)
      if (isShare && at !== undefined && this.#sources.hasLeader(at)) count += 1;
    return count;
  }

  #endExpiredWaits(): void {
    const hasLeader = this.#sources.all.some((source) => this.#sources.hasLeader(source));
    this.#nextEndMs = Number.POSITIVE_INFINITY;
    for (const line of this.#lines) {
      for (const poll of line) {
        if (this.#nowMs < poll.untilMs) this.#nextEndMs = Math.min(this.#nextEndMs, poll.untilMs);
        else if (hasLeader) this.#endEmpty(poll);
        else {
          // An empty response would hide the outage, so the receive waits for a leader like a short poll.
          this.#leaveLine(poll);
          this.#active.add(poll);
          poll.phase = "sweeping";
        }
      }
    }
  }

  #send(poll: Poll, source: Source, limit = poll.maxMessages): void {
    const { group, queueId } = source.partition;
    const { precondition, isRetry, role, caller } = poll.request;
    // The only partition can hold the long poll itself, and grant it in the same entry as a send.
    const isOnly = this.#sources.all.length === 1;
    const waitMs = isOnly ? Math.max(0, Math.round(poll.untilMs - this.#nowMs)) : 0;
    const whole = commandForPartition(poll.request.command, queueId);
    poll.isShare = limit < poll.maxMessages;
    const command = poll.isShare ? withReceiveLimit(whole, limit) : whole;
    const { isFirstTry } = poll;
    source.expected = Math.max(0, source.expected - limit);
    poll.at = source;
    poll.tried.add(source);
    const request = {
      kind: "receive",
      command,
      waitMs,
      precondition,
      isFirstTry,
      isRetry,
      // Some AWS SDKs reuse their ids, so a retry of another call must not replace their first attempt.
      route: poll.mayBeRetry || poll.request.isFirstTry === true ? undefined : poll.request.route,
      role,
      caller,
    } as const;
    poll.call.inner.call(group, request, (reply) => {
      if (waitMs > 0 && reply.kind === "granted") poll.untilMs = 0;
      const isGrant = reply.kind === "granted" && (reply.grant.count > 0 || reply.grant.replayed);
      if (isGrant && reply.grant.count < limit) source.expected = 0;
      poll.hasWaited ||= isRejected(reply, "queue-deleted");
      this.#onReply(poll, source, reply);
    });
  }

  #onReply(poll: Poll, source: Source, reply: EngineReply): void {
    poll.at = undefined;
    this.#router.changed();
    if (reply.kind === "granted" && (reply.grant.count > 0 || reply.grant.replayed)) {
      poll.call.end({ group: source.partition.group, ...reply });
      return;
    }
    const isEmpty = reply.kind === "granted" || isRejected(reply, "moved");
    const isGone = isRejected(reply, "queue-not-found") || isRejected(reply, "queue-deleted");
    const isAtLimit = isRejected(reply, "in-flight-limit");
    if (!isEmpty && !isGone && !isAtLimit && reply.kind !== "failed") {
      poll.call.end(reply);
      return;
    }
    if (reply.kind === "failed") poll.isFirstTry = false;
    poll.result = betterResult(
      poll.result,
      isEmpty ? "empty" : isGone ? undefined : naming(source.partition, reply),
    );
    if (isEmpty && poll.phase === "waiting") this.#wait(poll, this.#lines[0]);
    else poll.phase = "sweeping";
    this.#sources.onNothing(source, reply);
  }

  /** Withdraws a receive from a partition that has lost its quorum, so that the other partitions can serve it. */
  #leaveIfDown(poll: Poll, source: Source): void {
    const sources = this.#sources;
    if (!sources.isDown(source) || !sources.all.some((each) => sources.hasLeader(each))) return;
    poll.call.inner.cancelAll();
    const reply = failure("UNAVAILABLE", "it has no leader; retry the request", "no-quorum");
    this.#onReply(poll, source, reply);
  }

  #endAllAsDeleted(): void {
    for (const poll of this.#all())
      poll.call.end(rejected(poll.hasWaited ? "queue-deleted" : "queue-not-found"));
    this.#sources.close();
  }

  #all(): readonly Poll[] {
    return [...this.#active, ...this.#lines[0], ...this.#lines[1], ...this.#lines[2]];
  }
}

/**
 * A partition at its limit of in-flight messages has messages, so the queue must not appear empty. A failure counts
 * only if no partition has responded.
 */
function betterResult(known: Poll["result"], next: Poll["result"]): Poll["result"] {
  const rankOf = (result: Poll["result"]): number => {
    if (result === undefined) return 0;
    if (result === "empty") return 2;
    return result.kind === "failed" ? 1 : 3;
  };
  return rankOf(next) > rankOf(known) ? next : known;
}
