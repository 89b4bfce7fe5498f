/** Tests costs and rates in costs on the command line and in declared files, against the real engine. */
import { expect, test } from "vitest";
import { parseMessageLine } from "../../args/input/message-line.ts";
import { formatLine, movedMessageOf } from "../../move/file-format.ts";
import { setUp } from "../../testing/command-line.ts";
import { parseResultFile } from "../../work/job-output.ts";

test("send and publish store a cost, which a peek shows", async () => {
  const { run, client } = setUp();
  const own = await client("q");
  await own.createTopic("t");
  await own.topic("t").subscribe("q");
  await run("send", "q", "a", "--cost", "12000");
  await run("publish", "t", "b", "--cost", "500");
  expect((await run("send", "q", "c", "--cost", "0")).code).toBe(2);
  expect((await run("message", "peek", "q")).out).toMatch(/cost 12,000.*cost 500/s);
});

test("a follow-up message of kqueuey work and a line of a moved file keep their costs", () => {
  const output = parseResultFile(Buffer.from('{"send":[{"queue":"q","body":"a","cost":7}]}'));
  expect(output).toMatchObject({ followUps: [{ message: { cost: 7 } }] });
  const place = { label: "line 1", key: "k", order: undefined };
  const moved = movedMessageOf(parseMessageLine('{"body":"a","cost":7}'), place);
  expect(JSON.parse(formatLine(moved))).toMatchObject({ cost: 7 });
});

test("queue set keeps the unit of a rate, and changes it only if it is stated", async () => {
  const { run, client } = setUp();
  const own = await client("q");
  const set = async (...flags: string[]): Promise<unknown> => {
    const { code, err } = await run("queue", "set", "q", ...flags);
    return code === 0 ? (await own.describeQueue("q")).attributes.limit?.rate : err;
  };
  const rate = { count: 150_000_000, perMs: 60_000, burst: 2_000_000, unit: "cost" };
  expect(await set("--rate", "150000000cost/m", "--burst", "2000000")).toEqual(rate);
  expect(await set("--in-flight", "5")).toEqual(rate);
  expect(await set("--rate", "900000/m", "--burst", "9")).toContain("10deliveries/s");
  expect(await set("--rate", "10deliveries/s")).toEqual({ count: 10, perMs: 1_000, burst: 1 });
});

test("a declared file states costs, survives an export, and can return to a rate of deliveries", async () => {
  let content = `queues:
  llm:
    limit: { rate: 150000000 cost/m, burst: 2000000 }
    groupLimit: { rate: 90000cost/m }
    groupOverrides: { acme: { inFlight: 2 } }
    schedules:
      digest: { every: 1h, cost: 12000 }
`;
  const { run } = setUp({ readFile: () => Buffer.from(content) });
  expect((await run("apply", "q.yaml")).out).toMatch(/150000000cost\/m.*cost: 12000/s);
  content = (await run("export")).out;
  expect(content.match(/cost/g)).toHaveLength(4);
  expect((await run("apply", "q.yaml")).out).toContain("0 created, 0 updated");
  content = content.replaceAll("90000cost/m", "10/s").replace("12000", "500");
  expect((await run("apply", "q.yaml")).out).toContain("2 updated");
  expect((await run("export")).out).toBe(content);
});
