/** Tests the topic commands against the real engine, and what the other commands say about topics. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import type { CliContext } from "../../environment.ts";
import { setUp } from "../../testing/command-line.ts";

/** Creates the topic `orders`, which has two copies waiting for the full queue `slow`. */
async function setUpBacklog(changes: Partial<CliContext> = {}) {
  const cli = setUp(changes);
  const client = await cli.client();
  await client.createQueue("slow", { attributes: { maxMessages: 1 } });
  await client.topic("orders").subscribe("slow");
  await client.topic("orders").publishBatch(["a", "b", "c"]);
  return { cli, client };
}

test("a topic is created, changed, listed, completed and deleted", async () => {
  const { run } = setUp();
  expect((await run("topic", "list")).out).toBe("no topics\n");
  const create = [
    "topic",
    "create",
    "orders.fifo",
    "--content-based-deduplication",
    "--tag",
    "a=1",
  ];
  expect((await run(...create)).out).toBe("created topic orders.fifo\n");
  expect(JSON.parse((await run(...create, "--json")).out)).toEqual({
    topic: "orders.fifo",
    created: false,
  });
  expect(await run(...create, "--tag", "a=2")).toMatchObject({
    code: 5,
    err: expect.stringContaining("topic set"),
  });
  const changes =
    "--partitions 2 --deduplication-scope messageGroup --remove-tag a --tag b=2".split(" ");
  expect(await run("topic", "set", "orders.fifo", ...changes)).toMatchObject({ code: 0, err: "" });
  const { attributes, tags } = JSON.parse(
    (await run("topic", "show", "orders.fifo", "--json")).out,
  );
  expect(attributes).toEqual({
    partitions: 2,
    deduplicationScope: "messageGroup",
    contentBasedDeduplication: true,
  });
  expect(tags).toEqual({ b: "2" });
  expect((await run("topic", "list")).out).toMatch(/^orders\.fifo +0 +0 +0 +0$/m);
  expect((await run("complete", "bash", "--", "kqueuey publish or")).out).toBe("orders.fifo\n");
  expect((await run("complete", "bash", "--", "kqueuey send or")).out).toBe("");
  expect(await run("topic", "show", "order.fifo")).toMatchObject({
    code: 3,
    err: expect.stringContaining("did you mean orders.fifo?"),
  });
  expect((await run("topic", "delete", "orders.fifo")).out).toBe("deleted topic orders.fifo\n");
  expect((await run("topic", "list", "--names")).out).toBe("");
});

test("invalid options exit with 2 before any call", async () => {
  const { run, spy } = setUp();
  for (const [line, text] of [
    ["create t --fifo", "ends with .fifo"],
    ["set t", "nothing to change"],
    ["subscribe t q --filter=", "invalid filter"],
    ['subscribe t q --filter {"a":1}', '"a" must be an object or an array'],
    ["subscribe t q --filter {} --filter-file f", "not both"],
    ["subscribe t q --filter-file f", "cannot be read"],
  ] as const) {
    expect(await run("topic", ...line.split(" "))).toMatchObject({
      code: 2,
      err: expect.stringContaining(text),
    });
  }
  expect(spy.calls).toEqual([]);
});

test("subscribe says when a repeated subscription still drops copies", async () => {
  const cli = setUp();
  const client = await cli.client("q");
  await client.topic("t").subscribe("q");
  const description = await client.describeTopic("t");
  const subscriptions = description.subscriptions.map((each) => ({ ...each, keepsCopies: false }));
  cli.spy.stubs.describeTopic = async () => ({ ...description, subscriptions });
  expect((await cli.run("topic", "subscribe", "t", "q")).out).toMatch(
    /^queue q is already subscribed to topic t\n {2}it still drops the copies /,
  );
});

test("subscribe says when it creates the topic or replaces settings, and escapes the filter", async () => {
  const cli = setUp({
    readFile: () => Buffer.from('\uFEFF{\r\n "a": ["\u009b2J"]\r\n}\r\n', "utf16le"),
  });
  await cli.client("q");
  const subscribe = async (...flags: string[]) =>
    (await cli.run("topic", "subscribe", "t", "q", ...flags)).out;
  expect((await cli.run("topic", "subscribe", "t", "nowhere")).code).toBe(3);
  expect(await subscribe("--envelope")).toBe("created topic t\nsubscribed queue q to topic t\n");
  expect(await subscribe("--envelope")).toBe("queue q is already subscribed to topic t\n");
  const filter = 'filter on the body: {"a":["\\u009b2J"]}';
  expect(await subscribe("--filter-file", "f")).toContain(
    `  before: envelope: SNS\n  now:    ${filter}\n`,
  );
  expect((await cli.run("topic", "show", "t")).out).toContain(`q      ${filter}\n`);
  expect((await cli.run("queue", "show", "q")).out).toContain(`t      ${filter}\n`);
  expect((await cli.run("topic", "unsubscribe", "t", "q")).out).toBe(
    "unsubscribed queue q from topic t\n",
  );
  expect(await cli.run("topic", "unsubscribe", "t", "q")).toMatchObject({
    code: 0,
    out: "queue q is not subscribed to topic t\n",
  });
});

test("subscribe does not need the right to read the subscriptions", async () => {
  const cli = setUp();
  await cli.client("q");
  cli.spy.stubs.listSubscriptions = () =>
    Promise.reject(new KQueueyError("ACCESS_DENIED", "denied"));
  expect((await cli.run("topic", "subscribe", "t", "q")).out).toBe(
    "subscribed queue q to topic t\n",
  );
});

test("a backlog shows in the topic and in its queue, and is discarded only after confirmation", async () => {
  const prompts: string[] = [];
  const ask = async (prompt: string): Promise<string> => {
    prompts.push(prompt);
    return "n";
  };
  const { cli } = await setUpBacklog({ isTyped: () => true, ask });
  const kept = "Deletes 1 subscription. 2 waiting copies will still be delivered.";
  for (const [line, effects] of [
    ["discard orders slow", "Deletes 2 waiting copies."],
    ["unsubscribe orders slow", kept],
    ["delete orders", kept],
  ] as const) {
    expect(await cli.run("topic", ...line.split(" "), "-e", "h:1")).toMatchObject({
      code: 130,
      err: `${effects}\nnothing was changed\n`,
    });
  }
  expect(prompts).toEqual([
    "discard the backlog of topic orders for queue slow on h:1? [y/N] ",
    "unsubscribe queue slow from topic orders on h:1? [y/N] ",
    "delete topic orders on h:1? [y/N] ",
  ]);
  expect((await cli.run("topic", "show", "orders")).out).toMatch(
    /^slow +full +1 +0 +0 +0 +2 +\ds +0$/m,
  );
  expect((await cli.run("queue", "show", "slow")).out).toMatch(
    /^waiting in topics +2, the oldest/m,
  );
  expect((await cli.run("topic", "discard", "orders", "slow", "--yes")).out).toBe(
    "discarded 2 copies\n",
  );
  expect((await cli.run("topic", "discard", "orders", "other", "--yes")).code).toBe(3);
});

test("doctor warns of an old backlog, a missing queue and drops, also after the subscription has ended", async () => {
  const { cli, client } = await setUpBacklog();
  const cluster = await cli.cluster();
  cli.spy.stubStatus([{}]);
  expect((await cli.run("doctor")).code).toBe(0);
  await cluster.advance("61s");
  const delayed = await cli.run("doctor");
  expect(delayed.code).toBe(5);
  expect(delayed.out).toMatch(
    /^WARN +topics +topic orders has 2 copies waiting for queue slow.*\n.*topic discard orders slow$/m,
  );
  await client.deleteQueue("slow");
  expect((await cli.run("doctor")).out).toMatch(
    /queue slow does not exist, so its copies .* wait .*2 copies waiting.*2 problems found/s,
  );
  await client.topic("orders").unsubscribe("slow");
  await cluster.until(
    async () => (await client.describeTopic("orders")).subscriptions.length === 0,
    "1m",
  );
  expect((await cli.run("doctor")).out).toContain(
    "topic orders has dropped 2 copies, most recently",
  );
});

test("other commands do not mention topics if there are none, or if the nodes do not know them", async () => {
  const cli = setUp();
  await cli.client("q");
  cli.spy.stubStatus([{}]);
  for (const line of ["doctor", "queue show q", "queue show q --json"]) {
    expect((await cli.run(...line.split(" "))).out).not.toMatch(/topic|subscription/i);
  }
  expect(cli.spy.methods).not.toContain("listSubscriptions");
  cli.spy.stubs.listTopics = () => Promise.reject(new KQueueyError("ACCESS_DENIED", "no right"));
  expect(await cli.run("doctor")).toMatchObject({
    code: 0,
    out: expect.not.stringContaining("topic"),
  });
});
