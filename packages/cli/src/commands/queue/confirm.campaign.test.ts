/** Tests the confirmation prompt of `queue delete` and `queue purge`. */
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
    err: "nothing was changed\n",
  });
  const deadLetters = verb === "delete" ? " and its dead letters" : "";
  expect(prompts).toEqual([`${verb} queue q (1,235 messages${deadLetters}) on h:1? [y/N] `]);
  expect(no.spy.calls).toEqual([["describeQueue", "q"]]);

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
