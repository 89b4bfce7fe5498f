import { beforeEach, describe, expect, it } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { describedQueue } from "../../testing/fake-client.ts";

describe("before a queue is deleted or purged", () => {
  const asked: string[] = [];
  const answering = (answer: string): Parameters<typeof setUp>[0] => ({
    isTyped: () => true,
    ask: async (question) => {
      asked.push(question);
      return answer;
    },
  });

  beforeEach(() => {
    asked.length = 0;
  });

  it.each([["delete"], ["purge"]])("who typed it is asked: %s", async (verb) => {
    const no = setUp(answering(""));
    no.cluster.queues.set("q", describedQueue("q", { available: 1_234, inFlight: 1 }));
    expect(await no.run("queue", verb, "q", "-e", "h:1")).toEqual({
      code: 130,
      out: "",
      err: "nothing was changed\n",
    });
    expect(asked).toEqual([`${verb} queue q (1,235 messages) on h:1? [y/N] `]);
    expect(no.cluster.calls).toEqual([["describeQueue", "q"]]);

    const yes = setUp(answering("Yes"));
    yes.cluster.queues.set("q", describedQueue("q"));
    expect((await yes.run("queue", verb, "q")).code).toBe(0);
    expect(yes.cluster.calls.at(-1)).toEqual([`${verb}Queue`, "q"]);
  });

  it("nobody is asked with --yes, nor by a script, nor for a queue that isn't there", async () => {
    expect((await setUp(answering("")).run("queue", "purge", "q", "-y")).code).toBe(0);
    const script = setUp({ ...answering(""), isTyped: () => false });
    expect((await script.run("queue", "purge", "q")).code).toBe(0);
    expect((await setUp(answering("")).run("queue", "purge", "none")).code).toBe(3);
    expect(asked).toEqual([]);
  });
});
