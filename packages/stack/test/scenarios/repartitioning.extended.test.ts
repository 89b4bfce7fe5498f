/**
 * Tests changing the partitions of a FIFO queue that is under load from the AWS SDK, while a leader is killed.
 *
 * A message group moves to a new partition only when it is empty. The senders therefore send in bursts, between which
 * their groups drain, and the test holds some groups back in each generation of partitions. A message that overtook a
 * held one by way of a newer partition would be delivered out of order.
 */
import {
  CreateQueueCommand,
  DeleteMessageBatchCommand,
  GetQueueAttributesCommand,
  type Message,
  ReceiveMessageCommand,
  SendMessageBatchCommand,
  SetQueueAttributesCommand,
  type SQSClient,
} from "@aws-sdk/client-sqs";
import { groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { runScenario, type Scenario } from "./scenario.ts";

const QUEUE = "orders.fifo";
const SENDERS = 4;
const GROUPS_PER_SENDER = 8;
const BATCHES_PER_BURST = 3;
const RECEIVERS = 4;
/** The number of messages that a group gets in each step of the test while it is held back. */
const HELD_PER_STEP = 2;

/** One message group. The body of each of its messages is the message's position in the group. */
interface Group {
  readonly id: string;
  /** The ids of the messages whose sends were confirmed, by position. */
  readonly sent: string[];
  /** The ids under which the messages were delivered, by position. */
  readonly delivered: string[];
  /** The number of messages that the receivers have finished. Only the next one may be delivered first in a batch. */
  finished: number;
  /** The number of messages whose acknowledgements have completed. */
  acknowledged: number;
  /** Set while the group is held back: the latest delivery of each position, and the size at which sends stop. */
  held: { readonly deliveries: Message[]; readonly sentMax: number } | undefined;
}

/** Senders and receivers that share one FIFO queue. The receivers check the order of every delivery. */
class Load {
  /** The message groups of each sender. */
  readonly groups: readonly (readonly Group[])[] = Array.from({ length: SENDERS }, (_, sender) =>
    Array.from({ length: GROUPS_PER_SENDER }, (_unused, at) => {
      const id = `g${sender}-${at}`;
      return { id, sent: [], delivered: [], finished: 0, acknowledged: 0, held: undefined };
    }),
  );
  isSending = true;
  isReceiving = true;
  readonly #byId = new Map(this.groups.flat().map((group) => [group.id, group]));
  readonly #sqs: SQSClient;
  readonly #url: string;

  constructor(sqs: SQSClient, url: string) {
    this.#sqs = sqs;
    this.#url = url;
  }

  async send(scenario: Scenario, groups: readonly Group[]): Promise<void> {
    const isDrained = ({ held, acknowledged, sent }: Group): boolean =>
      held !== undefined || acknowledged === sent.length;
    while (this.isSending) {
      for (let batch = 0; batch < BATCHES_PER_BURST; batch++) await this.#sendBatch(groups);
      await scenario.until("a burst to drain", () => !this.isSending || groups.every(isDrained));
    }
  }

  async receive(): Promise<void> {
    const input = { QueueUrl: this.#url, MaxNumberOfMessages: 10, WaitTimeSeconds: 1 };
    while (this.isReceiving) {
      const { Messages = [] } = await this.#sqs.send(
        new ReceiveMessageCommand({ ...input, MessageSystemAttributeNames: ["MessageGroupId"] }),
      );
      const next = new Map<Group, number>();
      for (const message of Messages) {
        const group = this.#groupOf(message);
        const position = Number(message.Body);
        // A redelivery after an expired lease may start at an earlier position.
        expect(position, group.id).toBeLessThanOrEqual(next.get(group) ?? group.finished);
        next.set(group, position + 1);
        group.delivered[position] ??= message.MessageId ?? "";
        expect(message.MessageId, `a copy in ${group.id}`).toBe(group.delivered[position]);
        if (group.held !== undefined) group.held.deliveries[position] = message;
      }
      await this.#finish(Messages.filter((message) => this.#groupOf(message).held === undefined));
    }
  }

  /** Makes the receivers keep the messages of each sender's first `count` groups, and allows each some more sends. */
  hold(count: number): void {
    for (const group of this.groups.flatMap((groups) => groups.slice(0, count))) {
      const deliveries = group.held?.deliveries ?? [];
      group.held = { deliveries, sentMax: group.sent.length + HELD_PER_STEP };
    }
  }

  /** Finishes the messages that were held back. */
  async release(): Promise<void> {
    const finishing = this.groups.flat().map((group) => {
      const deliveries = Object.values(group.held?.deliveries ?? []);
      group.held = undefined;
      return this.#finish(deliveries);
    });
    await Promise.all(finishing);
  }

  /** A batch has one message for each group, so it spans partitions. */
  async #sendBatch(all: readonly Group[]): Promise<void> {
    const groups = all.filter(({ held, sent }) => held === undefined || sent.length < held.sentMax);
    const Entries = groups.map(({ id, sent }) => ({
      Id: id,
      MessageGroupId: id,
      MessageDeduplicationId: `${id}:${sent.length}`,
      MessageBody: String(sent.length),
    }));
    const command = new SendMessageBatchCommand({ QueueUrl: this.#url, Entries });
    const { Failed = [], Successful = [] } = await this.#sqs.send(command);
    expect(Failed).toEqual([]);
    for (const { Id = "", MessageId = "" } of Successful) this.#byId.get(Id)?.sent.push(MessageId);
  }

  async #finish(messages: readonly Message[]): Promise<void> {
    if (messages.length === 0) return;
    const advance = (count: "finished" | "acknowledged"): void => {
      for (const message of messages) {
        const group = this.#groupOf(message);
        group[count] = Math.max(group[count], Number(message.Body) + 1);
      }
    };
    advance("finished");
    const Entries = messages.map(({ ReceiptHandle }, at) => ({ Id: `d${at}`, ReceiptHandle }));
    await this.#sqs.send(new DeleteMessageBatchCommand({ QueueUrl: this.#url, Entries }));
    advance("acknowledged");
  }

  #groupOf({ Attributes }: Message): Group {
    const group = this.#byId.get(Attributes?.MessageGroupId ?? "");
    if (group === undefined) throw new Error("a message has an unknown group");
    return group;
  }
}

/** Creates the queue through the node that will survive, which does not lead the first data group. */
async function start(scenario: Scenario) {
  const survivor = scenario.otherThan(scenario.sim.leader(groupId(1)));
  const sqs = scenario.sdk(survivor);
  const client = scenario.app.client({ endpoints: [scenario.stack.urlOf(survivor)] });
  const Attributes = { FifoQueue: "true", VisibilityTimeout: "5" };
  const { QueueUrl = "" } = await sqs.send(
    new CreateQueueCommand({ QueueName: QUEUE, Attributes }),
  );
  return { survivor, sqs, client, QueueUrl };
}

test("a FIFO queue under load goes from 1 to 8 to 2 partitions while a leader is killed, in order and without loss", () =>
  runScenario(async (scenario) => {
    const { survivor, sqs, client, QueueUrl } = await start(scenario);
    const { sim } = scenario;
    const set = (Attributes: Record<string, string>) =>
      sqs.send(new SetQueueAttributesCommand({ QueueUrl, Attributes }));
    const load = new Load(sqs, QueueUrl);
    const senders = Promise.all(load.groups.map((groups) => load.send(scenario, groups)));
    const all = Promise.all([senders, ...Array.from({ length: RECEIVERS }, () => load.receive())]);
    const whileLoaded = (condition: () => boolean | Promise<boolean>, what: string) =>
      Promise.race([all, scenario.until(what, condition)]);
    // Among this many batches is a whole burst that starts after the groups have drained.
    const progress = (): Promise<unknown> => {
      const goals = load.groups
        .flat()
        .filter(({ held }) => held === undefined)
        .map(({ sent }) => ({ sent, goal: sent.length + 2 * BATCHES_PER_BURST }));
      return whileLoaded(() => goals.every(({ sent, goal }) => sent.length >= goal), "more sends");
    };
    const occupied = async (generation: number) => {
      const { partitions = [] } = await client.describeQueue(QUEUE);
      return partitions.filter(
        (each) => each.generation === generation && each.available + each.inFlight > 0,
      );
    };
    try {
      load.hold(1);
      await progress();
      await set({ Partitions: "8", DeduplicationScope: "messageGroup" });
      await progress();
      load.hold(4);
      await progress();
      // The victim leads one of the eight partitions that has messages, and group 0, which coordinates the next change.
      const victim = await scenario.until(
        "another node to lead a partition with messages and group 0",
        async () => {
          const leaders = (await occupied(1)).map(({ raftGroup }) =>
            sim.leader(groupId(raftGroup)),
          );
          const leader = leaders.find((each) => each !== undefined && each !== survivor);
          if (leader === undefined || leader === sim.leader()) return leader;
          sim.leadingReplica()?.raft.transferLeadership(leader);
          return undefined;
        },
      );
      const metadata = sim.replica(victim)?.raft;
      const lastIndex = metadata?.lastIndex;
      const change = set({ Partitions: "2" });
      // The victim dies after it has proposed the change, and before it can respond.
      while (metadata?.lastIndex === lastIndex) await scenario.stack.sleep(1);
      sim.crash(victim, "process");
      await Promise.race([all, change]);
      await progress();
      load.hold(6);
      await progress();
      // The held groups hash to at least four of the eight partitions, and to both of the two.
      expect(await occupied(0)).toHaveLength(1);
      expect((await occupied(1)).length).toBeGreaterThanOrEqual(4);
      expect(await occupied(2)).toHaveLength(2);
      await load.release();
      await progress();
      load.isSending = false;
      await senders;
      await whileLoaded(async () => {
        const { available, inFlight } = await client.describeQueue(QUEUE);
        return available + inFlight === 0;
      }, "the queue to be empty");
    } finally {
      load.isSending = false;
      load.isReceiving = false;
      await all;
    }

    const { Attributes } = await sqs.send(
      new GetQueueAttributesCommand({ QueueUrl, AttributeNames: ["All"] }),
    );
    expect(Attributes).toMatchObject({ Partitions: "2", DeduplicationScope: "messageGroup" });
    for (const { id, sent, delivered } of load.groups.flat()) expect(delivered, id).toEqual(sent);
  }));
