/** Tests the job control commands and options for single messages, against the real engine. */
import { describe, expect, test } from "vitest";
import type { CliContext } from "../../environment.ts";
import { type CommandLine, linesOf, setUp } from "../../testing/command-line.ts";

/** Creates the queue `q`, whose messages are dead-lettered to `dead` after two receives. */
async function setUpJobs(changes: Partial<CliContext> = {}): Promise<
  CommandLine & {
    readonly send: (...flags: string[]) => Promise<string>;
    readonly receive: () => Promise<string>;
    readonly bodies: (queue: string) => Promise<readonly unknown[]>;
  }
> {
  const line = setUp(changes);
  const own = await line.client("dead", "next");
  await own.createQueue("q", { attributes: { deadLetter: { queue: "dead", maximumReceives: 2 } } });
  const json = async (...args: string[]): Promise<Record<string, string>> =>
    JSON.parse((await line.run(...args, "--json")).out);
  return {
    ...line,
    send: async (...flags) => (await json("send", "q", ...flags))["messageId"] ?? "",
    receive: async () => (await json("receive", "q"))["receiptHandle"] ?? "",
    bodies: async (queue) => (await own.peekMessages(queue)).messages.map(({ text }) => text),
  };
}

describe("changing one message", () => {
  test("cancel removes a waiting message, and exits with 5 for one that is in flight or gone", async () => {
    const { run, send, receive } = await setUpJobs();
    const [running, waiting] = [await send("a"), await send("b")];
    await receive();
    expect(await run("message", "cancel", "q", waiting)).toEqual({
      code: 0,
      out: `cancelled message ${waiting}\n`,
      err: "",
    });
    for (const [messageId, outcome] of [
      [waiting, "gone"],
      [running, "in_flight"],
    ] as const) {
      const { code, out } = await run("message", "cancel", "q", messageId, "--json");
      expect([code, JSON.parse(out)]).toEqual([5, { queue: "q", messageId, outcome }]);
    }
  });

  test("a send replaces the message of its slot, which reschedule and cancel then find by --slot", async () => {
    const { run, send, bodies } = await setUpJobs();
    for (const body of ["old", "new"]) await send(body, "--slot", "s", "--delay", "1h");
    expect(await bodies("q")).toEqual([]);
    await run("message", "reschedule", "q", "--slot", "s", "--delay", "0");
    expect(await bodies("q")).toEqual(["new"]);
    expect((await run("message", "cancel", "q", "--slot", "s")).code).toBe(0);
    expect(await bodies("q")).toEqual([]);
  });

  test("reschedule --at makes a message available at that time", async () => {
    const { run, send, bodies, cluster } = await setUpJobs();
    const kq = await cluster();
    const at = new Date(kq.now().getTime() + 3_600_000).toISOString();
    await run("message", "reschedule", "q", await send("a"), "--at", at);
    await kq.advance("59m");
    expect(await bodies("q")).toEqual([]);
    await kq.advance("2m");
    expect(await bodies("q")).toEqual(["a"]);
  });

  test("explain lists the failed attempts of a dead letter, which a redrive returns to its queue", async () => {
    const { run, send, receive, bodies } = await setUpJobs();
    const id = await send("a");
    expect((await run("dlq", "redrive", "q", id)).out).toContain("is not a dead letter");
    for (const error of ["first", "second\u001b[2J"]) {
      await run("release", "q", await receive(), "--error", error);
    }
    await run("receive", "q");
    const { out } = await run("message", "explain", "q", id);
    expect(out).toContain(`next: kqueuey dlq redrive q ${id}\n`);
    expect(out).toMatch(/ 1 {2}\S+ {2}\S+:\d+ +first\n +2 {2}\S+ {2}\S+:\d+ +second\\u001b\[2J\n/);
    expect((await run("dlq", "redrive", "q", id)).code).toBe(0);
    expect([await bodies("q"), await bodies("dead")]).toEqual([["a"], []]);
  });
});

describe("results", () => {
  test("message result reports the status and progress, and then prints only the result", async () => {
    const { run, send, receive } = await setUpJobs();
    const id = await send("a", "--keep-result", "1h");
    expect(await run("message", "result", "q", id)).toMatchObject({ code: 6, out: "" });
    const receipt = await receive();
    await run("extend", "q", receipt, "--for", "1m", "--progress", "3 of 7");
    expect(await run("message", "result", "q", id)).toEqual({
      code: 6,
      out: "",
      err: `message ${id} is still running\nprogress: 3 of 7\n`,
    });
    await run("ack", "q", receipt, "--result", "two\nlines\u0007");
    expect(await run("message", "result", "q", id)).toEqual({
      code: 0,
      out: "two\nlines\\u0007\n",
      err: "",
    });
  });

  test("a binary result is Base64 in JSON, and a cancelled message exits with 5", async () => {
    const { run, send, receive } = await setUpJobs();
    const [done, cancelled] = [
      await send("a", "--keep-result", "1h"),
      await send("b", "--keep-result", "1h"),
    ];
    await run("ack", "q", await receive(), "--result-file", "body.bin");
    await run("message", "cancel", "q", cancelled);
    expect(JSON.parse((await run("message", "result", "q", done, "--json")).out)).toEqual({
      messageId: done,
      status: "done",
      resultBase64: "/wA=",
    });
    expect(await run("message", "result", "q", cancelled)).toMatchObject({ code: 5, out: "" });
  });

  test("send --wait prints the result that a worker returns", async () => {
    const { run, client } = await setUpJobs();
    (await client()).queue("q").work(({ text }) => ({ echo: text }));
    expect(await run("send", "q", "hi", "--wait", "1m")).toEqual({
      code: 0,
      out: '{"echo":"hi"}\n',
      err: expect.stringMatching(/^sent \S+\n$/),
    });
  });

  test("send --wait exits with 5 if the result could not be stored", async () => {
    const { run, client } = await setUpJobs();
    (await client()).queue("q").work(() => new Set([1]), { onError: () => undefined });
    expect(await run("send", "q", "hi", "--wait", "1m")).toEqual({
      code: 5,
      out: "",
      err: expect.stringContaining("has succeeded, but its result could not be stored"),
    });
  });
});

describe("options of send, ack and release", () => {
  test("job options are defaults for JSON lines, and peek shows them", async () => {
    const lines = (): AsyncIterable<string> =>
      linesOf(
        '{"body":"a"}',
        '{"body":"b","priority":"high","slot":"s"}',
        '{"body":"c","priority":1}',
      );
    const { run } = await setUpJobs({ lines });
    const sent = await run("send", "q", "--jsonl", "--priority", "low", "--ttl", "10m");
    expect([sent.code, sent.err]).toEqual([5, expect.stringContaining("priority must be high")]);
    expect((await run("message", "peek", "q")).out).toMatch(
      /high priority, slot s, expires in .* b\n.*low priority, expires in .* a\n$/,
    );
  });

  test("ack sends follow-up messages once, even if it is repeated", async () => {
    const readFile = (): Uint8Array => Buffer.from('\uFEFF{"queue":"next","body":"c"}\r\n\r\n');
    const { run, send, receive, bodies } = await setUpJobs({ readFile });
    await send("a");
    const ack = ["ack", "q", await receive(), "--send", "next=b=1", "--send-jsonl", "f"];
    expect((await run(...ack)).out).toBe("deleted 1 message and sent 2 messages\n");
    expect((await run(...ack)).code).toBe(5);
    expect([await bodies("q"), await bodies("next")]).toEqual([[], ["b=1", "c"]]);
  });

  test.each([
    [
      ["--delay", "2h"],
      ["b", "c"],
    ],
    [["--retry"], ["b", "c"]],
    [["--hold-group", "2h"], ["c"]],
  ])("release %j holds messages back for two hours", async (flags, expected) => {
    const { run, send, receive, client, cluster } = await setUpJobs();
    await run("queue", "set", "q", "--retry-initial", "2h", "--retry-jitter", "0");
    for (const body of ["a", "b", "c"]) await send(body, "--group", body === "c" ? "h" : "g");
    expect((await run("release", "q", await receive(), ...flags)).code).toBe(0);
    const queue = (await client()).queue("q");
    const receivedAfter = async (time: "119m" | "2m"): Promise<readonly unknown[]> => {
      await (await cluster()).advance(time);
      const messages = await queue.receive({ maxMessages: 10, visibilityTimeoutMs: 600_000 });
      return messages.map(({ text }) => text).sort();
    };
    expect(await receivedAfter("119m")).toEqual(expected);
    expect(await receivedAfter("2m")).toContain("a");
  });

  test.each([
    ["message cancel q", "either a message id or --slot"],
    ["message cancel q id --slot s", "either a message id or --slot"],
    ["message reschedule q --slot s", "--delay or --at"],
    ["message reschedule q --slot s --at 2030-01-31T09:00", "with a UTC offset"],
    ["message reschedule q --slot s --at 2030-02-30T09:00Z", "with a UTC offset"],
    ["send q a --max-delay 1m", "--max-delay requires --slot"],
    ["send q a --keep-result 2d", "it must be from 1ms to 1d"],
    ["send q --wait 1m", "--wait applies to a single message"],
    ["ack q r1 r2 --result x", "give one receipt"],
    ["ack q r1 --send next", "it must be queue=message"],
  ])("`%s` is a usage error", async (words, expected) => {
    const { code, err } = await setUp().run(...words.split(" "));
    expect([code, err]).toEqual([2, expect.stringContaining(expected)]);
  });
});
