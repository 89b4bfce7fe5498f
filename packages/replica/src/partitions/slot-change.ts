/**
 * Cancels or reschedules the message of a slot in a partitioned queue. A slot only ever moves to a newer generation, so
 * a search from the oldest one cannot miss it. In a generation that is divided by message group, the slot's name does
 * not reveal its partition, and the command goes to all of them.
 */
import { commandForPartition, queueIdOf, routeOfSlot } from "@kqueuey/queue";
import type { CommandRequest, EngineReply } from "../api/engine-request.ts";
import { findNewerList, type PartitionList } from "./partition-list.ts";
import { isRejected, type PartitionDeps, type PartitionedCall } from "./partitioned-call.ts";

/** One `changeMessage` that names a slot. */
export class SlotChange {
  readonly #deps: PartitionDeps;
  readonly #call: PartitionedCall;
  readonly #request: CommandRequest;
  readonly #route: number;
  /** The newest generation that is known not to have the slot. */
  #passed = -1;

  constructor(deps: PartitionDeps, call: PartitionedCall, request: CommandRequest, slot: string) {
    this.#deps = deps;
    this.#call = call;
    this.#request = request;
    this.#route = routeOfSlot(slot);
  }

  start(): void {
    this.#refresh(undefined);
  }

  #refresh(known: PartitionList | undefined): void {
    const queueId = queueIdOf(this.#request.command);
    findNewerList({ deps: this.#deps, calls: this.#call.inner }, { queueId, known }, (result) => {
      if ("reply" in result) this.#call.end(result.reply);
      else this.#offer(result.list);
    });
  }

  #offer(list: PartitionList): void {
    const candidates = list.partitions.filter(
      ({ generation, isByGroup, index, count }) =>
        generation > this.#passed && (isByGroup === true || this.#route % count === index),
    );
    const next = candidates[0]?.generation;
    if (next === undefined) {
      this.#refresh(list);
      return;
    }
    const { command, caller } = this.#request;
    this.#call.callEach(
      candidates.filter(({ generation }) => generation === next),
      ({ queueId }) => ({
        kind: "command",
        command: commandForPartition(command, queueId),
        caller,
      }),
      (replies) => {
        const reply = finalReply(replies);
        if (reply !== undefined) this.#call.end(reply);
        else if (replies.some((each) => isRejected(each, "queue-not-found"))) this.#refresh(list);
        else {
          this.#passed = next;
          this.#offer(list);
        }
      },
    );
  }
}

/** Combines the replies of one generation. Returns undefined if the slot may be in a newer one. */
function finalReply(replies: readonly EngineReply[]): EngineReply | undefined {
  const answers = replies.filter(
    (each) => !isRejected(each, "moved") && !isRejected(each, "queue-not-found"),
  );
  const decisive = answers.filter((each) => resultOf(each) !== "gone");
  if (decisive.length > 0)
    return decisive.find((each) => resultOf(each) !== undefined) ?? decisive[0];
  return answers.length === replies.length ? answers[0] : undefined;
}

function resultOf(reply: EngineReply): string | undefined {
  return reply.kind === "outcome" && reply.outcome.kind === "job"
    ? reply.outcome.result
    : undefined;
}
