/** Tests the commands that turn on and read the history of finished messages. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test("history and explain show an acknowledged message until the history is turned off", async () => {
  const { run, client } = setUp();
  const own = await client("q");
  await run("queue", "set", "q", "--history", "24h");
  const { messageId } = await own.queue("q").send("hello");
  await run("receive", "q", "--ack");
  const peek = () => run("history", "q");
  expect((await peek()).out).toMatch(
    new RegExp(`^the history of q reaches back to .*${messageId} +done .* hello`, "s"),
  );
  expect((await run("message", "explain", "q", messageId)).out).toMatch(
    /^finished: it was acknowledged.*worker.*hello/s,
  );
  const { record } = JSON.parse((await run("message", "explain", "q", messageId, "--json")).out);
  expect(record).toMatchObject({ body: "hello", finished: { outcome: "done" } });
  await run("queue", "set", "q", "--history", "off");
  expect((await peek()).err).toContain("keeps no history");
});

test("--follow prints each job once as JSON Lines, reports a gap, and ends with Ctrl-C", async () => {
  const steps: (() => Promise<unknown>)[] = [];
  const outTaken = async (): Promise<boolean> => {
    await steps.shift()?.();
    return true;
  };
  const { run, client, stop } = setUp({ outTaken });
  const own = await client();
  await own.createQueue("q", { attributes: { historyMs: 3_600_000 } });
  const finish = async (key: string): Promise<void> => {
    const { messageId } = await own
      .queue("q")
      .send({ body: key, key, attributes: { shop: "north" } });
    await own.queue("q").cancel(messageId);
  };
  await finish("earlier");
  steps.push(
    () => finish("first"),
    async () => {
      await finish("missed");
      await own.purgeQueue("q");
      await finish("second");
    },
    async () => stop.abort(),
  );
  const { code, out, err } = await run("history", "q", "--follow", "--json");
  expect([code, err]).toEqual([0, ""]);
  expect(
    out
      .trimEnd()
      .split("\n")
      .map((line): unknown => JSON.parse(line)),
  ).toMatchObject([
    { queue: "q", body: "first", deduplicationId: "first", attributes: { shop: "north" } },
    { gap: { untilMs: expect.any(Number) } },
    { body: "second", finished: { outcome: "cancelled" } },
  ]);
});

test("--follow --since starts with earlier jobs, and ends when the output is closed", async () => {
  const { run, client } = setUp({ outTaken: async () => false });
  const own = await client("q");
  expect((await run("history", "q", "--follow")).err).toContain("keeps no history");
  await run("queue", "set", "q", "--history", "24h");
  const { messageId } = await own.queue("q").send("hello");
  await own.queue("q").cancel(messageId);
  const { out } = await run("history", "q", "--follow", "--since", "1h");
  expect(out).toMatch(new RegExp(`^\\S+Z  ${messageId}  cancelled  hello\\n$`));
});

test("queue show has the reach of the history and the workers", async () => {
  const { run, client } = setUp();
  const own = await client("q");
  await run("queue", "set", "q", "--history", "2h");
  expect((await run("queue", "show", "q")).out).toMatch(
    /^workers +0$.*^history +2h, reaches back/ms,
  );
  await own.queue("q").send("hello");
  await own.queue("q").receive();
  expect((await run("queue", "show", "q")).out).toMatch(/^workers +1$.* busy +\S+ ago /ms);
});

test("history and peek show that a job was cancelled while it ran", async () => {
  const { run, client } = setUp();
  const queue = (await client("q")).queue("q");
  await run("queue", "set", "q", "--history", "24h");
  const { messageId } = await queue.send("hello");
  const messages = await queue.receive();
  await queue.cancel(messageId, { running: true });
  expect((await run("message", "peek", "q", "--state", "in-flight")).out).toContain(
    "cancelled, but still running",
  );
  await queue.tombstone(messages);
  expect((await run("history", "q")).out).toContain("1, cancelled while running");
});
