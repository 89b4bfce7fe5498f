/** Tests the `kqueuey dlq` commands, and that the other commands show dead letters under their queue. */
import { SQS } from "@aws-sdk/client-sqs";
import { type ClusterClient, DeadLetter } from "@kqueuey/client";
import { expect, test, vi } from "vitest";
import { type CommandLine, setUp } from "../../testing/command-line.ts";

const OWN_POLICY = {
  deadLetterTargetArn: "arn:aws:sqs:us-east-1:000000000000:q",
  maxReceiveCount: 1,
};

/** Sends messages to an empty queue that allows one attempt, lets them fail, and returns their ids. */
async function fail(t: CommandLine, queue: string, ...bodies: string[]): Promise<string[]> {
  const ids: string[] = [];
  for (const body of bodies) {
    await t.run(
      "send",
      queue,
      body,
      ...(queue.endsWith(".fifo") ? ["--group", "g", "--key", body] : []),
    );
    const { messageId, receiptHandle } = JSON.parse(
      (await t.run("receive", queue, "--wait", "1s", "--json")).out,
    );
    await t.run("release", queue, receiptHandle, "--error", "declined");
    await t.run("receive", queue);
    ids.push(messageId);
  }
  return ids;
}

async function bodiesOf(t: CommandLine, queue: string): Promise<unknown[]> {
  const { messages } = await (await t.client()).peekMessages(queue, { state: "all" });
  return messages.map(({ text }) => text).sort();
}

/** Creates the queue `orders` with the dead-letter queue `failed`, and any other named queues. */
async function createOrders(t: CommandLine, ...others: string[]): Promise<ClusterClient> {
  const client = await t.client("failed", ...others);
  const deadLetter = { queue: "failed", maximumReceives: 1 };
  await client.createQueue("orders", { attributes: { deadLetter } });
  return client;
}

test("every list counts only a queue's own dead letters in a shared dead-letter queue", async () => {
  const t = setUp({}, { now: new Date(1_700_000_000_000) });
  const client = await createOrders(t);
  await fail(t, "orders", "a", "b");
  await (await t.cluster()).advance("1m");
  expect((await t.run("dlq", "list")).out).toMatch(/^orders +2 in failed +1m \d+s\n$/m);
  await client.queue("failed").send("live");
  for (const line of [
    "dlq list",
    "queue list",
    "queue list --prefix o",
    "queue show orders",
    "top",
  ])
    expect((await t.run(...line.split(" "))).out, line).toMatch(/ {2}2 in failed\b/);
  expect(JSON.parse((await t.run("dlq", "list", "--json")).out)).toEqual([
    { queue: "orders", deadLetterQueue: "failed", count: 2, oldestMs: expect.any(Number) },
  ]);
});

test("dlq list of a queue shows the total, and says that the tables cover one page", async () => {
  const t = setUp();
  await createOrders(t);
  await fail(t, "orders", "a", "b", "c");
  const { out } = await t.run("dlq", "list", "orders", "--limit", "2");
  expect(out).toMatch(/^showing 2 of 3 dead letters of orders\n/);
  const after = /--after (\d+)/.exec(out)?.[1] ?? "";
  expect((await t.run("dlq", "list", "orders", "--after", after)).out).toMatch(
    /^showing 1 of 3 .* c\b/s,
  );
  expect((await t.run("dlq", "list", "orders")).out).toMatch(/^3 dead letters of orders\n/);
});

test.each(["orders", "failed"])("dlq redrive %s --to moves no live job", async (name) => {
  const t = setUp();
  await (await createOrders(t, "late")).queue("failed").send("live");
  await fail(t, "orders", "a");
  const { code, err } = await t.run("dlq", "redrive", name, "--to", "late");
  expect([code, err.includes("kqueuey move failed late")]).toEqual([0, name === "failed"]);
  await (await t.cluster()).advance("2s");
  expect([await bodiesOf(t, "failed"), await bodiesOf(t, "late")]).toEqual([["live"], ["a"]]);
});

test("an ambiguous name is refused with its counts, and --source and --store each cover one meaning", async () => {
  const t = setUp();
  const client = await createOrders(t);
  const { messageId: own } = await client.queue("failed").send("own");
  const worker = client.queue("failed").work(() => Promise.reject(new DeadLetter("bad")));
  await (await t.cluster()).advance("2s");
  await worker.stop();
  const [held = ""] = await fail(t, "orders", "a", "b");
  for (const [verb = "", ...ids] of [
    ["list"],
    ["redrive"],
    ["purge"],
    ["show", own],
    ["delete", own],
  ])
    expect(await t.run("dlq", verb, "failed", ...ids)).toMatchObject({
      code: 2,
      err: expect.stringMatching(
        /own dead letters \(1\) .* other queues \(2\).*--source failed.*--store failed/,
      ),
    });
  expect((await t.run("dlq", "show", "--source", "failed", own)).code).toBe(0);
  expect((await t.run("dlq", "delete", "--source", "failed", held)).code).toBe(5);
  expect((await t.run("dlq", "purge", "--store", "failed")).out).toBe(
    "deleted 2 dead letters in failed\n",
  );
  expect(await bodiesOf(t, "failed.dead")).toEqual(["own"]);
});

test.each([
  "purge",
  "purge orders --store failed",
  "redrive orders --store failed",
  "delete --store failed",
  "show orders",
])("dlq %s is a usage error, and calls no cluster", async (line) => {
  const t = setUp();
  expect((await t.run("dlq", ...line.split(" "))).code).toBe(2);
  expect(t.spy.calls).toEqual([]);
});

test("the letters of a deleted source are listed, left by a redrive, and moved with --to", async () => {
  const t = setUp();
  const client = await createOrders(t);
  const cluster = await t.cluster();
  t.spy.beforeCall = (method) => method === "listMoveTasks" && cluster.advance("5s");
  await t.run("queue", "create", "mails", "--attempts", "1", "--dead-letter-queue", "failed");
  await fail(t, "mails", "m1", "m2", "m3");
  await fail(t, "orders", "a");
  await client.deleteQueue("mails");
  await t.run("queue", "create", "mails", "--attempts", "1", "--dead-letter-queue", "failed");
  expect((await t.run("dlq", "list", "mails")).out).toBe("0 dead letters of mails\n");
  expect((await t.run("dlq", "list")).out).toMatch(/^\(deleted queues\) +3 in failed/m);
  expect((await t.run("dlq", "list", "failed")).out).toMatch(/^4 dead letters in failed\n/);
  expect(await t.run("dlq", "redrive", "failed", "--follow")).toMatchObject({
    code: 5,
    out: expect.stringMatching(
      /moved 1 message; left 3 messages in failed\n.* deleted.* --to, .*\n$/,
    ),
  });
  expect((await t.run("dlq", "redrive", "failed", "--to", "mails", "--follow")).code).toBe(0);
  expect(await bodiesOf(t, "mails")).toEqual(["m1", "m2", "m3"]);
});

test("a queue's redrive includes the copies that its subscription could not deliver", async () => {
  const t = setUp();
  const client = await createOrders(t);
  const cluster = await t.cluster();
  await client.setQueueAttributes("orders", { maximumMessageBytes: 1_024 });
  await client.topic("events").subscribe("orders", { deadLetterQueue: "failed" });
  for (const letter of "abc") await client.topic("events").publish(letter.repeat(2_000));
  await cluster.advance("5s");
  expect((await t.run("dlq", "list", "orders")).out).toMatch(/^3 dead letters of orders\n/);
  await client.setQueueAttributes("orders", { maximumMessageBytes: 4_096 });
  await t.run("dlq", "redrive", "orders");
  await cluster.advance("5s");
  expect(await bodiesOf(t, "orders")).toHaveLength(3);
});

test.each(["purge", "redrive"])(
  "dlq %s keeps a letter that was redriven and failed again, and one that arrived, during its prompt",
  async (verb) => {
    const ask = vi.fn(async (_question: string) => {
      await client.queue("orders").redrive(first);
      await (await t.cluster()).advance("1s");
      await client.queue("orders").release(await client.queue("orders").receive());
      await client.queue("orders").receive();
      await fail(t, "orders", "late");
      return "y";
    });
    const t: CommandLine = setUp({ isTyped: () => true, ask });
    const client = await createOrders(t);
    const [first = ""] = await fail(t, "orders", "again", "counted");
    await t.run("dlq", verb, "--store", "failed", ...(verb === "purge" ? [] : ["--no-follow"]));
    await (await t.cluster()).advance("5s");
    expect(ask.mock.lastCall?.[0]).toContain("2 dead letters in queue failed (2 of orders) on");
    expect(await bodiesOf(t, "failed")).toEqual(["again", "late"]);
  },
);

test.each(["billing", "billing.fifo"])(
  "dlq searches, shows, redrives, deletes and purges the dead letters of %s",
  async (queue) => {
    const t = setUp();
    await t.run("queue", "create", queue, "--attempts", "1");
    const [first = "", second = ""] = await fail(t, queue, "order:1", "order:2", "order:3");
    expect((await t.run("dlq", "list", queue, "--search", "ORDER:2")).out).toMatch(
      /^showing 1 of 3 .* order:2\n$/s,
    );
    expect((await t.run("dlq", "show", queue, second)).out).toMatch(
      /attempts +1\nreason +declined\n.*body +order:2\n/s,
    );
    expect(await t.run("dlq", "redrive", queue, first)).toMatchObject({
      code: 0,
      out: `message ${first} was redriven\n`,
    });
    expect((await t.run("dlq", "show", queue, first)).err).toContain("is not a dead letter");
    expect(await t.run("dlq", "delete", queue, first, second)).toMatchObject({
      code: 5,
      out: `message ${first} is not a dead letter of ${queue}\nmessage ${second} was deleted\n`,
    });

    await t.run("queue", "set", queue, "--attempts", "off");
    expect((await t.run("queue", "list")).out).toMatch(/DEAD LETTERS\n\S+ +1 +0 +0 +1\n$/);
    expect((await t.run("dlq", "purge", queue)).out).toBe(`deleted 1 dead letter of ${queue}\n`);
    expect((await t.run("dlq", "list", queue)).out).toBe(`0 dead letters of ${queue}\n`);
    expect(await bodiesOf(t, queue)).toEqual(["order:1"]);
  },
);

test("dlq leaves the live jobs and the other queues' messages of a shared, partitioned dead-letter queue", async () => {
  const t = setUp();
  const client = await createOrders(t);
  await client.setQueueAttributes("failed", { partitions: 2 });
  await t.run("queue", "create", "mails", "--attempts", "1", "--dead-letter-queue", "failed");
  const [foreign = ""] = await fail(t, "mails", "foreign");
  const [own = ""] = await fail(t, "orders", "a", "b", "c");
  for (const queue of ["orders", "failed"]) {
    const { messageId } = await client.queue(queue).send("live");
    expect((await t.run("dlq", "delete", "orders", messageId)).code).toBe(5);
  }
  for (const verb of ["delete", "redrive"])
    expect((await t.run("dlq", verb, "orders", foreign)).code).toBe(5);
  expect((await t.run("dlq", "delete", "orders", own)).code).toBe(0);
  expect((await t.run("dlq", "purge", "failed")).code).toBe(2);
  expect((await t.run("dlq", "purge", "orders")).out).toBe(
    "deleted 2 dead letters of orders; failed still holds 2 messages\n",
  );
  expect(await bodiesOf(t, "failed")).toEqual(["foreign", "live"]);
  expect(await bodiesOf(t, "orders")).toEqual(["live"]);
});

test("dlq mentions the dead letters from before a queue switched to a shared dead-letter queue", async () => {
  const t = setUp();
  await t.client("failed");
  await t.run("queue", "create", "q", "--attempts", "1");
  await fail(t, "q", "a");
  await t.run("queue", "set", "q", "--attempts", "1", "--dead-letter-queue", "failed");
  for (const verb of ["list", "redrive", "purge"])
    expect((await t.run("dlq", verb, "q")).out).toContain("q also has 1 dead letter");
  await t.run("queue", "set", "q", "--remove-dead-letter", "--attempts", "5");
  expect((await t.run("dlq", "list", "q")).out).toMatch(/^1 dead letter of q\n/);
});

test("dlq delete keeps a message that is redriven while the command runs", async () => {
  const t = setUp();
  const client = await createOrders(t);
  const [id = ""] = await fail(t, "orders", "a");
  t.spy.beforeCall = (method, call) =>
    method === "exchange" && call === "cancelMessage" && client.queue("orders").redrive(id);
  expect((await t.run("dlq", "delete", "orders", id)).code).toBe(5);
  expect(await bodiesOf(t, "orders")).toEqual(["a"]);
});

test.each([
  ["has no dead letters", {}],
  ["is its own dead-letter queue", { RedrivePolicy: JSON.stringify(OWN_POLICY) }],
])("dlq deletes nothing from a queue that %s", async (why, Attributes) => {
  const t = setUp();
  await new SQS((await t.cluster()).sqs).createQueue({ QueueName: "q", Attributes });
  const { messageId } = await (await t.client()).queue("q").send("live");
  expect((await t.run("dlq", "purge", "q")).err).toContain(why);
  expect((await t.run("dlq", "delete", "q", messageId)).code).not.toBe(0);
  expect(await bodiesOf(t, "q")).toEqual(["live"]);
});

test("dlq purge deletes nothing if the user declines", async () => {
  const t = setUp({ isTyped: () => true, ask: async () => "n" });
  await createOrders(t);
  await fail(t, "orders", "a");
  expect((await t.run("dlq", "purge", "orders")).code).toBe(130);
  expect(await bodiesOf(t, "failed")).toEqual(["a"]);
});

test("no command shows the dead letters of attempts as backlog or as a queue, but JSON keeps its rows", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  await t.run("queue", "create", "billing", "--attempts", "1");
  await t.run("topic", "subscribe", "orders", "billing");
  const [id] = await fail(t, "billing", "a", "b");
  await (await t.cluster()).advance("2m");
  const totals = /^1 queue: 0 messages available, 0 in flight, 0 delayed; 2 dead letters$/m;
  for (const [line, expected] of Object.entries({
    "queue list": /^billing +0 +0 +0 +2$/m,
    "queue show billing": /^dead letters +2$.*^attempts +1$/ms,
    top: totals,
    "top --search other": totals,
    "top --search bill": /^billing +0 +0 +0 +2 /m,
    doctor: /billing has 2 dead letters\n.*kqueuey dlq list billing\n/,
    "topic show orders": /DEAD LETTERS\nbilling .* 2\n/,
    "dlq list": /^billing +2 /m,
    "dlq list billing": /^2 dead letters of billing$/m,
    "message peek billing --state dead": /^2 dead letters of billing.* dead /s,
    [`message explain billing ${id}`]: /^dead-lettered after 1 attempt; last error: declined$/m,
    [`message explain billing.dead ${id}`]: /^dead-lettered after 1 attempt/,
    "complete fish -- queue show b": /^billing/,
  })) {
    const { out } = await t.run(...line.split(" "));
    expect(out, line).toMatch(expected);
    expect(out, line).not.toContain(".dead");
  }
  expect(JSON.parse((await t.run("queue", "list", "--json")).out)).toMatchObject([
    { name: "billing", deadLetters: 2 },
    { name: "billing.dead", available: 2, deadLettersOf: "billing" },
  ]);
  expect(JSON.parse((await t.run("top", "--json")).out)).toMatchObject({
    queueCount: 2,
    total: { available: 2 },
  });
});

test("find and dlq list decode bodies, and say what they could not read", async () => {
  const t = setUp();
  await t.run("queue", "create", "q", "--attempts", "1");
  await fail(
    t,
    "q",
    btoa('{"city":"Z\\u00fcrich"}'),
    btoa("\u0080\u0004\u0095\u0001"),
    "x".repeat(20_000),
    "Bern",
  );
  expect((await t.run("dlq", "list", "q", "--search", "Zürich")).out).toMatch(
    /^showing 1 of 4 .*\n2 dead letters could be searched only in part/,
  );
  expect((await t.run("find", "Zürich")).out).toMatch(
    /^1 match .*long messages.*in q .* could not be decoded/ms,
  );
});

test.each([
  [["--history", "1h"], [], "lease expired"],
  [[], ["--error", "declined"], "lease expired; earlier error: declined"],
  [[], [], "lease expired, or released without a reason"],
])(
  "dlq list names an expired lease in a queue with %j after a release with %j",
  async (settings, release, reason) => {
    const t = setUp();
    await t.run("queue", "create", "q", "--attempts", "2", ...settings);
    await t.run("send", "q", "a");
    const { receiptHandle } = JSON.parse((await t.run("receive", "q", "--json")).out);
    await t.run("release", "q", receiptHandle, ...release);
    await t.run("receive", "q");
    await (await t.cluster()).advance("1m");
    const { out } = await t.run("dlq", "list", "q", "--search", "lease expired", "--json");
    expect(JSON.parse(out).reasons).toEqual([{ reason, count: 1 }]);
  },
);

test("dlq redrive without ids asks an interactive user with the count", async () => {
  const ask = vi.fn(async (_question: string) => "n");
  const t = setUp({ isTyped: () => true, ask });
  await t.run("queue", "create", "q", "--attempts", "1");
  await fail(t, "q", "a", "b");
  expect((await t.run("dlq", "redrive", "q")).code).toBe(130);
  expect(ask).toHaveBeenCalledWith(expect.stringContaining("redrive 2 dead letters of queue q"));
  expect(t.spy.methods).not.toContain("startMoveTask");
});

test.each([
  ["dlq", "show"],
  ["dlq", "delete"],
  ["dlq", "redrive"],
  ["message", "explain"],
  ["message", "cancel"],
  ["message", "result"],
  ["message", "reschedule", "--delay", "0"],
])("%s %s accepts a short id and prints the whole id", async (...command) => {
  const t = setUp();
  await t.run("queue", "create", "q", "--attempts", "1");
  const [, id = ""] = await fail(t, "q", "a", "b");
  expect((await t.run(...command, "q", id.slice(0, 8).toUpperCase(), "--json")).out).toContain(id);
});

test("dlq delete changes nothing if a short id is unknown, ambiguous or cannot be checked", async () => {
  const t = setUp();
  await t.run("queue", "create", "q", "--attempts", "1");
  const [first = "", second = ""] = await fail(t, "q", "a", "b");
  const remove = async (id: string) => (await t.run("dlq", "delete", "q", first, id)).err;
  expect(await remove("00000000")).toContain("no id starts with 00000000");

  const page = await (await t.client()).peekMessages("q", { state: "dead" });
  const twins = page.messages.map((each) => ({
    ...each,
    id: `${each.id.slice(0, 24)}000000000000`,
  }));
  t.spy.stubs.peekMessages = async (_, options) =>
    options?.after === 0 ? { ...page, nextAfter: 2 } : { ...page, messages: twins };
  expect(await remove(second.slice(0, 8))).toContain(`is ambiguous, because it matches ${second}`);

  t.spy.stubs.peekMessages = async () => ({ ...page, nextAfter: 2 });
  expect(await remove(second.slice(0, 8))).toContain("too many messages");
  delete t.spy.stubs.peekMessages;
  expect(await bodiesOf(t, "q.dead")).toEqual(["a", "b"]);
});

test("dlq list adds up the partly searched messages of all its pages", async () => {
  const t = setUp();
  const failed = (await t.client("q")).queue("q.dead");
  await failed.sendBatch(Array.from({ length: 20 }, () => "x".repeat(20_000)));
  await failed.sendBatch(Array.from({ length: 1_000 }, () => "gASVAQ=="));
  const { out } = await t.run("dlq", "list", "q", "--search", "needle", "--json");
  expect(JSON.parse(out)).toMatchObject({ messages: [], partlySearched: 1_020 });
});

test("no dlq command takes the live jobs of a dead-letter queue for dead letters", async () => {
  const t = setUp();
  const client = await createOrders(t);
  const failed = client.queue("failed");
  const { messageId: live } = await failed.send("live");
  const [running] = await failed.receive();
  await running?.release({ error: "the subscribed queue orders was full", delayMs: 600_000 });
  const { messageId: waiting } = await failed.send("waiting");
  const [dead = ""] = await fail(t, "orders", "a");
  for (const queue of ["failed", "orders"]) {
    const listed = JSON.parse((await t.run("dlq", "list", queue, "--json")).out);
    expect(listed).toMatchObject({ total: 1, messages: [{ messageId: dead }] });
    for (const id of [live, waiting]) {
      expect((await t.run("dlq", "show", queue, id)).err).toContain("is not a dead letter");
      for (const verb of ["delete", "redrive"])
        expect((await t.run("dlq", verb, queue, id)).code).toBe(5);
    }
  }
  expect((await t.run("dlq", "list", "failed")).out).toContain(
    "failed also holds 2 messages besides",
  );
  expect((await t.run("dlq", "delete", "failed", dead)).code).toBe(0);
  for (const verb of ["purge", "redrive"])
    for (const queue of ["failed", "orders"]) {
      await t.run("dlq", verb, queue);
      await (await t.cluster()).advance("2s");
    }
  expect(await bodiesOf(t, "failed")).toEqual(["live", "waiting"]);
});

test("dlq list pages through the dead letters behind the live jobs of their queue", async () => {
  const t = setUp();
  await (await createOrders(t))
    .queue("failed")
    .sendBatch(Array.from({ length: 250 }, () => "live"));
  await fail(t, "orders", "a", "b", "c");
  const { out } = await t.run("dlq", "list", "failed", "--limit", "2");
  expect(out).toMatch(/^showing 2 of 3 dead letters in failed\n.* a\n.* b\n/s);
  const after = /--after (\d+)/.exec(out)?.[1] ?? "";
  expect((await t.run("dlq", "list", "failed", "--after", after)).out).toMatch(
    /^showing 1 of 3 .* c\n$/s,
  );
});

test.each([false, true])(
  "dlq lists and deletes the undeliverable copy of a subscription with envelope: %s",
  async (envelope) => {
    const t = setUp();
    const client = await t.client("billing", "failed");
    await client.topic("orders").subscribe("billing", { deadLetterQueue: "failed", envelope });
    await client.deleteQueue("billing");
    await client.topic("orders").publish("copy");
    await (await t.cluster()).advance("5s");
    const { messages } = JSON.parse((await t.run("dlq", "list", "failed", "--json")).out);
    expect(messages).toHaveLength(1);
    expect((await t.run("dlq", "delete", "failed", messages[0].messageId)).code).toBe(0);
  },
);
