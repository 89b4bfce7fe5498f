/**
 * Sends a batch whose messages may belong to different partitions: any FIFO batch, and a standard batch with routing
 * keys (see key-routes.ts in the queue package). Each generation gets the messages that the older ones have turned
 * away, divided by their routes. A batch is therefore atomic only for the messages with the same key.
 */
import { must } from "@kqueuey/base";
import {
  isReplacement,
  keyRouteIn,
  MOVED_SEQUENCE,
  type Partition,
  queueIdOf,
  type SendPart,
  type SentOutcome,
  sendForPartition,
  sequence,
  splitSend,
} from "@kqueuey/queue";
import {
  type CommandRequest,
  type EngineReply,
  failure,
  type SentMessage,
  uncertainFailure,
} from "../api/engine-request.ts";
import { isRevocation } from "./claimed-send.ts";
import { findNewerList, type PartitionList } from "./partition-list.ts";
import { isRejected, type PartitionDeps, type PartitionedCall } from "./partitioned-call.ts";

/** The reply to a send whose request id belongs to a different send. */
export const OTHER_CONTENT: EngineReply = failure(
  "OUTCOME_UNKNOWN",
  "an earlier attempt stored other messages under this request id: send them in a new call",
  "content-changed",
);

/** How a standard send routes the messages that have no routing key. */
export interface StandardRouting {
  readonly route: number;
  /** Returns false if a partition neither stores such messages nor can have stored those of this send. */
  mayKnow(partition: Partition): boolean;
  /** Takes over the call if the send has a claim of its deduplication key, and another send is revoking it. */
  readonly onRevocation: (() => void) | undefined;
}

const BY_GROUP = { isByGroup: true } as const;

/**
 * Returns the number that a partition's command mixes into its request id. It is 0 unless an older generation has kept
 * some of the `routedCount` messages whose routes lead to the partition.
 */
function contentOfShare(parts: readonly Pick<SendPart, "position">[], routedCount: number): number {
  if (parts.length === routedCount) return 0;
  return parts.reduce((sum, { position }) => Math.imul(sum ^ position, 0x0100_0193), 0x811c_9dc5);
}

/** One send that is divided among partitions. */
export class SplitSend {
  readonly #deps: PartitionDeps;
  readonly #call: PartitionedCall;
  readonly #request: CommandRequest;
  /** Undefined for a FIFO queue. */
  readonly #standard: StandardRouting | undefined;
  readonly #parts: readonly SendPart[];
  readonly #results: (SentMessage | undefined)[];
  /** The newest generation that has turned away all remaining messages. */
  #passed = -1;

  /** `request` must hold a valid send. */
  constructor(
    deps: PartitionDeps,
    call: PartitionedCall,
    request: CommandRequest,
    standard?: StandardRouting,
  ) {
    this.#standard = standard;
    this.#deps = deps;
    this.#call = call;
    this.#request = request;
    this.#parts = splitSend(request.command);
    this.#results = this.#parts.map(() => undefined);
  }

  start(): void {
    this.#refresh(undefined);
  }

  #refresh(known: PartitionList | undefined): void {
    const queueId = queueIdOf(this.#request.command);
    findNewerList({ deps: this.#deps, calls: this.#call.inner }, { queueId, known }, (result) => {
      if ("reply" in result) this.#fail(result.reply);
      else this.#offer(result.list);
    });
  }

  #offer(list: PartitionList): void {
    const messages = this.#results.filter((result) => result !== undefined);
    if (messages.length === this.#parts.length) {
      const restored = this.#deps.duplicates.restore(this.#request.command, messages);
      this.#call.end({ kind: "sentEach", messages: restored });
      return;
    }
    const next = list.partitions.find(({ generation }) => generation > this.#passed);
    if (next === undefined) {
      this.#refresh(list);
      return;
    }
    const shares = this.#divide(list, next);
    const partitions = [...shares.keys()];
    const partsOf = (partition: Partition): readonly SendPart[] => shares.get(partition) ?? [];
    this.#sendShares(
      partitions,
      (partition) => this.#requestFor(partition, partsOf(partition)),
      (replies) => {
        if (this.#standard?.onRevocation !== undefined && replies.some(isRevocation)) {
          this.#standard.onRevocation();
          return;
        }
        const problems = replies.flatMap(
          (reply, at) => this.#record(reply, partsOf(must(partitions[at], "a partition"))) ?? [],
        );
        // One partition's rejection must not hide that another may have stored its part.
        const problem =
          problems.find(isUncertain) ??
          problems.find((reply) => !isRejected(reply, "queue-not-found"));
        const whole = replies.find((reply) => this.#isWholeOutcome(reply));
        if (problem !== undefined) this.#fail(problem);
        else if (whole !== undefined) this.#call.end(whole);
        else if (problems.length > 0) this.#refresh(list);
        else {
          this.#passed = next.generation;
          this.#offer(list);
        }
      },
    );
  }

  /**
   * Repeats the shares that overloaded leaders have refused, as long as others get through. A retry by the caller would
   * repeat the stored shares too, and those could take the capacity every time.
   */
  #sendShares(
    partitions: readonly Partition[],
    requestFor: (partition: Partition) => CommandRequest,
    done: (replies: readonly EngineReply[]) => void,
  ): void {
    this.#call.callEach(partitions, requestFor, (replies) => {
      const refused = partitions.filter((_, at) => {
        const reply = replies[at];
        return reply?.kind === "failed" && reply.reason === "overloaded" && !isUncertain(reply);
      });
      if (refused.length === 0 || refused.length === partitions.length) done(replies);
      else
        this.#sendShares(refused, requestFor, (repeated) => {
          const latest = partitions.map((partition) => repeated[refused.indexOf(partition)]);
          done(replies.map((reply, at) => latest[at] ?? reply));
        });
    });
  }

  /** The caller needs the outcome of an undivided standard send as it is, to recognise a repeated deduplication key. */
  #isWholeOutcome(reply: EngineReply): boolean {
    if (this.#standard === undefined || reply.kind !== "outcome") return false;
    const isWhole = reply.outcome.kind === "sent" && reply.outcome.count === this.#parts.length;
    return isWhole && !this.#results.includes(undefined);
  }

  /** Returns the index of a message's partition in the generation of `sibling`. */
  #indexOf({ options }: SendPart, sibling: Partition): number {
    const route = keyRouteIn(this.#standard === undefined ? BY_GROUP : sibling, options);
    return (route ?? this.#standard?.route ?? 0) % sibling.count;
  }

  /** Divides the remaining messages among the partitions of a generation. A drained partition is not in the list. */
  #divide(list: PartitionList, sibling: Partition): Map<Partition, SendPart[]> {
    const byIndex = new Map<number, Partition>();
    for (const each of list.partitions)
      if (each.generation === sibling.generation) byIndex.set(each.index, each);
    const shares = new Map<Partition, SendPart[]>();
    for (const part of this.#parts) {
      const partition = byIndex.get(this.#indexOf(part, sibling));
      if (partition === undefined || this.#results[part.position] !== undefined) continue;
      const parts = shares.get(partition) ?? [];
      shares.set(partition, parts);
      parts.push(part);
    }
    for (const [partition, parts] of shares) {
      if (this.#standard === undefined && partition.stage === "quiet") shares.delete(partition);
      if (this.#standard?.mayKnow(partition) !== false) continue;
      if (parts.every(({ options }) => keyRouteIn(partition, options) === undefined))
        shares.delete(partition);
    }
    return shares;
  }

  #requestFor(partition: Partition, parts: readonly SendPart[]): CommandRequest {
    const { queueId, index } = partition;
    const all = this.#parts.filter((part) => this.#indexOf(part, partition) === index);
    const content = contentOfShare(parts, all.length);
    const { command: whole, precondition, isRetry, isTransfer, agesAtMs, caller } = this.#request;
    const command = sendForPartition(whole, parts, { partition: queueId, content });
    const transfer = isTransfer && { isTransfer, mayBeRetry: this.#request.mayBeRetry };
    // The mark of a first attempt is dropped, because the queue's former location may have stored a part already.
    return { kind: "command", command, precondition, isRetry, agesAtMs, caller, ...transfer };
  }

  /** Records where a partition has stored its messages. Returns the reply if the partition did not decide on them. */
  #record(reply: EngineReply, parts: readonly SendPart[]): EngineReply | undefined {
    if (isRejected(reply, "moved")) return undefined;
    if (reply.kind !== "outcome" || reply.outcome.kind !== "sent") return reply;
    const { outcome } = reply;
    if (outcome.count !== parts.length) return OTHER_CONTENT;
    for (const [at, { position }] of parts.entries())
      this.#results[position] = resultOf(outcome, at);
    return undefined;
  }

  /** A rejection promises that nothing was stored, which does not hold if another partition has stored its part. */
  #fail(reply: EngineReply): void {
    const { duplicates } = this.#deps;
    const { command } = this.#request;
    duplicates.record(command, duplicates.restore(command, this.#results));
    const isPartial = this.#results.some((result) => result !== undefined);
    const why = isPartial ? reasonOfRejection(reply) : undefined;
    if (why === undefined) {
      this.#call.end(reply);
      return;
    }
    const text = `${why}; the messages for other partitions were stored: retry the whole batch`;
    this.#call.end(uncertainFailure(reply, text));
  }
}

/** Returns undefined unless the caller could take the reply for a rejection of the whole batch. */
function reasonOfRejection(reply: EngineReply): string | undefined {
  if (reply.kind === "failed") return isUncertain(reply) ? undefined : reply.message;
  // The caller would validate the batch against the new attributes, which may reject it.
  if (reply.kind === "described") return "the attributes of the queue are being changed";
  const isAtLimit = isRejected(reply, "limit-reached") || isRejected(reply, "queue-full");
  return isAtLimit ? "a partition has reached a limit" : undefined;
}

function isUncertain(reply: EngineReply): boolean {
  return reply.kind === "failed" && (reply.code === "UNAVAILABLE" || reply === OTHER_CONTENT);
}

function resultOf(outcome: SentOutcome, at: number): SentMessage | undefined {
  const { queueId, sequences, firstSequence, replayed, newFrom = 0 } = outcome;
  const number = sequences?.[at] ?? firstSequence + at;
  if (number === MOVED_SEQUENCE) return undefined;
  const sent = { queueId, sequence: sequence(number), isDuplicate: !replayed && number < newFrom };
  if (isReplacement(outcome.replacements, at)) return { hasReplaced: true, ...sent };
  const occupant = outcome.occupants?.find(({ position }) => position === at);
  if (occupant !== undefined) return { original: occupant, ...sent, isDuplicate: true };
  const original = outcome.originals?.find(({ position }) => position === at);
  return original === undefined ? sent : { original, ...sent };
}
