/**
 * An application whose producers call `fanOut`, are killed during the call and repeat it. Its workers pass places to
 * later stages, fail and are killed, and its operator redrives or cancels the dead letters. The queues allow so many
 * attempts that a task dies only if its handler says so, which the ledger records.
 */
import { must } from "@kqueuey/base";
import type { AccessKey, ClusterClient } from "@kqueuey/client";
import { unfinished } from "@kqueuey/sim";
import type { AppProcess } from "../cluster/app-process.ts";
import { createKey } from "../workload/access-keys.ts";
import { RETRY } from "../workload/managed-worker.ts";
import { type FanInContext, LEASE_MS, QUEUE_PREFIX, STAGES } from "./fan-in-context.ts";
import type { Stage, Task } from "./task-ledger.ts";
import { TaskWorker } from "./task-worker.ts";

const ATTEMPTS = 1_000;
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;
const PARENT_PAUSE_MS_MAX = 1_200;
/** A new process needs about this long for a call of `fanOut`. */
const CALL_MS = 40;
/** A call that succeeded is repeated within this time, by when its parent has often ended. */
const REPEAT_AFTER_MS_MAX = 2_000;
const KILL_PAUSE_MS_MAX = 2_000;
const OPERATOR_PAUSE_MS = 400;
const REPARTITION_EVERY_MS = 1_200;
const DRAIN_MS = 120_000;

/** Runs the application. */
export class FanInApplication {
  readonly #context: FanInContext;
  readonly #operator: ClusterClient;
  readonly #keys: { producer?: AccessKey; worker?: AccessKey } = {};
  readonly #activities: Promise<void>[] = [];
  #workers: TaskWorker[] = [];
  #operating = Promise.resolve();
  #processes = 0;
  #phase: "running" | "draining" | "stopped" = "running";

  constructor(context: FanInContext) {
    this.#context = context;
    this.#operator = context.stack.spawn("fan-in-operator").client();
  }

  async start(): Promise<void> {
    const context = this.#context;
    const { stack, plan } = context;
    const [partitions = 1, ...changes] = plan.partitions;
    const shared = { visibilityTimeoutMs: LEASE_MS, attempts: ATTEMPTS, retry: RETRY, partitions };
    for (const stage of STAGES) {
      const attributes = { ...shared, ...(context.isFifo(stage) && { fifo: FIFO }) };
      await this.#operator.createQueue(context.queueOf(stage), { attributes });
    }
    if (stack.adminKey !== undefined) {
      const [send, receive] = [`send:${QUEUE_PREFIX}*`, `receive:${QUEUE_PREFIX}*`];
      this.#keys.producer = await createKey(stack, "fan_in_producer", [send]);
      this.#keys.worker = await createKey(stack, "fan_in_worker", [send, receive]);
    }
    this.#workers = plan.workers.map((_, at) => this.#startWorker(at));
    this.#operating = this.#operate();
    this.#activities.push(this.#produce(), this.#repartition(changes));
    if (plan.killsWorkers) this.#activities.push(this.#killWorkers());
  }

  stopSending(): void {
    this.#phase = "draining";
  }

  /** Waits until every parent has run, and stops. The faults and the sending must have ended. */
  async drain(): Promise<void> {
    const { stack, ledger, findings } = this.#context;
    await Promise.all(this.#activities);
    await stack.until(() => ledger.unfinishedParents.length === 0, DRAIN_MS);
    this.#phase = "stopped";
    await this.#operating;
    for (const parent of ledger.unfinishedParents) {
      const counts = JSON.stringify(await this.#readCounts(parent));
      findings.report("released-parents", unfinished(`task ${parent.number} never ran: ${counts}`));
    }
    for (const worker of this.#workers) worker.kill();
    await this.#operator.close();
  }

  async #produce(): Promise<void> {
    const { stack, ledger, plan, random } = this.#context;
    const calls = [this.#sendParent(ledger.drawParent(plan.firstChildren))];
    while (this.#phase === "running") {
      await stack.sleep(random.between(1, PARENT_PAUSE_MS_MAX));
      calls.push(this.#sendParent(ledger.drawParent()));
    }
    await Promise.all(calls);
  }

  /** Starts producers until one has succeeded. Some are killed only after that, so that another repeats the call. */
  async #sendParent(parent: Task): Promise<void> {
    const { stack, random, findings } = this.#context;
    const endMs = stack.nowMs + DRAIN_MS;
    while (stack.nowMs < endMs) {
      const app = stack.spawn(`fan-in-producer-${++this.#processes}`);
      const accessKey = this.#keys.producer;
      const call = this.#context.attempt(
        this.#fanOut(app.client(accessKey && { accessKey }), parent),
      );
      const hasSucceeded = await Promise.race([call, this.#chooseDeath(app)]);
      app.kill();
      if (hasSucceeded && random.chance(3, 4)) return;
      if (hasSucceeded === false) findings.add("killedProducers");
      findings.add("repeatedFanOuts");
      await stack.sleep(random.between(1, hasSucceeded ? REPEAT_AFTER_MS_MAX : LEASE_MS / 2));
    }
  }

  /** Resolves to false at the moment at which a producer is to be killed, and never for the others. */
  #chooseDeath({ name }: AppProcess): Promise<false> {
    const { stack, random } = this.#context;
    const death = this.#phase === "running" && random.pick(["none", "none", "time", "response"]);
    return new Promise((resolve) => {
      const die = (): void => resolve(false);
      const fault = { kind: "lost-response", process: name, match: "send", refuseMs: 0 } as const;
      if (death === "time") void stack.sleep(random.between(1, CALL_MS)).then(die);
      if (death === "response") stack.inject({ ...fault, atMs: random.between(0, CALL_MS) }, die);
    });
  }

  /** An inner parent is first sent as a child with its own key, and then gets its children in a second call. */
  async #fanOut(client: ClusterClient, parent: Task): Promise<true> {
    const context = this.#context;
    const { children = [] } = parent;
    const entryOf = (task: Task) => ({
      queue: client.queue(context.queueOf(task.stage)),
      ...context.messageOf(task),
    });
    const parentOf = (task: Task) => ({
      ...entryOf(task),
      key: `task-${task.number}`,
      allowFailures: task.allowFailures === true,
    });
    const { messageId } = await client.fanOut({
      parent: parentOf(parent),
      children: children.map((child) =>
        child.children ? { ...parentOf(child), children: child.children.length } : entryOf(child),
      ),
    });
    context.ledger.identify(String(parent.number), messageId);
    for (const child of children) if (child.children) await this.#fanOut(client, child);
    return true;
  }

  #startWorker(position: number): TaskWorker {
    const context = this.#context;
    const kind = must(context.plan.workers[position], "a worker of the plan");
    const app = context.stack.spawn(`fan-in-worker-${++this.#processes}`);
    const worker = new TaskWorker(context, kind, app, this.#keys.worker);
    worker.start();
    return worker;
  }

  async #killWorkers(): Promise<void> {
    const { stack, random } = this.#context;
    while (this.#phase === "running") {
      await stack.sleep(random.between(1, KILL_PAUSE_MS_MAX));
      const position = random.between(0, this.#workers.length - 1);
      this.#workers[position]?.kill();
      this.#workers[position] = this.#startWorker(position);
    }
  }

  async #repartition(changes: readonly number[]): Promise<void> {
    const context = this.#context;
    for (const partitions of changes) {
      await context.stack.sleep(REPARTITION_EVERY_MS);
      for (const stage of STAGES)
        await context.attempt(
          this.#operator.setQueueAttributes(context.queueOf(stage), { partitions }),
        );
    }
  }

  async #operate(): Promise<void> {
    const context = this.#context;
    const { stack, ledger } = context;
    while (this.#phase !== "stopped") {
      await stack.sleep(OPERATOR_PAUSE_MS);
      for (const parent of ledger.unfinishedParents.slice(0, 2)) {
        const counts = await this.#readCounts(parent);
        if (counts !== undefined) ledger.checkProgress(parent, counts);
      }
      for (const stage of STAGES)
        await context.attempt(this.#handleDeadLetters(stage), ["TASK_RUNNING"]);
    }
  }

  async #readCounts({ messageId }: Task) {
    if (messageId === undefined) return undefined;
    const parents = this.#operator.queue(this.#context.queueOf("parents"));
    return (await this.#context.attempt(parents.result(messageId)))?.children;
  }

  async #handleDeadLetters(stage: Stage): Promise<void> {
    const { ledger, random, findings, stack } = this.#context;
    const queue = this.#operator.queue(this.#context.queueOf(stage));
    const { messages } = await this.#operator.peekMessages(queue.name, { state: "dead" });
    if (messages.length > 0 && random.chance(1, 3)) {
      await this.#operator.redrive(queue.name);
      return;
    }
    for (const { id, text = "" } of messages) {
      const task = ledger.identify(text, id);
      const cancels = task.isOptional && random.chance(1, 2);
      stack.log(`the operator ${cancels ? "cancels" : "redrives"} task ${text}`);
      if (cancels) task.isCancelled = true;
      const outcome = await (cancels ? queue.cancel(id) : queue.redrive(id));
      if (outcome === "cancelled" || outcome === "redriven") findings.add(`${outcome}Children`);
    }
  }
}
