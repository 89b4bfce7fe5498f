/** Tests the confirmation prompt of `queue delete`, `queue purge` and `queue set`. */
import { beforeEach, expect, test } from "vitest";
import type { CliContext } from "../../environment.ts";
import { setUp } from "../../testing/command-line.ts";

const prompts: string[] = [];

function answering(answer: string): Partial<CliContext> {
  return {
    isTyped: () => true,
    ask: async (prompt) => {
      prompts.push(prompt);
      return answer;
    },
  };
}

beforeEach(() => {
  prompts.length = 0;
});

test.each(["delete", "purge"])("an interactive queue %s runs only after a yes", async (verb) => {
  const no = setUp(answering(""));
  const queue = (await no.client("q")).queue("q");
  await queue.sendBatch(Array.from({ length: 1_235 }, () => "a"));
  await queue.receive();
  expect(await no.run("queue", verb, "q", "-e", "h:1")).toEqual({
    code: 130,
    out: "",
    err: "Deletes 1,235 messages (including 1 in flight).\nnothing was changed\n",
  });
  expect(prompts).toEqual([`${verb} queue q on h:1? [y/N] `]);
  expect(await (await no.client()).describeQueue("q")).toMatchObject({ available: 1_234 });

  const yes = setUp(answering("Yes"));
  await yes.client("q");
  expect((await yes.run("queue", verb, "q")).code).toBe(0);
  expect(yes.spy.calls.at(-1)).toEqual([`${verb}Queue`, "q"]);
});

test("there is no prompt with --yes, in a script, or for a missing queue", async () => {
  const user = setUp(answering(""));
  const script = setUp({ ...answering(""), isTyped: () => false });
  for (const t of [user, script]) await t.client("q");
  expect((await user.run("queue", "purge", "q", "-y")).code).toBe(0);
  expect((await script.run("queue", "purge", "q")).code).toBe(0);
  expect((await user.run("queue", "purge", "none")).code).toBe(3);
  expect(prompts).toEqual([]);
});

test("queue set asks only if a shorter retention deletes messages, and counts them", async () => {
  const t = setUp(answering(""));
  const client = await t.client("q");
  await client.queue("q").sendBatch(["a", "b"]);
  await (await t.cluster()).advance("7m");
  expect((await t.run("queue", "set", "q", "--retention", "4d")).code).toBe(0);
  expect(await t.run("queue", "set", "q", "--retention", "4m")).toMatchObject({
    code: 130,
    err: "A retention of 4m deletes up to 2 messages at once, out of 2 in q.\nnothing was changed\n",
  });
  expect((await client.describeQueue("q")).attributes.retentionMs).toBe(4 * 86_400_000);
  expect((await t.run("queue", "set", "q", "--retention", "4m", "--yes")).code).toBe(0);
  expect(prompts).toHaveLength(1);
});

test("queue set asks before it turns off a history that has records, and counts them", async () => {
  const t = setUp(answering(""));
  const client = await t.client("q");
  expect((await t.run("queue", "set", "q", "--history", "1h")).code).toBe(0);
  await client.queue("q").send("a");
  await client.queue("q").tombstone(await client.queue("q").receive());
  expect(await t.run("queue", "set", "q", "--history", "off")).toMatchObject({
    code: 130,
    err: "Turning off the history of q deletes 1 record at once.\nnothing was changed\n",
  });
  expect((await client.peekMessages("q", { state: "finished" })).messages).toHaveLength(1);
  expect((await t.run("queue", "set", "q", "--history", "off", "--yes")).code).toBe(0);
  expect(prompts).toHaveLength(1);
});
