/** The kinds of state that a node keeps in memory, and how a client adds and removes each of them in large batches. */
import {
  type ClusterClient,
  KQueueyError,
  type MessageOptions,
  type NewQueueAttributes,
  type Receipt,
} from "@kqueuey/client";

const DAY_MS = 86_400_000;
const LEASE_MS = 600_000;
const RECEIVE_MAX = 1_000;
const SUBSCRIBERS = 100;
const FAILURE = "x".repeat(256);

/** What a kind of state works with. */
export interface Target {
  readonly client: ClusterClient;
  /** The name of the kind's queue, and the prefix of all its other names. */
  readonly name: string;
}

/** One kind of state. Its items are numbered, and `add` rejects if any of them is refused. */
export interface StateKind {
  readonly batchSize: number;
  /** For state that is evicted instead of refused, the line of a scrape that shows an eviction. */
  readonly evictions?: RegExp;
  setUp(target: Target): Promise<unknown>;
  add(target: Target, items: readonly number[]): Promise<unknown>;
  /** Removes as much as `add` has added for these items. */
  drain?(target: Target, items: readonly number[]): Promise<unknown>;
}

/** All kinds by name. */
export const STATE_KINDS: Readonly<Record<string, StateKind>> = {
  messages: backlog(() => ({})),
  groups: backlog((item) => ({ groupId: `group-${item}` })),
  "ordered.fifo": backlog((item) => ({ groupId: `group-${item}`, key: `key-${item}` })),
  jobs: backlog((item) => ({ slot: `slot-${item}`, ttlMs: DAY_MS })),
  "dead-letters": {
    batchSize: 5_000,
    async setUp(target) {
      const deadLetters = deadLettersOf(target);
      await queueWith({})(deadLetters);
      await target.client.createQueue(target.name, {
        attributes: {
          visibilityTimeoutMs: LEASE_MS,
          attempts: 1,
          deadLetter: { queue: deadLetters.name },
        },
      });
    },
    async add(target, items) {
      await send(target, items, () => ({}));
      const queue = target.client.queue(target.name);
      await receiveAll(target, items, (messages) => queue.release(messages, { error: FAILURE }));
    },
    drain: (target, items) => acknowledge(deadLettersOf(target), items),
  },
  keys: {
    batchSize: 1_000,
    evictions: earlyEvictions("deduplication"),
    setUp: queueWith({}),
    async add(target, items) {
      await send(target, items, (item) => ({ key: `key-${item}` }));
      await target.client.purgeQueue(target.name);
    },
  },
  history: {
    batchSize: 2_000,
    evictions: earlyEvictions("history"),
    setUp: queueWith({ historyMs: DAY_MS }),
    async add(target, items) {
      await send(target, items, () => ({ body: "x".repeat(1_000) }));
      await acknowledge(target, items);
    },
  },
  results: {
    batchSize: 200,
    evictions: earlyEvictions("result"),
    setUp: queueWith({}),
    add: addResults,
  },
  schedules: {
    batchSize: 100,
    setUp: queueWith({}),
    add: forEachItem(({ client, name }, own) =>
      client.queue(name).putSchedule(own, { everyMs: 40 * DAY_MS, message: "x".repeat(8_000) }),
    ),
    drain: forEachItem(({ client, name }, own) => client.queue(name).deleteSchedule(own)),
  },
  copies: {
    batchSize: 200,
    async setUp({ client, name }) {
      await client.createTopic(name);
      await forEachSubscriber(name, async (queue) => {
        await client.createQueue(queue, { attributes: { maxMessages: 1, attempts: 0 } });
        await client.topic(name).subscribe(queue);
      });
    },
    async add({ client, name }, items) {
      const { failures } = await client
        .topic(name)
        .publishBatch(items.map(String), { failures: "return" });
      if (failures[0] !== undefined) throw failures[0].error;
    },
    async drain({ client, name }, [first]) {
      if (first === 0)
        await forEachSubscriber(name, (queue) => client.topic(name).discardBacklog(queue));
    },
  },
  queues: {
    batchSize: 250,
    setUp: queueWith({}),
    add: forEachItem(async ({ client }, own) => {
      await client.createQueue(own, { attributes: { historyMs: DAY_MS, attempts: 5 } });
      await client.queue(own).send("x");
    }),
    drain: forEachItem(({ client }, own) => client.deleteQueue(own)),
  },
  topics: {
    batchSize: 250,
    setUp: queueWith({}),
    add: forEachItem(async ({ client, name }, own) => {
      await client.createTopic(own);
      await client.topic(own).subscribe(name);
      await client.topic(own).publish("x");
    }),
    drain: forEachItem(({ client }, own) => client.deleteTopic(own)),
  },
  filters: {
    batchSize: SUBSCRIBERS,
    setUp: ({ client, name }) => forEachSubscriber(name, (queue) => client.createQueue(queue)),
    add: addFilters,
    drain: ({ client, name }, [first]) => client.deleteTopic(`${name}-${first}`),
  },
};

/** Whether an error says that the cluster has no room for more. */
export function isRefusal(error: unknown): error is KQueueyError {
  return KQueueyError.is(error) && ["LIMIT_REACHED", "THROTTLED"].includes(error.code);
}

function earlyEvictions(kind: string): RegExp {
  return new RegExp(`^kqueuey_early_evictions_total.*kind="${kind}".* [1-9]`, "m");
}

function backlog(optionsOf: (item: number) => MessageOptions): StateKind {
  return {
    batchSize: 10_000,
    setUp: queueWith({}),
    add: (target, items) => send(target, items, optionsOf),
    drain: acknowledge,
  };
}

function queueWith(attributes: NewQueueAttributes): StateKind["setUp"] {
  return ({ client, name }) =>
    client.createQueue(name, { attributes: { visibilityTimeoutMs: LEASE_MS, ...attributes } });
}

async function send(
  { client, name }: Target,
  items: readonly number[],
  optionsOf: (item: number) => MessageOptions & { readonly body?: string },
): Promise<void> {
  const messages = items.map((item) => ({ body: "x", ...optionsOf(item) }));
  const { failures } = await client
    .queue(name)
    .sendBatch(messages, { ids: false, failures: "return" });
  if (failures[0] !== undefined) throw failures[0].error;
}

function deadLettersOf({ client, name }: Target): Target {
  return { client, name: `${name}-failed` };
}

function acknowledge(target: Target, items: readonly number[]): Promise<void> {
  const queue = target.client.queue(target.name);
  return receiveAll(target, items, (messages) => queue.tombstone(messages));
}

async function receiveAll(
  { client, name }: Target,
  items: readonly number[],
  settle: (messages: readonly Receipt[]) => Promise<unknown>,
): Promise<void> {
  const queue = client.queue(name);
  for (let left = items.length; left > 0;) {
    const messages = await queue.receive({
      maxMessages: Math.min(left, RECEIVE_MAX),
      waitMs: 20_000,
    });
    if (messages.length === 0) throw new Error(`${left} confirmed messages of ${name} are missing`);
    await settle(messages);
    left -= messages.length;
  }
}

async function addResults(target: Target, items: readonly number[]): Promise<void> {
  await send(target, items, () => ({ keepResultMs: DAY_MS }));
  let left = items.length;
  await new Promise<void>((resolve, reject) => {
    const handle = (): string => {
      left -= 1;
      if (left === 0) setImmediate(() => void worker.stop().then(resolve, reject));
      return "x".repeat(8_000);
    };
    const worker = target.client
      .queue(target.name)
      .work(handle, { concurrency: left, visibilityTimeoutMs: LEASE_MS, onError: reject });
  });
}

async function addFilters({ client, name }: Target, [first]: readonly number[]): Promise<void> {
  const topic = client.topic(`${name}-${first}`);
  await client.createTopic(topic.name);
  await forEachSubscriber(name, (queue) => {
    const customer = Array.from({ length: 150 }, (_, at) => ({ prefix: `${first}-${at}` }));
    return topic.subscribe(queue, { filter: JSON.stringify({ customer }) });
  });
  // The first publish compiles the filters.
  await topic.publish({ data: { customer: "none" } });
}

function forEachItem(act: (target: Target, own: string) => Promise<unknown>): StateKind["add"] {
  return (target, items) => settleAll(items.map((item) => act(target, `${target.name}-${item}`)));
}

function forEachSubscriber(name: string, act: (queue: string) => Promise<unknown>): Promise<void> {
  return settleAll(Array.from({ length: SUBSCRIBERS }, (_, at) => act(`${name}-${at}`)));
}

/** Waits for all calls even if one fails, so that none is still running in the next phase. */
async function settleAll(calls: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(calls);
  await Promise.all(calls);
}
