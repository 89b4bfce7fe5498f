/** Tests `kqueuey publish` and its dry run against the real engine. */
import { expect, test } from "vitest";
import { linesOf, setUp } from "../../testing/command-line.ts";

async function setUpTopic(...lines: string[]) {
  const cli = setUp({ lines: () => linesOf(...lines) });
  const client = await cli.client("all", "german", "large");
  const topic = client.topic("orders");
  await topic.subscribe("all");
  await topic.subscribe("german", { filter: { country: ["DE"], paid: [true] } });
  await topic.subscribe("large", {
    filter: { total: [{ numeric: [">", 100] }] },
    filterScope: "attributes",
  });
  const depths = () =>
    Promise.all(
      ["all", "german", "large"].map(
        async (queue) => (await client.describeQueue(queue)).available,
      ),
    );
  return { run: cli.run, client, depths };
}

test("publish stores a file or an argument in each matching queue", async () => {
  const { run, client, depths } = await setUpTopic();
  expect(
    (await run("publish", "orders", "--file", "body.bin", "--attribute", "a=1", "--group", "g"))
      .out,
  ).toMatch(/^published \S+ to 1 subscription\n$/);
  const { out } = await run("publish", "orders", '{"country":"DE","paid":true}', "--json");
  expect(JSON.parse(out)).toMatchObject({ messageId: expect.any(String) });
  expect(await depths()).toEqual([2, 1, 0]);
  const received = await client.queue("all").receive({ maxMessages: 2 });
  const file = received.find(({ groupId }) => groupId === "g");
  expect([[...(file?.body ?? [])], file?.attributes]).toEqual([[0xff, 0], { a: "1" }]);
  expect((await run("publish", "all", "hello")).code).toBe(3);
  expect((await run("publish", "all", "hello", "--dry-run")).code).toBe(3);
});

test("publish reports a duplicate in a FIFO topic", async () => {
  const { run } = setUp();
  await run("topic", "create", "t.fifo");
  const line = "publish t.fifo hello --group g --key k".split(" ");
  const { out } = await run(...line);
  expect((await run(...line)).out).toBe(`dropped as a duplicate of ${out.split(" ")[1]}\n`);
  for (const verb of ["publish", "send"]) {
    expect(await run(verb, "t.fifo", "hello")).toMatchObject({
      code: 2,
      err: expect.stringContaining("needs a --group: "),
    });
  }
});

test("a dry run gives every reason for a mismatch, escapes it, and publishes nothing", async () => {
  const { run, depths } = await setUpTopic();
  expect(
    await run(
      "publish",
      "orders",
      '{"country":"\u009b2J"}',
      "--attribute",
      "total=200",
      "--dry-run",
    ),
  ).toEqual({
    code: 0,
    err: "",
    out: `QUEUE   MATCHES  REASON
all     yes
german  no       the property "country" is "\\u009b2J", but must match ["DE"]
                 the property "paid" is missing, but must match [true]
large   no       the attribute "total" is "200", but must match [{"numeric":[">",100]}]
dry run: the message matches 1 of 3 subscriptions
`,
  });
  expect(await depths()).toEqual([0, 0, 0]);
});

test("a dry run of JSON lines predicts their copies, and an invalid line stops neither command", async () => {
  const typed = { body: "a", attributes: { total: "200" }, attributeTypes: { total: "Number" } };
  const { run, depths } = await setUpTopic(JSON.stringify(typed), "", "\u001b[2J", '{"body":"b"}');
  const tried = await run("publish", "orders", "--jsonl", "--dry-run", "--json");
  expect(tried.code).toBe(5);
  expect(
    tried.out
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
  ).toMatchObject([
    { line: 1, matched: 2 },
    { line: 3, error: { code: "INVALID_MESSAGE" } },
    { line: 4, matched: 1 },
  ]);
  const { code, out, err } = await run("publish", "orders", "--jsonl");
  expect([code, out]).toEqual([5, "published 2 messages\n"]);
  expect(err).toMatch(/line 3: INVALID_MESSAGE.*1 message was not published/s);
  expect(err).not.toContain("\u001b");
  expect(await depths()).toEqual([2, 0, 1]);
});

test("publish gives a standard topic a key, a delay, a priority and a time to live", async () => {
  const { run, client } = await setUpTopic();
  const line = "publish orders later --key k --delay 1h".split(" ");
  await run(...line);
  expect((await run(...line)).out).toContain("duplicate");
  await run("publish", "orders", "normal");
  await run(..."publish orders urgent --priority high --ttl 1h".split(" "));
  expect(await client.describeQueue("all")).toMatchObject({ available: 2, delayed: 1 });
  expect((await client.queue("all").receive())[0]?.text).toBe("urgent");
});
