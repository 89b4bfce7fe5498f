/** An in-memory cluster for the tests of job control, with one short method for each call. */
import { decodeUtf8, encodeUtf8, type GroupId, must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import type {
  LeaseRelease,
  NewMessage,
  QueueAttributeChanges,
  ReceiptResult,
  ReceivedMessage,
} from "../src/broker/broker.ts";
import type { Explanation, PeekedMessage } from "../src/broker/inspect-api.ts";
import type {
  ChangeOutcome,
  FollowUpMessage,
  JobResult,
  Schedule,
  ScheduleInput,
  SchedulePutResult,
} from "../src/broker/job-api.ts";
import { bodiesOf, context, message, PartitionBench } from "./partition-bench.ts";

/** A result whose bytes are decoded. */
export type TextResult = Omit<JobResult, "messageId" | "result"> & {
  readonly result: string | undefined;
};

/** A cluster whose running nodes take turns serving the calls, so most calls go through a follower. */
export class JobBench extends PartitionBench {
  /** Creates `dead`, and then `q` with `dead` as its dead-letter queue after one receive. */
  async createWithDeadLetters(
    attributes: QueueAttributeChanges = {},
    ofDeadLetters: QueueAttributeChanges = {},
  ): Promise<void> {
    await this.create("dead", ofDeadLetters);
    await this.create("q", { deadLetter: { queue: "dead", maximumReceives: 1 }, ...attributes });
  }

  /** Sends one message and returns its id. */
  async sendOne(queue: string, body: string, fields: Partial<NewMessage> = {}): Promise<string> {
    return must((await this.send(queue, [message(body, fields)]))[0], "a result").messageId;
  }

  async receiveOne(queue: string, visibilityTimeoutMs = 600_000): Promise<ReceivedMessage> {
    const [first] = await this.receive(queue, { maxMessages: 1, visibilityTimeoutMs });
    return must(first, `queue ${queue} delivers a message`);
  }

  /** Receives and acknowledges all available messages, and returns their bodies. */
  async texts(queue: string): Promise<string[]> {
    return bodiesOf(await this.drain(queue));
  }

  async release(
    queue: string,
    { receiptHandle }: ReceivedMessage,
    fields: Partial<LeaseRelease> = {},
  ): Promise<ReceiptResult> {
    const entry = { receiptHandle, delayMs: 0, ...fields };
    const [result] = await this.run((broker) => broker.release(context(), queue, [entry]));
    return must(result, "a result");
  }

  /** Sends a message to an otherwise empty queue, fails it permanently and returns its id. */
  async deadLetter(queue: string, body: string, fields: Partial<NewMessage> = {}): Promise<string> {
    const id = await this.sendOne(queue, body, fields);
    await this.release(queue, await this.receiveOne(queue), { failure: "broken", isFinal: true });
    this.settle();
    return id;
  }

  /** Advances the time until the messages that are in transit between Raft groups have arrived. */
  settle(): void {
    this.cluster.advance(200);
    this.awaitTransfers();
    this.cluster.advance(200);
  }

  cancel(queue: string, messageId: string, requestId?: string): Promise<ChangeOutcome> {
    return this.run((broker) => broker.cancelMessage(context(requestId), queue, { messageId }));
  }

  reschedule(
    queue: string,
    messageId: string,
    delayMs: number,
    requestId?: string,
  ): Promise<ChangeOutcome> {
    const change = { target: { messageId }, delayMs };
    return this.run((broker) => broker.rescheduleMessage(context(requestId), queue, change));
  }

  retry(queue: string, messageId: string, requestId?: string): Promise<ChangeOutcome> {
    return this.run((broker) => broker.retryMessage(context(requestId), queue, messageId));
  }

  async complete(
    queue: string,
    { receiptHandle }: ReceivedMessage,
    options: {
      readonly result?: string;
      readonly messages?: readonly FollowUpMessage[];
      readonly requestId?: string;
    } = {},
  ): Promise<string> {
    const { result, messages = [], requestId } = options;
    const completion = {
      receiptHandle,
      messages,
      result: result === undefined ? undefined : encodeUtf8(result),
    };
    return (await this.run((broker) => broker.complete(context(requestId), queue, completion)))
      .outcome;
  }

  async result(queue: string, messageId: string, waitMs = 0): Promise<TextResult> {
    return asText(
      await this.run((broker) =>
        broker.getResult(context(), queue, { messageIds: [messageId], waitMs }),
      ),
    );
  }

  /** Starts a long poll for a result, which does not advance the time. */
  awaitResult(queue: string, messageId: string): Promise<TextResult> {
    const { broker } = this.cluster.nodes.findLast(({ isUp }) => isUp) ?? this.cluster;
    return broker
      .getResult(context(), queue, { messageIds: [messageId], waitMs: 20_000 })
      .then(asText);
  }

  explain(queue: string, messageId: string): Promise<Explanation> {
    return this.run((broker) => broker.explainMessage(context(), queue, messageId));
  }

  async peek(queue: string): Promise<readonly PeekedMessage[]> {
    const query = { state: "all", after: 0, limit: 100, bodyBytes: 100 } as const;
    return (await this.run((broker) => broker.peekMessages(context(), queue, query))).messages;
  }

  /** Puts a schedule that by default sends its name every ten seconds. */
  put(
    queue: string,
    name: string,
    fields: Partial<ScheduleInput> = {},
  ): Promise<SchedulePutResult> {
    const definition = { timing: { everyMs: 10_000 }, message: message(name), ...fields };
    return this.run((broker) => broker.putSchedule(context(), queue, { name, definition }));
  }

  async schedules(queue: string): Promise<readonly Schedule[]> {
    return (await this.run((broker) => broker.listSchedules(context(), queue, {}))).schedules;
  }

  groupOf(queue: string): GroupId {
    const entry = this.cluster.leader.engine.replica(METADATA_GROUP)?.machine.findQueue(queue);
    return must(entry, `queue ${queue} exists`).group;
  }

  /** Crashes the leader of a queue's Raft group, waits for its successor, and restarts the node. */
  failOver(queue: string): void {
    const { cluster } = this;
    const leader = cluster.leaderOf(this.partitionsOf(queue)[0]?.group ?? this.groupOf(queue));
    cluster.crash(leader);
    cluster.advanceUntil("every group has a leader", () => cluster.isServing);
    cluster.restart(leader);
    cluster.advanceUntil("the node is ready", () => leader.engine.unreadyReason() === undefined);
  }
}

function asText([found]: readonly JobResult[]): TextResult {
  const { status, result, progress, failure } = must(found, "a result");
  return { status, result: result && decodeUtf8(result), progress, failure };
}
