/** Tests `kqueuey send` with an argument, a file, plain lines and JSON lines. */
import { KQueueyError, type PeekedMessage } from "@kqueuey/client";
import { expect, test } from "vitest";
import { parseJsonFollowUp } from "../../args/input/json-message.ts";
import type { CliContext } from "../../environment.ts";
import { type CommandLine, linesOf, setUp } from "../../testing/command-line.ts";

/** A line that exceeds the size limit of the queue `q`. */
const TOO_LARGE = "x".repeat(2_000);

/** A command line with the queue `q`, which accepts messages of up to 1 KiB. */
async function withQueue(changes: Partial<CliContext> = {}): Promise<CommandLine> {
  const t = setUp(changes);
  await (await t.client()).createQueue("q", { attributes: { maximumMessageBytes: 1_024 } });
  return t;
}

const withLines = (...lines: string[]) => withQueue({ lines: () => linesOf(...lines) });

async function stored(t: CommandLine, queue = "q"): Promise<readonly PeekedMessage[]> {
  return (await (await t.client()).peekMessages(queue, { state: "all" })).messages;
}

async function storedTexts(t: CommandLine): Promise<readonly (string | undefined)[]> {
  return (await stored(t)).map(({ text }) => text);
}

/** Makes the batch fail at its second message, as it does when the cluster or the caller goes away. */
function failAfterOne(t: CommandLine, code: KQueueyError["code"], message: string): void {
  t.spy.failure = new KQueueyError(code, message, { details: { sent: 1, firstFailed: 1 } });
  t.spy.beforeCall = async (_method, _queue, messages) => {
    if (isAsyncIterable(messages)) for await (const _ of messages);
  };
}

function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === "object" && value !== null && Symbol.asyncIterator in value;
}

test("send stores its argument or a file, and prints the message id", async () => {
  const t = await withQueue();
  const text = await t.run("send", "q", "hello");
  const file = await t.run("send", "q", "-f", "body.bin", "--delay", "5s", "--attribute", "a=b");
  expect(file.code).toBe(0);
  expect(t.spy.calls).toEqual([
    ["send", "q", { body: "hello" }],
    ["send", "q", { body: new Uint8Array([0xff, 0]), delayMs: 5_000, attributes: { a: "b" } }],
  ]);
  const json = await t.run("send", "q", "x", "--json");
  const [first, , third] = await stored(t);
  expect(text.out).toBe(`sent ${first?.id}\n`);
  expect(JSON.parse(json.out)).toEqual({ messageId: third?.id, sequence: third?.sequence });
});

test("send passes the message group and the deduplication id", async () => {
  const t = setUp();
  await (await t.client()).ensureQueue("q.fifo");
  await t.run("send", "q.fifo", "hello", "--group", "g", "--key", "d");
  expect(await stored(t, "q.fifo")).toMatchObject([
    { text: "hello", groupId: "g", deduplicationId: "d" },
  ]);
});

test("send stores each line of standard input in one batch and skips empty lines", async () => {
  const t = await withLines("a", "", "b");
  expect((await t.run("send", "q")).out).toBe("sent 2 messages\n");
  expect(t.spy.methods).toEqual(["sendBatch"]);
  expect(await storedTexts(t)).toEqual(["a", "b"]);
});

test("send reports a rejected line, stores the others and exits with 5", async () => {
  const t = await withLines("a", TOO_LARGE, "c");
  expect(await t.run("send", "q")).toEqual({
    code: 5,
    out: "sent 2 messages\n",
    err: expect.stringMatching(
      /^kqueuey: line 2: MESSAGE_TOO_LARGE: .+\nkqueuey: 1 message was not sent\n$/,
    ),
  });
  expect(await storedTexts(t)).toEqual(["a", "c"]);
});

test("send counts empty input lines in the line number of a failure, but not in its message index", async () => {
  const t = await withLines("", "a", "", TOO_LARGE, "c");
  const { out, err } = await t.run("send", "q", "-", "--json");
  const [, message] = /line 4: MESSAGE_TOO_LARGE: (.+)/.exec(err) ?? [];
  expect(message).toBeDefined();
  expect(JSON.parse(out)).toEqual({
    sent: 2,
    failed: 1,
    failures: [{ line: 4, index: 1, code: "MESSAGE_TOO_LARGE", message }],
  });
});

test("send --from-line skips the earlier lines", async () => {
  const t = await withLines("a", "b", "", "d");
  expect((await t.run("send", "q", "--from-line", "2")).out).toBe("sent 2 messages\n");
  expect(await storedTexts(t)).toEqual(["b", "d"]);
});

test("send prints the line to resume from when the cluster becomes unavailable", async () => {
  const t = await withLines("a", "b", "c");
  failAfterOne(t, "UNAVAILABLE", "no leader");
  const { code, out, err } = await t.run("send", "q");
  expect({ code, out }).toEqual({ code: 4, out: "sent 1 message\n" });
  expect(err).toContain("stopped at line 2: UNAVAILABLE: no leader");
  expect(err).toContain("Resume with --from-line 2.");
});

test("send prints the line to resume from after Ctrl-C", async () => {
  const t = await withLines("a", "b");
  failAfterOne(t, "CANCELLED", "the call was cancelled");
  expect(await t.run("send", "q")).toEqual({
    code: 130,
    out: "sent 1 message\n",
    err: "kqueuey: interrupted\n  Resume with --from-line 2. Some later lines may already be stored.\n",
  });
});

test("send warns if standard input is empty or has only empty lines", async () => {
  expect(await (await withLines()).run("send", "q")).toEqual({
    code: 0,
    out: "sent 0 messages\n",
    err: "kqueuey: standard input was empty\n",
  });
  const blank = await withLines("", "");
  expect((await blank.run("send", "q")).err).toContain("had no lines to send");
});

test("send --jsonl parses JSON lines, applies options as defaults and reports invalid lines", async () => {
  const t = await withLines(
    '{"messageId":"1","body":"a","attributes":{"k":"v","b":{"base64":"AP8="}},"groupId":"g"}',
    '{"bodyBase64":"AP8=","delayMs":5}',
    "nonsense",
    '{"body":"c","dealyMs":5}',
  );
  const { code, err } = await t.run("send", "q", "--jsonl", "--delay", "1s");
  expect(code).toBe(5);
  expect(err).toContain("line 3: INVALID_MESSAGE: invalid JSON");
  expect(err).toContain("line 4: INVALID_MESSAGE: unknown field dealyMs; the fields are body,");
  const bytes = new Uint8Array([0, 255]);
  expect(await stored(t)).toMatchObject([
    { text: "a", attributes: { k: "v", b: bytes }, groupId: "g", remainingMs: 1_000 },
    { body: bytes, remainingMs: 5 },
  ]);
});

test("send --jsonl takes null as data, unless the line has another body", async () => {
  const t = await withLines('{"data":null}', '{"data":null,"body":"a"}');
  expect(await t.run("send", "q", "--jsonl")).toMatchObject({ code: 0, err: "" });
  expect(await stored(t)).toMatchObject([{ text: "null" }, { text: "a" }]);
});

test("send --jsonl skips lines that hold only whitespace", async () => {
  const t = await withLines('{"body":"a"}', " \t", "", '{"body":"b"}');
  expect(await t.run("send", "q", "--jsonl")).toMatchObject({ code: 0, err: "" });
  expect(await stored(t)).toMatchObject([{ text: "a" }, { text: "b" }]);
});

test("piping receive --json into send --jsonl preserves attribute types", async () => {
  const attributes = {
    count: { type: "Number", value: "5" },
    kind: "order",
    icon: { type: "Binary.png", value: new Uint8Array([0xff]) },
  };
  const expected = {
    body: "a",
    attributes: { count: "5", kind: "order", icon: { base64: "/w==" } },
    attributeTypes: { count: "Number", icon: "Binary.png" },
  };
  const from = await withQueue();
  await (await from.client()).queue("q").send({ body: "a", attributes });
  const { out } = await from.run("receive", "q", "--json");
  expect(JSON.parse(out)).toMatchObject(expected);

  const to = await withLines(out.trimEnd());
  expect(await to.run("send", "q", "--jsonl")).toMatchObject({ code: 0, err: "" });
  expect(JSON.parse((await to.run("receive", "q", "--json")).out)).toMatchObject(expected);
});

test("a keyed line of receive --json returns to its queue once, unless the line sets that key itself", async () => {
  let line = "";
  const t = await withQueue({ lines: () => linesOf(line) });
  await t.run("send", "q", "job", "--key", "k");
  const received = (await t.run("receive", "q", "--ack", "--json")).out.trimEnd();
  line = JSON.stringify({ ...JSON.parse(received), key: "k" });
  await t.run("send", "q", "--jsonl");
  expect(await storedTexts(t)).toEqual([]);
  line = received;
  await t.run("send", "q", "--jsonl");
  await t.run("send", "q", "--jsonl");
  expect(await storedTexts(t)).toEqual(["job"]);
  const followUp = parseJsonFollowUp(JSON.stringify({ ...JSON.parse(received), queue: "q" }));
  expect(followUp.message.key).toContain(JSON.parse(received).messageId);
});

test.each(["deduplicationId", "key"])(
  "a received line that is split into lines with different values of %s is stored once for each",
  async (field) => {
    let lines: string[] = [];
    const t = await withQueue({ lines: () => linesOf(...lines) });
    await t.run("send", "q", "job", "--key", "k");
    const received = JSON.parse((await t.run("receive", "q", "--ack", "--json")).out);
    lines = ["a", "b", "a"].map((part) =>
      JSON.stringify({ ...received, body: part, [field]: part }),
    );
    await t.run("send", "q", "--jsonl");
    expect(await storedTexts(t)).toEqual(["a", "b"]);
  },
);

test("send --jsonl rejects attributeTypes that match no attribute", async () => {
  const t = await withLines(
    '{"body":"a","attributeTypes":{"n":"Number"}}',
    '{"body":"a","attributeTypes":5}',
  );
  const { err } = await t.run("send", "q", "--jsonl");
  expect(err).toContain("line 1: INVALID_MESSAGE: attributeTypes has n, which is not an attribute");
  expect(err).toContain("line 2: INVALID_MESSAGE: attributeTypes must be an object");
});

test("send --file - stores all of standard input as one message", async () => {
  async function* input(): AsyncGenerator<Uint8Array> {
    yield Buffer.from("a\n");
    yield Buffer.from("b\n");
  }
  const t = await withQueue({ input });
  await t.run("--endpoint", "h:1", "send", "q", "--file", "-");
  expect(await storedTexts(t)).toEqual(["a\nb\n"]);
  expect(t.connected).toEqual([["h:1"]]);
});

test("send requires exactly one readable source of messages", async () => {
  const t = setUp();
  expect(await t.run("send", "q")).toMatchObject({
    code: 2,
    err: "kqueuey: nothing to send: give a message, --file, or lines on standard input\n",
  });
  expect((await t.run("send", "q", "a", "-f", "body.bin")).code).toBe(2);
  expect((await t.run("send", "q", "-f", "none")).err).toContain(
    "--file none cannot be read: ENOENT",
  );
});

test("send reports the messages that were dropped as duplicates", async () => {
  const t = await withLines("a", "b", "c");
  const lines = await t.run("send", "q", "--key", "same");
  expect(lines.out).toBe("sent 1 message, dropped 2 with a duplicate key or slot\n");
  const json = await t.run("send", "q", "--key", "same", "--json");
  expect(JSON.parse(json.out)).toMatchObject({ sent: 3, duplicates: 3 });
  const [first] = await stored(t);
  const single = await t.run("send", "q", "d", "--key", "same");
  expect(single).toMatchObject({ code: 0, out: `dropped as a duplicate of ${first?.id}\n` });
});

test("send --jsonl adds --attribute to the attributes of each line", async () => {
  const t = await withLines('{"body":"a","attributes":{"k":"own"}}');
  await t.run("send", "q", "--jsonl", "--attribute", "k=default", "--attribute", "source=import");
  expect(await stored(t)).toMatchObject([{ attributes: { k: "own", source: "import" } }]);
});

test("send --jsonl skips blank lines, which standard input yields as bytes", async () => {
  const t = setUp({
    async *lines() {
      yield* ["  ", ' {"body":"a"}', "\t", "\u00a0", ""].map((line) => Buffer.from(line));
    },
  });
  await t.client("q");
  expect(await t.run("send", "q", "--jsonl")).toEqual({
    code: 0,
    out: "sent 1 message\n",
    err: "",
  });
});
