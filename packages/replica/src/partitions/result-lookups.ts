/**
 * Looks up the results of several messages in a partitioned queue. Each message takes the steps of find-result.ts, and
 * the steps that are due together share one request to each partition. A shared request starts after all of its steps
 * were due, so it is a linearizable read for each of them.
 */
import { type GroupId, must } from "@kqueuey/base";
import type {
  EngineReply,
  RequestHandle,
  ResultsRequest,
  TracedRequest,
} from "../api/engine-request.ts";
import { ResultBatch } from "../results/result-batch.ts";
import { findResult } from "./find-result.ts";
import { type PartitionDeps, PartitionedCall } from "./partitioned-call.ts";

/** A request that the lookup of one message has made, either to a partition or to group 0. */
interface Step {
  readonly group: GroupId;
  readonly request: TracedRequest;
  readonly done: (reply: EngineReply) => void;
  isCancelled: boolean;
}

/** The lookups of one `ResultsRequest`. The call ends with those that the same reply has ended first. */
export class ResultLookups {
  readonly #call: PartitionedCall;
  /** The handle of a step is its index. */
  readonly #steps: Step[] = [];
  readonly #unsent: Step[] = [];
  #hasReply = false;
  readonly #replies = new ResultBatch(() => {
    this.#hasReply = true;
  });

  constructor(call: PartitionedCall) {
    this.#call = call;
  }

  /** Starts the lookups. `mayWait` returns false once the node has ended its long polls. */
  start(deps: PartitionDeps, { ids, ...request }: ResultsRequest, mayWait: () => boolean): void {
    for (const [index, id] of ids.entries()) {
      const lookup = new PartitionedCall(this, (reply) =>
        this.#replies.record(index, must(reply, "the reply to a lookup")),
      );
      findResult(deps, lookup, { ...request, kind: "result", id }, mayWait);
    }
    this.#proceed();
  }

  /** Adds a step of one lookup. It is sent when the other lookups have added theirs. */
  call(group: GroupId, request: TracedRequest, done: Step["done"]): RequestHandle {
    const step = { group, request, done, isCancelled: false };
    this.#unsent.push(step);
    return this.#steps.push(step) - 1;
  }

  /** Cancels a step. Its shared request continues for the other steps. */
  cancel(handle: RequestHandle): void {
    must(this.#steps[handle], "a step").isCancelled = true;
  }

  #proceed(): void {
    if (this.#hasReply) this.#call.end(this.#replies.reply);
    const byRequest = new Map<string, Step[]>();
    for (const step of this.#unsent.splice(0)) {
      if (step.isCancelled) continue;
      const { request } = step;
      const key = request.kind === "result" ? `${request.queueId} ${request.waitMs}` : request.kind;
      const steps = byRequest.get(key) ?? [];
      byRequest.set(key, steps);
      steps.push(step);
    }
    for (const steps of byRequest.values()) if (!this.#call.isEnded) this.#send(steps);
  }

  #send(steps: readonly Step[]): void {
    const { group, request } = must(steps[0], "a step");
    const ids = steps.flatMap((step) => (step.request.kind === "result" ? [step.request.id] : []));
    const shared: TracedRequest =
      request.kind === "result" ? { ...request, kind: "results", ids } : request;
    this.#call.inner.call(group, shared, (reply) => {
      const replies = steps.map(() => (reply.kind === "results" ? undefined : reply));
      for (const { index, result } of reply.kind === "results" ? reply.found : [])
        replies[index] = { kind: "result", result };
      for (const [index, step] of steps.entries()) {
        const own = replies[index];
        // A partition responds with its first results, so it must be asked again for the others.
        if (own === undefined) this.#unsent.push(step);
        else if (!step.isCancelled) step.done(own);
      }
      this.#proceed();
    });
  }
}
