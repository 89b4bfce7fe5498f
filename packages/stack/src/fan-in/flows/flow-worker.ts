/** A worker process of the flow application. Its handlers send parents that join the flow, and then often fail. */
import {
  batchHandler,
  type ClusterClient,
  DeadLetter,
  type Message,
  type MessageContext,
  Postpone,
} from "@kqueuey/client";
import type { AppProcess } from "../../cluster/app-process.ts";
import { awsPortsOf } from "../../workload/aws-ports.ts";
import { STAGES } from "../fan-in-context.ts";
import type { FlowContext } from "./flow-context.ts";
import type { Job, Mishap, Parent, Task } from "./flow-model.ts";
import type { JoinStyle } from "./flow-plan.ts";

const CONCURRENCY = 10;
const WORK_MS = [0, 0, 10, 60];
const HOLD_MS = 700;
/** A join takes about this long on a healthy cluster. */
const JOIN_MS = 30;
const OUTLAST_MS_MAX = 1_000;
const ENDINGS = {
  retry: new Error("this attempt is meant to fail"),
  death: new DeadLetter("this task is meant to die"),
  hold: new Postpone({ delayMs: HOLD_MS }),
};
// A dead letter stores the stack trace, whose paths would make a simulated run depend on the location of the code.
for (const error of Object.values(ENDINGS)) error.stack = error.message;
/** A join is refused if its job has been delivered again, has ended or was cancelled. */
const STALE_CODES = ["RECEIPT_STALE", "InvalidParameterValue", "MessageNotInflight"];
/** A closed parent refuses joins and children. */
const CLOSED_CODES = [...STALE_CODES, "UNSAFE", "AWS.SimpleQueueService.UnsupportedOperation"];
/** SQS refuses a child with this code if its parent no longer waits. */
const NOT_WAITING_CODE = "ResourceNotFoundException";

/** Runs until it is stopped. A new process replaces one that has crashed. */
export class FlowWorker {
  readonly #context: FlowContext;
  readonly #style: JoinStyle;
  #app: AppProcess;
  #client: ClusterClient;
  #isStopped = false;

  constructor(context: FlowContext, style: JoinStyle) {
    this.#context = context;
    this.#style = style;
    [this.#app, this.#client] = this.#start();
  }

  stop(): void {
    this.#isStopped = true;
    this.#app.kill();
  }

  #start(): [AppProcess, ClusterClient] {
    const context = this.#context;
    const { accessKey } = context;
    const app = context.stack.spawn(`flow-worker-${this.#style}`);
    const client = app.client(accessKey && { accessKey });
    const single = (message: Message, job: MessageContext) => this.#handle(message, job);
    const batch = batchHandler(
      async (messages, marks) => {
        const run = (message: Message) =>
          single(message, marks.job(message)).catch((error) => marks.fail(message, error));
        await Promise.all(messages.map(run));
      },
      { maxMessages: CONCURRENCY },
    );
    for (const stage of STAGES)
      client.queue(context.queueOf(stage)).work(this.#style === "batch" ? batch : single, {
        concurrency: CONCURRENCY,
        onError: (error) => {
          if (!Object.values<unknown>(ENDINGS).includes(error)) context.failed(error, STALE_CODES);
        },
      });
    return [app, client];
  }

  #crash(app: AppProcess): void {
    if (app.isDead || this.#isStopped) return;
    app.kill();
    this.#context.count("interruptedJoins");
    [this.#app, this.#client] = this.#start();
  }

  async #handle(message: Message, delivery: MessageContext): Promise<void> {
    const context = this.#context;
    const { ledger, random, stack } = context;
    const task = ledger.identify(message.text, message.id);
    stack.log(`${this.#app.name} starts task ${task.number} as ${message.id}`);
    if (task.kind === "parent") ledger.checkStart(task, message.id, message.children);
    await this.#app.sleep(random.pick(WORK_MS));
    const { mode } = task;
    const mishap = task.mishaps.shift();
    const dies = mode === "die" || mishap === "death";
    if (task.kind === "job" && task.finds && !(dies && task.diesEarly))
      await this.#find(task, task.finds, message, mishap);
    stack.log(`${this.#app.name} ends task ${task.number} with ${mishap ?? mode}`);
    if (dies && task.place) task.place.hasFailed = true;
    if (dies) throw ENDINGS.death;
    if (mishap === "retry") throw ENDINGS.retry;
    if (mode === "hold") throw ENDINGS.hold;
    task.hasFinished = true;
    const heir = heirOf(task);
    if (heir === undefined) return;
    const { queue, ...content } = context.messageOf(heir);
    delivery.send(queue, { ...content, inheritsParent: true });
  }

  /** Sends the parent that a job finds. Once a call has succeeded, a later run often skips it. */
  async #find(job: Job, found: Parent, message: Message, mishap?: Mishap): Promise<void> {
    const context = this.#context;
    const { random } = context;
    const app = this.#app;
    const isRepeat = found.id !== undefined;
    if (isRepeat && (job.mode === "hold" || random.chance(1, 2))) {
      context.count("skippedJoins");
      return;
    }
    if (mishap === "crash") app.after(random.between(1, JOIN_MS), () => this.#crash(app));
    const sent = await context
      .send(found, () => this.#join(found, message))
      .catch((error: unknown) => {
        context.failed(error, job.flow.cancellation === undefined ? STALE_CODES : CLOSED_CODES);
        throw ENDINGS.retry;
      });
    // If the job's place has failed, a parent that allows failures may have been released before the join.
    const mayBeReleased = job.place.parent.allowFailures && job.place.hasFailed;
    if (!mayBeReleased && sent.messageId === found.id && !isRepeat)
      found.joinedBy ??= { job, id: message.id };
    context.count(isRepeat ? "repeatedJoins" : `joins-${this.#style}`);
    if (mishap === "outlast") await app.sleep(random.between(1, OUTLAST_MS_MAX));
  }

  #join(found: Parent, message: Message): Promise<{ readonly messageId: string }> {
    if (this.#style === "sqs") return this.#joinThroughSqs(found, message);
    const { parent, children } = this.#context.fanOutOf(found);
    const joins = this.#style === "batch" && { joins: message };
    return this.#client.fanOut({ parent: { ...parent, ...joins }, children });
  }

  async #joinThroughSqs(found: Parent, { receiptHandle }: Message) {
    const { parent, children } = this.#context.fanOutOf(found);
    const messageId = await this.#sendThroughSqs(parent, {
      deduplicationId: parent.key,
      children: children.length,
      allowFailures: parent.allowFailures,
      joins: receiptHandle,
    });
    try {
      for (const [index, child] of children.entries())
        await this.#sendThroughSqs(child, { parent: `${parent.queue} ${messageId} ${index}` });
    } catch (error) {
      if (!(error instanceof Error && error.name === NOT_WAITING_CODE)) throw error;
    }
    return { messageId };
  }

  async #sendThroughSqs(
    { queue, body, groupId }: ReturnType<FlowContext["messageOf"]>,
    options: Readonly<Record<string, string | number | boolean>>,
  ): Promise<string> {
    const { sqs, queueUrl } = awsPortsOf(this.#app, this.#context.accessKey, () => () => undefined);
    const attributes = Object.entries(options).map(([name, value]) => [
      `kqueuey.${name}`,
      { DataType: "String", StringValue: String(value) },
    ]);
    const entry = {
      Id: "0",
      MessageBody: body,
      MessageGroupId: groupId,
      MessageSystemAttributes: Object.fromEntries(attributes),
    };
    const { Successful = [], Failed = [] } = await sqs.sendMessageBatch({
      QueueUrl: queueUrl(queue),
      Entries: [entry],
    });
    for (const { Code: name, Message: text } of Failed)
      throw Object.assign(new Error(text), { name });
    return Successful[0]?.MessageId ?? "";
  }
}

function heirOf(task: Task): Task | undefined {
  const { stages = [] } = task.place ?? {};
  return stages[stages.indexOf(task) + 1];
}
