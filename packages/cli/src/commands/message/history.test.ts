/** Tests the commands that turn on and read the history of finished messages. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test("peek and explain show an acknowledged message until the history is turned off", async () => {
  const { run, client } = setUp();
  const own = await client("q");
  await run("queue", "set", "q", "--history", "24h");
  const { messageId } = await own.queue("q").send("hello");
  await run("receive", "q", "--ack");
  const peek = () => run("message", "peek", "q", "--state", "finished");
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
