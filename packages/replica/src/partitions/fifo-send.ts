/**
 * Sends to a partitioned FIFO queue. Each generation gets the messages that the older ones have turned away, divided
 * by the routes of their message groups. A batch is therefore atomic only within each message group.
 */
import { must } from "@kqueuey/base";
import {
  type FifoPart,
  fifoSendForPartition,
  MOVED_SEQUENCE,
  type Partition,
  queueIdOf,
  type SentOutcome,
  sequence,
  splitFifoSend,
} from "@kqueuey/queue";
import {
  type CommandRequest,
  type EngineReply,
  failure,
  type SentMessage,
} from "../api/engine-request.ts";
import { findNewerList, type PartitionList } from "./partition-list.ts";
import { isRejected, type PartitionDeps, type PartitionedCall } from "./partitioned-call.ts";

const OTHER_CONTENT = failure(
  "OUTCOME_UNKNOWN",
  "an earlier attempt stored other messages under this request id: send them in a new call",
);

/** One send to a partitioned FIFO queue. */
export class FifoSend {
  readonly #deps: PartitionDeps;
  readonly #call: PartitionedCall;
  readonly #request: CommandRequest;
  readonly #parts: readonly FifoPart[];
  readonly #results: (SentMessage | undefined)[];
  /** The newest generation that has turned away all remaining messages. */
  #passed = -1;

  /** `request` must hold a valid `sendFifo` or `sendFifoJobs`. */
  constructor(deps: PartitionDeps, call: PartitionedCall, request: CommandRequest) {
    this.#deps = deps;
    this.#call = call;
    this.#request = request;
    this.#parts = splitFifoSend(request.command);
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
      this.#call.end({ kind: "sentEach", messages });
      return;
    }
    const next = list.partitions.find(({ generation }) => generation > this.#passed);
    if (next === undefined) {
      this.#refresh(list);
      return;
    }
    const shares = this.#divide(list, next);
    const partitions = [...shares.keys()];
    const partsOf = (partition: Partition): readonly FifoPart[] => shares.get(partition) ?? [];
    this.#call.callEach(
      partitions,
      (partition) => this.#requestFor(partition, partsOf(partition)),
      (replies) => {
        const problems = replies.flatMap(
          (reply, at) => this.#record(reply, partsOf(must(partitions[at], "a partition"))) ?? [],
        );
        // One partition's rejection must not hide that another may have stored its part.
        const problem =
          problems.find(isUncertain) ??
          problems.find((reply) => !isRejected(reply, "queue-not-found"));
        if (problem !== undefined) this.#fail(problem);
        else if (problems.length > 0) this.#refresh(list);
        else {
          this.#passed = next.generation;
          this.#offer(list);
        }
      },
    );
  }

  /** Divides the remaining messages among the partitions of a generation. A drained partition is not in the list. */
  #divide(list: PartitionList, { generation, count }: Partition): Map<Partition, FifoPart[]> {
    const byIndex = new Map<number, Partition>();
    for (const each of list.partitions)
      if (each.generation === generation) byIndex.set(each.index, each);
    const shares = new Map<Partition, FifoPart[]>();
    for (const part of this.#parts) {
      const partition = byIndex.get(part.route % count);
      if (partition === undefined || this.#results[part.position] !== undefined) continue;
      const parts = shares.get(partition) ?? [];
      shares.set(partition, parts);
      parts.push(part);
    }
    return shares;
  }

  #requestFor({ queueId, index, count }: Partition, parts: readonly FifoPart[]): CommandRequest {
    const all = this.#parts.filter(({ route }) => route % count === index);
    const content =
      all.length === parts.length
        ? 0
        : parts.reduce((sum, { position }) => Math.imul(sum ^ position, 0x0100_0193), 0x811c_9dc5);
    const { command: whole, precondition, caller } = this.#request;
    const command = fifoSendForPartition(whole, parts, { partition: queueId, content });
    // The mark of a first attempt is dropped. Two sends with equal request ids also have equal deduplication ids.
    return { kind: "command", command, precondition, caller };
  }

  /** Records where a partition has stored its messages. Returns the reply if the partition did not decide on them. */
  #record(reply: EngineReply, parts: readonly FifoPart[]): EngineReply | undefined {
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
    const isPartial = this.#results.some((result) => result !== undefined);
    const why = isPartial ? reasonOfRejection(reply) : undefined;
    if (why === undefined) {
      this.#call.end(reply);
      return;
    }
    const text = `${why}; the messages for other partitions were stored: retry the whole batch`;
    this.#call.end(failure("UNAVAILABLE", text));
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
  return { queueId, sequence: sequence(number), isDuplicate: !replayed && number < newFrom };
}
