/** A worker process of the fan-in application. It serves every stage, and acknowledges its jobs in one way. */
import {
  type AccessKey,
  batchHandler,
  type ClusterClient,
  DeadLetter,
  type Message,
  type MessageContext,
} from "@kqueuey/client";
import type { AppProcess } from "../cluster/app-process.ts";
import { awsPortsOf } from "../workload/aws-ports.ts";
import { STALE_HANDLE_CODES } from "../workload/consumer-api.ts";
import type { AwsPorts } from "../workload/ports.ts";
import { type FanInContext, LEASE_MS, STAGES } from "./fan-in-context.ts";
import { type Acknowledgement, heirFeature } from "./fan-in-plan.ts";
import type { Task } from "./task-ledger.ts";

/** A follow-up message with its queue. */
interface FollowUp {
  readonly queue: string;
  readonly message: {
    readonly body: string;
    readonly groupId?: string;
    readonly inheritsParent?: true;
  };
}

type Delivery = Pick<Message, "id" | "text"> & Partial<Pick<Message, "children">>;

const CONCURRENCY = 10;
const WORK_MS = [0, 0, 30, 250];
const PAUSE_MS = 50;
const FAILURES = {
  retry: new Error("this attempt is meant to fail"),
  death: new DeadLetter("this task is meant to die"),
};
// A dead letter stores the stack trace, whose paths would make a simulated run depend on the location of the code.
for (const error of Object.values(FAILURES)) error.stack = error.message;

/** Runs until its process is killed. */
export class TaskWorker {
  readonly #context: FanInContext;
  readonly #kind: Acknowledgement;
  readonly #app: AppProcess;
  readonly #client: ClusterClient;
  readonly #aws: AwsPorts;

  constructor(
    context: FanInContext,
    kind: Acknowledgement,
    app: AppProcess,
    accessKey: AccessKey | undefined,
  ) {
    this.#context = context;
    this.#kind = kind;
    this.#app = app;
    this.#client = app.client(accessKey && { accessKey });
    this.#aws = awsPortsOf(app, accessKey, () => () => undefined);
  }

  start(): void {
    for (const stage of STAGES) {
      const queue = this.#context.queueOf(stage);
      if (this.#kind === "sqs" && stage !== "parents") void this.#poll(() => this.#runSqs(queue));
      else if (this.#kind === "complete") void this.#poll(() => this.#runAndComplete(queue));
      else this.#work(queue);
    }
  }

  kill(): void {
    this.#app.kill();
  }

  #work(queue: string): void {
    const single = async (message: Message, job: MessageContext): Promise<void> => {
      const outcome = await this.#run(message, true);
      if (outcome instanceof Error) throw outcome;
      for (const each of outcome) job.send(each.queue, each.message);
      if (this.#kind === "ack" || this.#kind === "batchAck") await message.ack();
    };
    const batch = batchHandler(
      async (messages, marks) => {
        const run = (message: Message) =>
          single(message, marks.job(message)).catch((error) => marks.fail(message, error));
        await Promise.all(messages.map(run));
      },
      { maxMessages: CONCURRENCY },
    );
    this.#client.queue(queue).work(this.#kind.startsWith("batch") ? batch : single, {
      concurrency: CONCURRENCY,
      onError: (error) => {
        if (error !== FAILURES.retry && error !== FAILURES.death)
          this.#context.failed(error, ["RECEIPT_STALE"]);
      },
    });
  }

  async #poll(receiveAndRun: () => Promise<unknown>): Promise<never> {
    for (;;) {
      await this.#context.attempt(receiveAndRun(), ["RECEIPT_STALE", ...STALE_HANDLE_CODES]);
      await this.#app.sleep(PAUSE_MS);
    }
  }

  async #runAndComplete(name: string): Promise<void> {
    const queue = this.#client.queue(name);
    const messages = await queue.receive({ maxMessages: CONCURRENCY, waitMs: LEASE_MS });
    const runs = messages.map(async (message) => {
      const send = await this.#run(message, false);
      await (send instanceof Error ? message.release() : queue.complete(message, { send }));
    });
    await Promise.all(runs);
  }

  /** A failed job returns when its lease expires. */
  async #runSqs(queue: string): Promise<void> {
    const { sqs, queueUrl } = this.#aws;
    const QueueUrl = queueUrl(queue);
    const { Messages = [] } = await sqs.receiveMessage({
      QueueUrl,
      MaxNumberOfMessages: CONCURRENCY,
      WaitTimeSeconds: LEASE_MS / 1_000,
      MessageSystemAttributeNames: ["All"],
    });
    const runs = Messages.map(async ({ MessageId = "", Body = "", ReceiptHandle = "" }) => {
      const followUps = await this.#run({ id: MessageId, text: Body }, false);
      if (followUps instanceof Error) return;
      const [first] = followUps;
      const { Failed = [] } = await (first === undefined
        ? sqs.deleteMessageBatch({ QueueUrl, Entries: [{ Id: "0", ReceiptHandle }] })
        : sqs.sendMessageBatch({
            QueueUrl: queueUrl(first.queue),
            Entries: followUps.map((each) => entryOf(each, `${queue} ${ReceiptHandle}`)),
          }));
      for (const { Code: name, Message: text } of Failed)
        throw Object.assign(new Error(text), { name });
    });
    await Promise.all(runs);
  }

  /** Does the work of a task, and returns its follow-up messages or its failure. Only a handler can dead-letter. */
  async #run({ id, text, children }: Delivery, mayDie: boolean): Promise<FollowUp[] | Error> {
    const { ledger, findings, random, stack, plan } = this.#context;
    const task = ledger.identify(text, id);
    stack.log(`${this.#app.name} starts task ${text} of ${task.stage} as ${id}`);
    ledger.checkStart(task, children);
    if (children !== undefined && plan.partitions[0] !== 1) findings.add("parentsInPartitions");
    if (this.#context.isFifo(task.stage)) findings.add("fifoChildren");
    await this.#app.sleep(random.pick(WORK_MS));
    const failure = task.failure && (mayDie ? task.failure : "retry");
    task.failure = undefined;
    stack.log(`${this.#app.name} ends task ${text} with ${failure ?? "success"}`);
    if (failure === "death") task.hasDied = true;
    if (failure !== undefined) return FAILURES[failure];
    task.hasFinished = true;
    const { notice, heir } = task;
    if (heir !== undefined && task.stage === "first") findings.add(heirFeature(this.#kind));
    return [
      ...(notice ? [this.#followUpOf(notice, {})] : []),
      ...(heir ? [this.#followUpOf(heir, { inheritsParent: true })] : []),
    ];
  }

  #followUpOf(task: Task, options: { readonly inheritsParent?: true }): FollowUp {
    const message = { ...this.#context.messageOf(task), ...options };
    return { queue: this.#context.queueOf(task.stage), message };
  }
}

function entryOf({ message: { body, groupId, inheritsParent } }: FollowUp, completes: string) {
  const text = (StringValue: string) => ({ DataType: "String", StringValue });
  return {
    Id: body,
    MessageBody: body,
    MessageGroupId: groupId,
    MessageAttributes: { "kqueuey.completes": text(completes) },
    ...(inheritsParent && { MessageSystemAttributes: { "kqueuey.inheritsParent": text("true") } }),
  };
}
