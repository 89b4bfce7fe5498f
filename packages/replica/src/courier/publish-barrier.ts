/**
 * The delivery barrier for publishes. It holds back the reply until the copies have reached their queues, so that the
 * caller's next receive finds them and its next send does not overtake them. It has the time limits of
 * reply-waits.ts, but waits only for the lanes that the publish has used, and never for a full or blocked one.
 *
 * A publish can use a thousand lanes, so a reply looks at one lane at a time and never returns to a finished one.
 *
 * The reply can precede the commit that counts the copies as delivered, so reads of those counts wait here too.
 */
import type { GroupId } from "@kqueuey/base";
import {
  countFollowUpCopies,
  countPublishedCopies,
  type LaneTail,
  type Outcome,
  type QueueMachine,
} from "@kqueuey/queue";
import type { EngineReply } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import type { Courier } from "./courier.ts";
import { REPEAT_REQUEST, ReplyWaits, STALLED_AFTER_MS, WAIT_MS_MAX } from "./reply-waits.ts";

/** All lanes and waits are checked this often. The waits are also checked after each log entry. */
const CHECK_EVERY_MS = 50;
/** How long reads wait for a silent target. The description of a subscribed queue omits its topics after a second. */
const READ_UNANSWERED_MS_MAX = 800;

/** The collaborators of {@link PublishBarrier}. */
export interface PublishBarrierDeps {
  courier(): Pick<Courier, "arrivals" | "expected" | "isUnreachable" | "hasStoppedAnswering">;
  machine(): Pick<QueueMachine, "appliedIndex" | "transfers" | "transit" | "topics">;
  /** Returns the monotonic time. */
  nowMs(): number;
}

interface Wait {
  readonly ticket: Pick<Ticket, "reply">;
  readonly reply: EngineReply;
  readonly topic: number;
  /** The last entry that had been applied when the reply was ready. */
  readonly entry: number;
  /** The ids of the lanes that remain. The reply is waiting for the last. */
  readonly lanes: number[];
  /** The copies of the publish have lower outbox numbers. A copy gets a new one when it enters a dead-letter lane. */
  readonly before: number;
  /** The last messages of the dead-letter lanes that may have got a copy of the publish. */
  readonly deadLetters: LaneTail[];
  readonly untilMs: number;
}

/** A read of the counts of topics, which waits until some shipments are settled. */
interface WaitingRead extends Pick<Wait, "ticket" | "untilMs"> {
  readonly shipments: readonly { readonly group: GroupId; readonly number: number }[];
  serve(): void;
}

/** The waiting replies of one period of leadership. */
export class PublishBarrier implements LeaderTask {
  readonly #deps: PublishBarrierDeps;
  /** The lanes of the publish whose outcome is being reported. */
  readonly #usedLanes = new Map<Outcome, ReadonlyMap<number, number>>();
  readonly #waits = new ReplyWaits<Wait | WaitingRead>({
    follows: "topics",
    checkEveryMs: CHECK_EVERY_MS,
    machine: () => this.#deps.machine(),
    nowMs: () => this.#deps.nowMs(),
    endOf: (wait, nowMs) => {
      const isOver = "serve" in wait ? this.#mayServe(wait, nowMs) : this.#isOver(wait, nowMs);
      return isOver ? "delivered" : undefined;
    },
    finish: (wait, end) => {
      if (end === "stepped-down") wait.ticket.reply(REPEAT_REQUEST);
      else if ("serve" in wait) wait.serve();
      else wait.ticket.reply(wait.reply);
    },
  });
  #seenArrivals = 0;

  constructor(deps: PublishBarrierDeps) {
    this.#deps = deps;
  }

  /** Announces a valid publish that is about to be proposed. Returns the callbacks to use instead of `pending`. */
  expect(topic: number, command: Uint8Array, pending: PendingCommand): PendingCommand {
    const { expected } = this.#deps.courier();
    const publish = { source: topic, counts: countPublishedCopies(command), bytes: command.length };
    return expected.track(publish, {
      settled: (outcome) => {
        // The original of a retry or a duplicate may have matched other subscriptions.
        const isNew = (outcome.kind === "keyed" ? outcome.parts : [outcome]).every(
          (each) => each.kind === "sent" && !each.replayed && each.newFrom === undefined,
        );
        if (isNew) this.#usedLanes.set(outcome, publish.counts);
        pending.settled(outcome);
        this.#usedLanes.delete(outcome);
      },
      lost: () => pending.lost(),
    });
  }

  /** Like `expect`, for the follow-up messages that a valid `deliver` publishes. */
  expectFollowUps(deliver: Uint8Array, pending: PendingCommand): PendingCommand {
    const { expected } = this.#deps.courier();
    let tracked = pending;
    for (const [source, counts] of countFollowUpCopies(deliver))
      tracked = expected.track({ source, counts, bytes: deliver.length }, tracked);
    return tracked;
  }

  /** Calls `serve` once the counts of these topics include every arrival that a reply may have confirmed. */
  read(ticket: Wait["ticket"], topics: ReadonlySet<number>, serve: () => void): void {
    const { transfers } = this.#deps.machine();
    const shipments = [...transfers.inFlight]
      .filter((group) => this.#deps.courier().arrivals.mayHaveReplied(group))
      .filter((group) => transfers.items(group).some(({ queue }) => topics.has(queue)))
      .map((group) => ({ group, number: transfers.lastNumber(group) }));
    const nowMs = this.#deps.nowMs();
    this.#waits.add({ ticket, shipments, untilMs: nowMs + STALLED_AFTER_MS, serve }, nowMs);
  }

  /** Sends a reply once its copies have arrived. It waits for all lanes, unless it answers a new publish. */
  reply(ticket: Wait["ticket"], reply: EngineReply, topic: number): void {
    const used = reply.kind === "outcome" ? this.#usedLanes.get(reply.outcome) : undefined;
    const { transit, appliedIndex: entry } = this.#deps.machine();
    const nowMs = this.#deps.nowMs();
    const wait: Wait = {
      ticket,
      reply,
      topic,
      entry,
      lanes: [...(used ?? transit.lanesOf(topic)).keys()],
      before: transit.nextNumber(topic),
      deadLetters: [],
      untilMs: nowMs + WAIT_MS_MAX,
    };
    this.#waits.add(wait, nowMs);
  }

  /** Ends the waits that are over. The leader calls it after applying entries, and at least once per tick. */
  run(): void {
    const seen = this.#seenArrivals;
    this.#seenArrivals = this.#deps.courier().arrivals.changes;
    this.#waits.run(this.#seenArrivals !== seen);
  }

  /** Redirects the waiting calls after a step-down. They wait again at the next leader. */
  stop(): void {
    this.#waits.stop();
  }

  #mayServe({ shipments, untilMs }: WaitingRead, nowMs: number): boolean {
    const { transfers } = this.#deps.machine();
    const isAwaited = shipments.some(
      ({ group, number }) =>
        transfers.inFlight.has(group) &&
        transfers.lastNumber(group) === number &&
        !this.#deps.courier().hasStoppedAnswering(group, READ_UNANSWERED_MS_MAX),
    );
    return !isAwaited || nowMs >= untilMs;
  }

  #isOver({ topic, entry, lanes, before, deadLetters, untilMs }: Wait, nowMs: number): boolean {
    if (nowMs >= untilMs) return true;
    const { transit } = this.#deps.machine();
    const open = transit.lanesOf(topic);
    for (let id = lanes.at(-1); id !== undefined; id = lanes.at(-1)) {
      const lane = open.get(id);
      if (lane !== undefined && this.#isAwaited(lane, before, entry, nowMs)) return false;
      lanes.pop();
      const deadLetterLane = open.get(id + 1);
      const tail = deadLetterLane && transit.tail(deadLetterLane);
      if (tail !== undefined && tail.number >= before) deadLetters.push(tail);
    }
    for (let tail = deadLetters.at(-1); tail !== undefined; tail = deadLetters.at(-1)) {
      if (this.#isAwaited(tail.lane, tail.number + 1, entry, nowMs)) return false;
      deadLetters.pop();
    }
    return true;
  }

  #isAwaited(lane: LaneTail["lane"], before: number, entry: number, nowMs: number): boolean {
    const { transit, topics } = this.#deps.machine();
    const number = transit.headNumber(lane);
    if (number >= before || topics.isLaneFull(lane.source, lane.target)) return false;
    if (this.#deps.courier().arrivals.hasStoredBelow(lane, before)) return false;
    const isStalled = this.#waits.isStalled(lane, number, nowMs);
    return !isStalled && !this.#deps.courier().isUnreachable(lane, entry);
  }
}
