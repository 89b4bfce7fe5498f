import type { NewMessage } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, it } from "vitest";
import { linesOf, setUp } from "../../testing/command-line.ts";
import { deliveredMessage } from "../../testing/fake-client.ts";

describe("send", () => {
  it("sends its argument or a file", async () => {
    const t = setUp();
    expect((await t.run("send", "q", "hello")).out).toBe("sent message-1\n");
    const sent = await t.run("send", "q", "-f", "body.bin", "--delay", "5s", "--attribute", "a=b");
    expect(sent.code).toBe(0);
    expect(t.cluster.calls).toEqual([
      ["send", "q", { body: "hello" }],
      ["send", "q", { body: new Uint8Array([0xff, 0]), delayMs: 5_000, attributes: { a: "b" } }],
    ]);
    expect(JSON.parse((await t.run("send", "q", "x", "--json")).out)).toEqual({
      messageId: "message-1",
      sequence: 1,
    });
  });

  it("sends a group and a deduplication id", async () => {
    const t = setUp();
    await t.run("send", "q.fifo", "hello", "--group", "g", "--dedup-id", "d");
    expect(t.cluster.calls).toEqual([
      ["send", "q.fifo", { body: "hello", groupId: "g", deduplicationId: "d" }],
    ]);
  });

  it("sends lines, passing over empty ones", async () => {
    const t = setUp({ lines: () => linesOf("a", "", "b") });
    expect((await t.run("send", "q")).out).toBe("sent 2 messages\n");
    expect(t.cluster.calls).toEqual([["sendBatch", "q", ["a", "b"]]]);
  });

  it("says which lines were refused, and ends with 5", async () => {
    const t = setUp({ lines: () => linesOf("a", "bad", "c") });
    t.cluster.refusedBodies.add("bad");
    expect(await t.run("send", "q")).toEqual({
      code: 5,
      out: "sent 2 messages\n",
      err: "kqueuey: line 2: INVALID_MESSAGE: not this one\nkqueuey: 1 message was not sent\n",
    });
  });

  it("names the lines of a part, empty ones counted", async () => {
    const t = setUp({ lines: () => linesOf("", "a", "", "bad", "c") });
    t.cluster.refusedBodies.add("bad");
    const { out, err } = await t.run("send", "q", "-", "--json");
    expect(err).toContain("line 4: INVALID_MESSAGE");
    expect(JSON.parse(out)).toEqual({
      sent: 2,
      failed: 1,
      failures: [{ line: 4, index: 1, code: "INVALID_MESSAGE", message: "not this one" }],
    });
  });

  it("goes on from a line", async () => {
    const t = setUp({ lines: () => linesOf("a", "b", "", "d") });
    expect((await t.run("send", "q", "--from-line", "2")).out).toBe("sent 2 messages\n");
    expect(t.cluster.calls).toEqual([["sendBatch", "q", ["b", "d"]]]);
  });

  it("says how far it came when the cluster can't go on", async () => {
    const t = setUp({ lines: () => linesOf("a", "b", "c") });
    const details = { sent: 1, firstFailed: 1 };
    t.cluster.failure = new KQueueyError("UNAVAILABLE", "no leader", { details });
    const { code, out, err } = await t.run("send", "q");
    expect({ code, out }).toEqual({ code: 4, out: "sent 1 message\n" });
    expect(err).toContain("ended at line 2: UNAVAILABLE: no leader");
    expect(err).toContain("Go on with --from-line 2.");
  });

  it("says how to go on after Ctrl-C", async () => {
    const t = setUp({ lines: () => linesOf("a", "b") });
    const details = { sent: 1, firstFailed: 1 };
    t.cluster.failure = new KQueueyError("CANCELLED", "the caller is gone", { details });
    expect(await t.run("send", "q")).toEqual({
      code: 130,
      out: "sent 1 message\n",
      err: "kqueuey: interrupted\n  Go on with --from-line 2. Some lines after it may be stored already.\n",
    });
  });

  it("says that there was nothing", async () => {
    const empty = setUp({ lines: () => linesOf() });
    expect(await empty.run("send", "q")).toEqual({
      code: 0,
      out: "sent 0 messages\n",
      err: "kqueuey: standard input was empty\n",
    });
    const blank = setUp({ lines: () => linesOf("", "") });
    expect((await blank.run("send", "q")).err).toContain("had no line to send");
  });

  it("reads lines of JSON, as poll prints them", async () => {
    const sent: NewMessage[] = [];
    const lines = [
      '{"messageId":"1","body":"a","attributes":{"k":"v","b":{"base64":"AP8="}},"groupId":"g"}',
      '{"bodyBase64":"AP8=","delayMs":5}',
      "nonsense",
      '{"body":"c","dealyMs":5}',
    ];
    const t = setUp({ lines: () => linesOf(...lines) });
    t.cluster.onSend = (message) => sent.push(message);
    const { code, err } = await t.run("send", "q", "--jsonl", "--delay", "1s");
    expect(code).toBe(5);
    expect(err).toContain("line 3: INVALID_MESSAGE: no JSON");
    expect(err).toContain("line 4: INVALID_MESSAGE: there is no field dealyMs, only body,");
    expect(sent).toMatchObject([
      { body: "a", attributes: { k: "v", b: Buffer.from([0, 255]) }, groupId: "g", delayMs: 1_000 },
      { body: Buffer.from([0, 255]), delayMs: 5 },
    ]);
  });

  it("sends what poll printed with the types of its attributes", async () => {
    const attributes = { count: "5", kind: "order", icon: new Uint8Array([0xff]) };
    const types = { count: "Number", kind: "String", icon: "Binary.png" };
    const typedAttributes = Object.entries(types).map(([name, type]) => ({ name, type }));
    const from = setUp();
    from.cluster.deliveries.push([
      Object.assign(deliveredMessage("a", { attributes }), { typedAttributes }),
    ]);
    const { out } = await from.run("poll", "q", "--json");
    expect(JSON.parse(out)).toMatchObject({ attributes: { count: "5", kind: "order" } });
    const sent: NewMessage[] = [];
    const to = setUp({ lines: () => linesOf(out.trimEnd()) });
    to.cluster.onSend = (message) => sent.push(message);
    expect(await to.run("send", "q", "--jsonl")).toMatchObject({ code: 0, err: "" });
    const icon = { type: "Binary.png", value: Buffer.from([0xff]) };
    const count = { type: "Number", value: "5" };
    expect(sent).toMatchObject([{ body: "a", attributes: { count, kind: "order", icon } }]);
  });

  it("refuses a type of no attribute", async () => {
    const lines = [
      '{"body":"a","attributeTypes":{"n":"Number"}}',
      '{"body":"a","attributeTypes":5}',
    ];
    const { err } = await setUp({ lines: () => linesOf(...lines) }).run("send", "q", "--jsonl");
    expect(err).toContain("line 1: INVALID_MESSAGE: attributeTypes has n, which is no attribute");
    expect(err).toContain("line 2: INVALID_MESSAGE: attributeTypes must be an object");
  });

  it("takes standard input whole as a file", async () => {
    async function* input(): AsyncGenerator<Uint8Array> {
      yield Buffer.from("a\n");
      yield Buffer.from("b\n");
    }
    const t = setUp({ input });
    await t.run("--endpoint", "h:1", "send", "q", "--file", "-");
    expect(t.cluster.calls).toEqual([["send", "q", { body: Buffer.from("a\nb\n") }]]);
    expect(t.connected).toEqual([["h:1"]]);
  });

  it("needs something to send, and one thing only", async () => {
    expect(await setUp().run("send", "q")).toMatchObject({
      code: 2,
      err: "kqueuey: nothing to send: give a message, --file, or lines on standard input\n",
    });
    expect((await setUp().run("send", "q", "a", "-f", "body.bin")).code).toBe(2);
    expect((await setUp().run("send", "q", "-f", "none")).err).toContain(
      "--file none can't be read: ENOENT",
    );
  });
});
