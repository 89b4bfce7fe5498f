/**
 * Handles messages whose bodies are lost on every reachable replica. When a receive leases such a message, the leader
 * holds that lease itself and delivers only the other messages. The leader undoes the lease before it expires, so that
 * the message neither gains a receive count nor moves to a dead-letter queue.
 *
 * If the body is found again, the message is redelivered. If an operator discards the message, the leader uses the held
 * lease to delete it with an ordinary tombstone command, which every version supports. A tombstone would count a child
 * as done, so a message that holds a place in a parent is cancelled instead.
 *
 * The copies of a published message share a body. Each has its own lease, and a discard applies to all of them.
 */
import type { Crc32, MonotonicMs } from "@kqueuey/base";
import { ByteWriter, logIndex, must } from "@kqueuey/base";
import type { FencingToken, GrantedOutcome, QueueId, QueueMachine, Sequence } from "@kqueuey/queue";
import {
  displayName,
  encodeChangeMessage,
  encodeTombstone,
  encodeUndelivered,
  expandRecords,
  fencingToken,
  messageId,
  messagesInRecord,
  NO_REQUEST_ID,
  sequence,
} from "@kqueuey/queue";
import type { BodyRef, GroupStore } from "@kqueuey/storage";
import { LOST_BODY } from "@kqueuey/storage";
import type { Granted } from "../api/engine-request.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import { type DiscardedMessages, keyOf } from "./discarded-messages.ts";

const POLL_INTERVAL_MS = 500;
/** The fraction of the lease time after which the leader undoes a held lease. */
const KEEP_FRACTION = 0.8;

/** The collaborators of {@link LostBodies}. */
export interface LostBodiesDeps extends Pick<LeaderContext, "propose"> {
  readonly store: Pick<GroupStore, "lostBodies">;
  readonly crc32: Crc32;
  /**
   * The messages that an operator has discarded. If a receive leases one of them while its body is lost, the leader
   * deletes it.
   */
  readonly discarded: DiscardedMessages;
  machine(): Pick<QueueMachine, "visitLiveBodies" | "describe" | "secret" | "jobs">;
  /** Returns the cluster time since which only this node has made grants, or infinity unless it is the leader. */
  leaderSince(): number;
  /** Returns the leases that this node holds as leader, or undefined unless it is the leader. */
  heldLeases(): HeldLeases | undefined;
}

/** Whether a body can be read. A discarded body is a lost one whose message an operator wants deleted. */
export type BodyStatus = "intact" | "lost" | "discarded";

/** A message whose body is lost, and the body's location in the log. */
export interface LostMessage extends BodyRef {
  readonly queue: string;
  readonly messageId: string;
}

interface LostPosition extends BodyRef {
  readonly queueId: QueueId;
  readonly sequence: Sequence;
}

/** The queue and the sequence number with which a message was sent. */
interface MessageId {
  readonly queue: number;
  readonly sequence: number;
}

interface HeldLease extends LostPosition {
  readonly token: FencingToken;
  /** The id of the message if it holds a place in a parent. */
  readonly childId: MessageId | undefined;
  untilMs: number;
  /** True while the command that undoes the lease is in flight. */
  isReturning: boolean;
}

/** The leases of lost messages that a leader holds, keyed by queue and sequence number. */
export type HeldLeases = Map<string, HeldLease>;

/** Lists lost messages and, on the leader, holds their leases. */
export class LostBodies {
  readonly #deps: LostBodiesDeps;
  #nowMs = 0;
  #nextPollMs = 0;

  constructor(deps: LostBodiesDeps) {
    this.#deps = deps;
  }

  /** Undoes the held leases that are about to expire or whose bodies were found. The leader calls it on each tick. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    const leases = this.#deps.heldLeases();
    if (leases === undefined || leases.size === 0) return;
    const lost = this.#pollLost(nowMs);
    for (const [key, held] of leases) {
      // Check the deadline on every tick, because a short lease may expire before the next poll.
      const isLost = lost?.has(keyOf(held)) ?? true;
      if (held.isReturning || (isLost && nowMs < held.untilMs)) continue;
      held.isReturning = true;
      this.#endLease(held, encodeUndelivered, {
        settled: () => {
          if (leases.get(key) === held) leases.delete(key);
        },
        // If the proposal is lost, hold the lease a little longer and retry.
        lost: () => {
          held.isReturning = false;
          held.untilMs = this.#nowMs + POLL_INTERVAL_MS;
        },
      });
    }
  }

  /** Returns the keys of the currently lost bodies, or undefined if the next poll is not due. */
  #pollLost(nowMs: MonotonicMs): ReadonlySet<string> | undefined {
    if (nowMs < this.#nextPollMs) return undefined;
    this.#nextPollMs = nowMs + POLL_INTERVAL_MS;
    return new Set(this.#deps.store.lostBodies().map(keyOf));
  }

  /** Removes the messages with lost bodies from a grant that is `passedMs` old, and holds their leases. */
  withholdLost(grant: GrantedOutcome, records: readonly Uint8Array[], passedMs = 0): Granted {
    const leases = this.#deps.heldLeases();
    const withheld = new Set<number>();
    let at = 0;
    for (const record of records) {
      for (const end = at + messagesInRecord(record); at < end; at++) {
        if (record === LOST_BODY) {
          this.#keepLease(grant, at, passedMs);
          withheld.add(at);
        } else if (leases !== undefined && leases.size > 0 && !releaseToClient(leases, grant, at)) {
          withheld.add(at);
        }
      }
    }
    if (withheld.size === 0) return { kind: "granted", grant, records, checked: true };
    return {
      kind: "granted",
      grant: without(grant, (i) => withheld.has(i)),
      records: expandRecords(records, this.#deps.crc32).filter((_, i) => !withheld.has(i)),
      checked: true,
    };
  }

  /** Returns a function that tells whether a body is lost now, and whether an operator has discarded its message. */
  statuses(): (ref: BodyRef) => BodyStatus {
    const lost = new Set(this.#deps.store.lostBodies().map(keyOf));
    return (ref) => {
      if (lost.size === 0 || !lost.has(keyOf(ref))) return "intact";
      return this.#deps.discarded.has(ref) ? "discarded" : "lost";
    };
  }

  /** The number of messages whose bodies are lost. */
  get count(): number {
    return this.#find().length;
  }

  /** Returns up to `limit` lost messages with their queue names and message ids. */
  list(limit: number): readonly LostMessage[] {
    const machine = this.#deps.machine();
    const { secret } = machine;
    if (secret === undefined) return [];
    return this.#find()
      .slice(0, limit)
      .map(({ entry, offset, ...position }) => {
        const queue = displayName(machine.describe(position.queueId)?.name ?? "");
        const id = machine.jobs.idAt(position);
        return { entry, offset, queue, messageId: messageId(secret, id.queueId, id.sequence) };
      });
  }

  /** Returns the messages whose bodies are lost, in the order of the log. */
  #find(): readonly LostPosition[] {
    const lost = this.#deps.store.lostBodies().toSorted((a, b) => a.entry - b.entry);
    const [from, upTo] = [lost[0]?.entry, lost.at(-1)?.entry];
    if (from === undefined || upTo === undefined) return [];
    const keys = new Set(lost.map(keyOf));
    const entries = new Set(lost.map(({ entry }) => entry));
    const found = new Map<string, LostPosition>();
    this.#deps.machine().visitLiveBodies({ from, upTo }, (entry, offset, queueId, at) => {
      if (entries.has(entry) && keys.has(keyOf({ entry, offset })))
        found.set(positionKey(queueId, at), { entry, offset, queueId, sequence: at });
    });
    return [...found.values()].sort((a, b) => a.entry - b.entry || a.offset - b.offset);
  }

  /**
   * Discards lost messages at an operator's request. The leader tombstones each one immediately if it holds its lease,
   * and otherwise when a receive is granted it. Every node records the request because the leader may change. A message
   * whose body is found before then is still delivered. `done` receives true once the request is durable.
   */
  discard(refs: readonly BodyRef[], done: (ok: boolean) => void): void {
    const leases = this.#deps.heldLeases();
    const bodies = new Set(refs.map(keyOf));
    for (const [key, held] of leases ?? []) {
      if (!bodies.has(keyOf(held))) continue;
      leases?.delete(key);
      this.#delete(held);
    }
    // Always record the discard, because the tombstone may be lost in a leader change.
    this.#deps.discarded.add(refs, done);
  }

  #keepLease(grant: GrantedOutcome, at: number, passedMs: number): void {
    // Another node may have been leader since the grant, and may have delivered the message to the client.
    if (grant.nowMs < this.#deps.leaderSince()) return;
    const ref = refOf(grant, at);
    const held: HeldLease = {
      ...ref,
      queueId: grant.queueId,
      sequence: sequence(must(grant.sequences[at], "a sequence")),
      token: fencingToken(must(grant.tokens[at], "a token")),
      childId: grant.hasPlace?.[at] === 1 ? idOf(grant, at) : undefined,
      untilMs: this.#nowMs + grant.leaseMs * KEEP_FRACTION - passedMs,
      isReturning: false,
    };
    if (this.#deps.discarded.has(ref)) this.#delete(held);
    // A replayed grant (one returned to a retry) may have reached the client earlier. If it did not, the lease is
    // already held or will expire.
    else if (!grant.replayed)
      this.#deps.heldLeases()?.set(positionKey(held.queueId, held.sequence), held);
  }

  /**
   * Deletes a discarded message. A cancelled message ends with its lease. That lease is undone and not acknowledged,
   * so that the place cannot become done if only the cancellation is lost.
   */
  #delete(held: HeldLease): void {
    const { queueId, sequence: message, childId: origin } = held;
    if (origin === undefined) {
      this.#endLease(held, encodeTombstone);
      return;
    }
    const writer = new ByteWriter();
    const change = { action: "cancel", message, origin, includesRunning: true } as const;
    encodeChangeMessage(writer, { requestId: NO_REQUEST_ID, queueId, ...change });
    this.#deps.propose(writer.take(), 1, undefined);
    this.#endLease(held, encodeUndelivered);
  }

  #endLease(held: HeldLease, encode: typeof encodeTombstone, pending?: PendingCommand): void {
    const { queueId, sequence: at, token } = held;
    const writer = new ByteWriter();
    encode(writer, { requestId: NO_REQUEST_ID, queueId, leases: [{ sequence: at, token }] });
    this.#deps.propose(writer.take(), 1, pending);
  }
}

/** Passes a held lease to a retried receive that could read the body. Returns false if the lease is being undone. */
function releaseToClient(leases: HeldLeases, grant: GrantedOutcome, at: number): boolean {
  const key = positionKey(grant.queueId, must(grant.sequences[at], "a sequence"));
  const held = leases.get(key);
  if (held?.isReturning === true && held.token === grant.tokens[at]) return false;
  leases.delete(key);
  return true;
}

function positionKey(queueId: QueueId, at: number): string {
  return `${queueId}/${at}`;
}

/** A cancellation has no fencing token, so it names this id in case a replacement has taken the message's position. */
function idOf(grant: GrantedOutcome, at: number): MessageId {
  const queue = grant.originQueues?.[at] ?? 0;
  const sequences = queue === 0 ? grant.sequences : grant.originSequences;
  return { queue: queue || grant.queueId, sequence: must(sequences?.[at], "a sequence") };
}

function refOf({ entries, offsets }: GrantedOutcome, at: number): BodyRef {
  return { entry: logIndex(must(entries[at], "an entry")), offset: must(offsets[at], "an offset") };
}

/** Returns the grant without the messages at the positions for which `isLost` is true. */
function without(grant: GrantedOutcome, isLost: (at: number) => boolean): GrantedOutcome {
  const stays = (_: unknown, at: number): boolean => !isLost(at);
  const sequences = grant.sequences.filter(stays);
  return {
    ...grant,
    count: sequences.length,
    sequences,
    entries: grant.entries.filter(stays),
    offsets: grant.offsets.filter(stays),
    tokens: grant.tokens.filter(stays),
    deadlines: grant.deadlines.filter(stays),
    receiveCounts: grant.receiveCounts.filter(stays),
    firstReceived: grant.firstReceived.filter(stays),
    originQueues: grant.originQueues?.filter(stays),
    originSequences: grant.originSequences?.filter(stays),
    sourceQueues: grant.sourceQueues?.filter(stays),
    envelopes: grant.envelopes?.filter(stays),
    failures: grant.failures?.filter(stays),
    keepsResult: grant.keepsResult?.filter(stays),
    batchCaps: grant.batchCaps?.filter(stays),
    isLastAttempt: grant.isLastAttempt?.filter(stays),
    crashedTwice: grant.crashedTwice?.filter(stays),
    hasPlace: grant.hasPlace?.filter(stays),
    children: grant.children?.filter(stays),
  };
}
