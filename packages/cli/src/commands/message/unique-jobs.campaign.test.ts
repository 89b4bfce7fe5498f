/** Tests the commands that send, declare and look up jobs that are unique until they end. */
import { expect, test } from "vitest";
import { linesOf, setUp } from "../../testing/command-line.ts";
import { parseResultFile } from "../../work/job-output.ts";

const FLAGS = ["--slot", "s", "--no-replace"];
const JOB = { body: "job", slot: "s", replace: false };

test("send --no-replace reports a duplicate, and message result finds the job by its slot", async () => {
  const cli = setUp();
  const queue = (await cli.client("q")).queue("q");
  const result = () => cli.run("message", "result", "q", "--slot", "s");
  expect(await result()).toMatchObject({
    code: 5,
    err: "the slot has no message and no kept result\n",
  });
  await cli.run("send", "q", "first", "--keep-result", "1m", ...FLAGS);
  const [running] = await queue.receive();
  expect((await cli.run("send", "q", "second", ...FLAGS)).out).toBe(
    `dropped as a duplicate of ${running?.id}\n`,
  );
  expect((await result()).err).toBe(`message ${running?.id} is still running\n`);
  await queue.complete(running ?? "", { result: 7 });
  expect(await result()).toMatchObject({ code: 0, out: "7\n" });
});

test("a JSON line overrides --no-replace, and its value must be a boolean", async () => {
  const lines = [false, undefined, true, "false"].map((replace) =>
    JSON.stringify({ ...JOB, replace }),
  );
  const cli = setUp({ lines: () => linesOf(...lines) });
  await cli.client("q");
  const { out } = await cli.run("send", "q", "--jsonl", "--no-replace", "--json");
  const failures = [{ line: 4, message: "replace must be true or false" }];
  expect(JSON.parse(out)).toMatchObject({ sent: 3, duplicates: 1, failures });
});

test("a follow-up message of kqueuey work can be unique", () => {
  const document = Buffer.from(JSON.stringify({ send: [{ queue: "q", ...JOB }] }));
  expect(parseResultFile(document)?.followUps).toMatchObject([{ message: JOB }]);
});

test("a schedule's option is exported, and apply notices each change to it", async () => {
  let file = "";
  const cli = setUp({ readFile: () => Buffer.from(file) });
  const queue = (await cli.client("q")).queue("q");
  const apply = (text: string) => {
    file = text;
    return cli.run("apply", "q.yaml");
  };
  await cli.run("schedule", "put", "q", "job", "--every", "1h", ...FLAGS);
  const exported = (await cli.run("export")).out;
  expect((await apply(exported)).out).toContain("0 updated");
  expect((await apply(exported.replace("replace: false", "replace: true"))).out).toContain(
    "1 updated",
  );
  expect((await apply(exported)).out).toContain("1 updated");
  expect(await queue.getSchedule("job")).toMatchObject({ message: JOB });
  expect((await apply(exported.replace("slot: s", "slot: null"))).err).toContain("requires a slot");
});

test("dlq redrive names a dead letter whose slot is occupied, and continues with the next id", async () => {
  const cli = setUp();
  const client = await cli.client();
  await client.createQueue("q", { attributes: { attempts: 1 } });
  const queue = client.queue("q");
  await queue.sendBatch([JOB, "plain"]);
  const messages = await queue.receive({ maxMessages: 2 });
  await queue.release(messages);
  await queue.send(JOB);
  const { code, out } = await cli.run("dlq", "redrive", "q", ...messages.map(({ id }) => id));
  expect(out).toMatch(/slot is occupied.*\n.*was redriven/);
  expect(code).toBe(5);
});

test.each([
  ["send q job --no-replace", "requires --slot"],
  ["schedule put q job --every 1h --no-replace", "requires --slot"],
  ["send q job --slot s --no-replace --max-delay 1s", "not both"],
  ["message result q", "either a message id or --slot"],
  ["message result q id --slot s", "either a message id or --slot"],
])("%s is a usage error", async (line, text) => {
  expect(await setUp().run(...line.split(" "))).toMatchObject({
    code: 2,
    err: expect.stringContaining(text),
  });
});
