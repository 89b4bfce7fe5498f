/** A cluster of three engines and three data groups whose disks can run low or fill up. */
import { must } from "@kqueuey/base";
import type { GrantedOutcome, JobMessage, QueueId } from "@kqueuey/queue";
import type { EngineReply } from "@kqueuey/replica";
import { encodeCommand } from "../../../queue/test/commands.ts";
import { GROUP } from "../../../replica/test/engine-inputs.ts";
import { completeOf, grantOf, jobOf, sendJobsOf } from "../../../replica/test/job-commands.ts";
import type { ScriptedNode } from "./scripted-node.ts";
import { TopicCluster } from "./topic-cluster.ts";

export const SEGMENT_BYTES: number = 256 * 1_024;
/** A body of which a WAL segment holds about 20. */
export const BODY: string = "x".repeat(12_000);
/** More calls than any disk in these tests has space for. */
const CALLS_MAX = 2_000;

/** Returns the command that ends one delivery. */
type Handler = (grant: GrantedOutcome) => Uint8Array;

/** A worker of one queue. It repeats a refused command, as the client's worker does. */
export interface TestWorker {
  readonly queue: QueueId;
  readonly handler: Handler;
  runs: number;
  refusals: number;
  isBusy: boolean;
}

export class SmallDiskCluster extends TopicCluster {
  /** The options of the messages that this fixture sends. */
  sendOptions: Partial<JobMessage> = {};

  constructor() {
    super({}, { walSegmentBytes: SEGMENT_BYTES, store: { reserveBytes: SEGMENT_BYTES / 4 } });
  }

  /** Leaves this many segments free, and waits until the nodes have noticed. */
  leaveFree(segments: number, nodes: readonly ScriptedNode[] = this.nodes): void {
    for (const { disk } of nodes) disk.leaveFree(segments * SEGMENT_BYTES);
    this.pass(7_500);
  }

  /** Stores a backlog in each queue, in turns. Another program then fills the disks. Returns the size of each. */
  fillUp(...queues: readonly QueueId[]): number {
    const count = 80;
    for (let round = 0; round < count; round++) for (const queue of queues) this.sendTo(queue);
    // The calls take no time, so the WAL has not caught up with its preallocation yet.
    this.pass(200);
    for (const { disk } of this.nodes) disk.leaveFree(0);
    for (let at = 0; !this.nodes.every(({ engine }) => engine.isStorageFull); at++) {
      if (at === 100) throw new Error("the disks did not fill up");
      const filler = this.create(`filler-${at}`);
      this.sendTo(filler, BODY.repeat(2));
      this.pass(20);
    }
    return count;
  }

  /** Sends one message, and returns "stored" or the error code. */
  sendTo(queue: QueueId, text: string = BODY): string {
    const request = {
      kind: "command",
      command: sendJobsOf(queue, jobOf(text, this.sendOptions)),
    } as const;
    return codeOf(this.call(this.node, request, this.#entryOf(queue).group));
  }

  /** Runs the workers side by side until the condition holds. */
  work(workers: readonly TestWorker[], isDone: () => boolean): void {
    const hasFinished = this.pass(60_000, () => {
      if (isDone()) return true;
      for (const worker of workers) if (!worker.isBusy) this.#receive(worker);
      return false;
    });
    if (!hasFinished) throw new Error(`the workers did not finish: ${JSON.stringify(workers)}`);
  }

  #receive(worker: TestWorker): void {
    if (this.depths(worker.queue).every((depth) => depth === 0)) return;
    const { engine } = this.node;
    const { group } = this.#entryOf(worker.queue);
    worker.isBusy = true;
    const receive = encodeCommand({ op: "receive", queue: worker.queue, limit: 4 });
    engine.call(group, { kind: "receive", command: receive, waitMs: 0 }, (reply) => {
      const grant = grantOf(reply);
      const holder = (reply.kind === "granted" ? reply.group : undefined) ?? group;
      if (reply.kind === "granted") engine.released(reply.records);
      let left = grant.count;
      worker.isBusy = left > 0;
      const submit = (command: Uint8Array): void => {
        engine.call(holder, { kind: "command", command }, (settled) => {
          if (settled.kind === "outcome") worker.isBusy = --left > 0;
          else if (++worker.refusals < CALLS_MAX) submit(command);
        });
      };
      for (let at = 0; at < grant.count; at++) {
        worker.runs += 1;
        const lease = { sequences: grant.sequences.slice(at), tokens: grant.tokens.slice(at) };
        submit(worker.handler({ ...grant, ...lease }));
      }
    });
  }

  #entryOf(queue: QueueId) {
    return must(this.machine(GROUP).catalogueEntry(queue), "a queue");
  }
}

/** Creates a worker, which by default only acknowledges. */
export function workerOf(queue: QueueId, handler: Handler = completeOf): TestWorker {
  return { queue, handler, runs: 0, refusals: 0, isBusy: false };
}

/** Returns a handler that sends one follow-up message. */
export function forwardTo(
  target: QueueId,
  text: string = BODY,
  options: (grant: GrantedOutcome) => Partial<JobMessage> = () => ({}),
): Handler {
  return (grant) =>
    completeOf(grant, "", [{ ...jobOf(text, options(grant)), target, isFifo: false }]);
}

/** Returns "stored", or the error code of a reply. */
export function codeOf(reply: EngineReply | undefined): string {
  if (reply?.kind === "failed") return reply.code;
  return reply?.kind === "outcome" && reply.outcome.kind === "sent" ? "stored" : "unexpected";
}

/** Repeats a call until it fails with STORAGE_FULL, and returns how many succeeded. */
export function countUntilRefused(call: () => string): number {
  for (let count = 0; count < CALLS_MAX; count++) {
    const code = call();
    if (code === "STORAGE_FULL") return count;
    if (code !== "stored") throw new Error(`a call failed with ${code}`);
  }
  throw new Error("no call was refused");
}
