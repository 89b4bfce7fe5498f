/**
 * An application whose senders compete for a few slots with unique sends and shared calls, and whose jobs queue their
 * own successors. Its queue has no limit on attempts, so a job ends only through a call that the history records.
 */
import { must, type Prng } from "@kqueuey/base";
import { type ClusterClient, KQueueyError, type Message, type QueueHandle } from "@kqueuey/client";
import { decodeFrame, decodeFullSendResponse, FRAME_KIND, METHOD } from "@kqueuey/contract";
import { stream } from "@kqueuey/sim";
import type { Findings } from "../checks/findings.ts";
import { beginSend, checkUniqueSends, type UniqueSend } from "../checks/unique-history.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { TRANSIENT } from "../workload/workload-context.ts";

/** The settings of the application. */
export interface UniquePlan {
  /** The queue starts with the first number of partitions, and changes to each of the others in turn. */
  readonly partitions: readonly number[];
}

/** The effects that the application counts. Those in a partitioned queue are also counted separately. */
export const UNIQUE_FEATURES: readonly string[] = [
  "duplicates",
  "sharedCalls",
  "successors",
  "retriedDuplicates",
].flatMap((name) => [name, `${name}InPartitions`]);

const QUEUE = "unique";
const SHARED_SLOTS = ["a", "b"];
/** After its first job, this slot gets only successors, so no other send can excuse one that is dropped. */
const CHAIN_SLOT = "chain";
const KEEP_MS = 86_400_000;
const LEASE_MS = 1_000;
const PAUSE_MS_MAX = 800;
const WORK_MS = [0, 50, 400];
/** The retry of a lost response comes so late that the slot's job has usually ended. */
const RETRY_AFTER_MS = 700;
const REPARTITION_EVERY_MS = 1_200;
/** The partitions are not read at one instant, so a single reading can miss a successor. */
const EMPTY_READINGS = 2;

/** Runs the application and checks its history. */
export class UniqueJobs {
  readonly #stack: StackCluster;
  readonly #findings: Findings;
  readonly #random: Prng;
  readonly #worker: ClusterClient;
  readonly #sends: UniqueSend[] = [];
  #senders: Promise<void>[] = [];
  #working = Promise.resolve();
  #phase: "running" | "draining" | "stopped" = "running";
  #isPartitioned = false;

  constructor(stack: StackCluster, findings: Findings, seed: number) {
    this.#stack = stack;
    this.#findings = findings;
    this.#random = stream(seed, "unique jobs");
    this.#worker = stack.spawn("unique-worker").client();
  }

  async start({ partitions: [partitions = 1, ...changes] }: UniquePlan): Promise<void> {
    const attributes = { visibilityTimeoutMs: LEASE_MS, partitions, attempts: 0 };
    await this.#worker.createQueue(QUEUE, { attributes });
    this.#isPartitioned = partitions > 1;
    await this.#send(this.#worker.queue(QUEUE), [this.#begin(CHAIN_SLOT)]);
    this.#working = this.#work();
    this.#senders = [
      this.#repeat("unique-sender", (queue) => this.#sendAndCancel(queue)),
      this.#repeat("unique-caller", (queue) => Promise.all([this.#call(queue), this.#call(queue)])),
      this.#loseResponses(),
      this.#repartition(changes),
    ];
  }

  stopSending(): void {
    this.#phase = "draining";
  }

  /** Waits until the queue is empty, and checks the history. The faults and the sending must have ended. */
  async drain(): Promise<void> {
    await Promise.all(this.#senders);
    for (let empty = 0; empty < EMPTY_READINGS;) {
      await this.#stack.sleep(LEASE_MS / 4);
      const info = await this.#attempt(this.#worker.describeQueue(QUEUE));
      const depth =
        info && info.available + info.inFlight + info.delayed + (info.inTransit?.count ?? 0);
      empty = depth === 0 ? empty + 1 : 0;
    }
    this.#phase = "stopped";
    await this.#working;
    await this.#worker.close();
    for (const [check, what] of checkUniqueSends(this.#sends)) this.#findings.report(check, what);
  }

  async #repeat(process: string, action: (queue: QueueHandle) => Promise<unknown>): Promise<void> {
    const client = this.#stack.spawn(process).client();
    while (this.#phase === "running") {
      await action(client.queue(QUEUE));
      await this.#stack.sleep(this.#random.between(1, PAUSE_MS_MAX));
    }
    await client.close();
  }

  async #sendAndCancel(queue: QueueHandle): Promise<void> {
    const sends = Array.from({ length: this.#random.between(1, 3) }, () => this.#begin());
    await this.#send(queue, sends);
    const job = this.#random.pick(sends);
    const [id] = job.storedAs;
    if (id !== undefined && this.#random.chance(1, 3))
      await this.#end(
        job,
        queue.cancel(id).then((outcome) => outcome === "cancelled"),
      );
  }

  async #send(queue: QueueHandle, sends: readonly UniqueSend[]): Promise<void> {
    const options = { ids: true, failures: "return" } as const;
    const result = await this.#attempt(queue.sendBatch(sends.map(messageOf), options));
    for (const { error } of result?.failures ?? []) this.#failed(error);
    for (const [at, send] of sends.entries()) {
      const sent = result?.ids?.[at];
      if (sent === undefined) continue;
      this.#observe(send, sent.messageId, sent.duplicate === true);
      if (sent.duplicate) this.#count("duplicates");
    }
  }

  async #call(queue: QueueHandle): Promise<void> {
    const send = this.#begin();
    const result = await queue.call<number>(messageOf(send)).catch((error: unknown) => {
      const isCancelled = KQueueyError.is(error) && error.details["status"] === "cancelled";
      if (!isCancelled) this.#failed(error);
    });
    if (result === undefined) return;
    const { messageId, data = -1 } = result;
    if (this.#sends[data]?.storedAs.has(messageId) !== true)
      this.#findings.report("results", `a call got ${data} as the result of ${messageId}`);
    this.#observe(send, messageId, data !== send.number);
    if (data !== send.number) this.#count("sharedCalls");
  }

  /** Each process makes one send, so every response that a node writes to it belongs to that send. */
  async #loseResponses(): Promise<void> {
    while (this.#phase === "running") {
      const send = this.#begin();
      const app = this.#stack.spawn(`unique-retrier-${send.number}`);
      app.onFrame = (bytes) => {
        const { kind, method, payloadStart } = decodeFrame(bytes);
        if (kind !== FRAME_KIND.response || method !== METHOD.send) return;
        const [result] = decodeFullSendResponse(bytes, payloadStart).results;
        if (result?.ok !== true) return;
        if (send.duplicateOf.size > 0) this.#count("retriedDuplicates");
        this.#observe(send, result.messageId, result.duplicate === true);
      };
      this.#stack.inject(
        { kind: "lost-response", atMs: 0, process: app.name, match: "send", refuseMs: 0 },
        () => app.freeze(RETRY_AFTER_MS),
      );
      const client = app.client();
      await this.#send(client.queue(QUEUE), [send]);
      await client.close();
      await this.#stack.sleep(this.#random.between(1, PAUSE_MS_MAX));
    }
  }

  async #repartition(changes: readonly number[]): Promise<void> {
    for (const partitions of changes) {
      await this.#stack.sleep(REPARTITION_EVERY_MS);
      await this.#attempt(this.#worker.setQueueAttributes(QUEUE, { partitions }));
    }
  }

  async #work(): Promise<void> {
    const queue = this.#worker.queue(QUEUE);
    const handlers: Promise<void>[] = [];
    while (this.#phase !== "stopped") {
      const messages = await this.#attempt(queue.receive({ maxMessages: 10, waitMs: LEASE_MS }));
      for (const message of messages ?? []) handlers.push(this.#handle(queue, message));
      await this.#stack.sleep(this.#random.between(1, PAUSE_MS_MAX / 4));
    }
    await Promise.all(handlers);
  }

  async #handle(queue: QueueHandle, message: Message): Promise<void> {
    const random = this.#random;
    const job = must(this.#sends[Number(message.text)], "the send of a delivered job");
    this.#observe(job, message.id, false);
    if (job.follows !== undefined) this.#count("successors");
    await this.#stack.sleep(random.pick(WORK_MS));
    const isRunning = this.#phase === "running";
    if (isRunning && random.chance(1, 5)) {
      await this.#attempt(
        queue.release([message], { error: "failed", delayMs: random.pick(WORK_MS) }),
      );
      return;
    }
    const continues = isRunning && (job.slot === CHAIN_SLOT || random.chance(1, 3));
    const successors = continues ? [this.#begin(job.slot, job.number)] : [];
    const send = successors.map((each) => ({ queue: QUEUE, message: messageOf(each) }));
    const hasEnded = await this.#end(job, queue.complete(message, { result: job.number, send }));
    // A follow-up may still be in transit after the response, so the time of its decision stays unbounded.
    for (const successor of successors) successor.isConfirmed ||= hasEnded;
  }

  #begin(slot = this.#random.pick(SHARED_SLOTS), follows?: number): UniqueSend {
    const send = beginSend({ number: this.#sends.length, slot, follows }, this.#stack.nowMs);
    this.#sends.push(send);
    return send;
  }

  #observe(send: UniqueSend, id: string, isDuplicate: boolean): void {
    this.#stack.log(
      `unique job ${send.number} of slot ${send.slot} ${isDuplicate ? "duplicates" : "is"} ${id}`,
    );
    send.isConfirmed = true;
    send.decided.until = Math.min(send.decided.until, this.#stack.nowMs);
    (isDuplicate ? send.duplicateOf : send.storedAs).add(id);
  }

  /** Records a call that has just begun, and that resolves to true if it has ended the job. */
  async #end({ ended }: UniqueSend, call: Promise<boolean>): Promise<boolean> {
    const calledAtMs = this.#stack.nowMs;
    const hasEnded = await this.#attempt(call);
    if (hasEnded !== false) ended.from = Math.min(ended.from, calledAtMs);
    if (hasEnded === true) ended.until = Math.min(ended.until, this.#stack.nowMs);
    return hasEnded === true;
  }

  #count(feature: string): void {
    this.#findings.add(feature);
    if (this.#isPartitioned) this.#findings.add(`${feature}InPartitions`);
  }

  #attempt<T>(call: Promise<T>): Promise<T | undefined> {
    return call.catch((error: unknown) => void this.#failed(error));
  }

  #failed(error: unknown): void {
    if (!KQueueyError.is(error)) throw error;
    const text = `a call for a unique job failed with ${error.code}: ${error.message}`;
    this.#stack.log(text);
    if (!TRANSIENT.test(error.code) && error.code !== "RECEIPT_STALE")
      this.#findings.report("valid-calls", text);
  }
}

function messageOf({ number, slot }: UniqueSend) {
  return { body: String(number), slot, replace: false, keepResultMs: KEEP_MS } as const;
}
