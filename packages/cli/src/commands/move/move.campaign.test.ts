/** Tests `kqueuey move` between queues and files. test/system/move has the tests with SQS and with real crashes. */
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ClusterClient, KQueueyError } from "@kqueuey/client";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const HOUR_MS = 3_600_000;
const PATIENT = { timeout: 20_000 };

function newFile(): string {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-move-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, "messages.jsonl");
}

async function textsIn(client: ClusterClient, queue: string): Promise<unknown[]> {
  const { messages } = await client.peekMessages(queue, { state: "all", limit: 100 });
  return messages.map(({ text }) => text);
}

function inGroups(...bodies: string[]) {
  return bodies.map((body) => ({ body, groupId: body.slice(0, 1) }));
}

describe("moving from a queue", () => {
  test.each(["a queue", "a file"])(
    "messages of a limited queue keep everything through %s",
    async (kind) => {
      const cli = setUp();
      const client = await cli.client("between");
      const between = kind === "a file" ? newFile() : "between";
      await client.createQueue("old", {
        attributes: { limit: { rate: { count: 1, perMs: 60_000 } } },
      });
      await client.createQueue("new", { attributes: { delayMs: 60_000 } });
      const attributes = {
        size: { type: "Number.int", value: "3" },
        raw: { type: "Binary", value: Uint8Array.of(255) },
      };
      const options = {
        attributes,
        traceHeader: "t",
        groupId: "Acme Inc",
        priority: "high",
        slot: "s",
        keepResultMs: 5_000,
      } as const;
      const later = { body: "later", delayMs: 2_000 * HOUR_MS, ttlMs: 3 * HOUR_MS };
      await client
        .queue("old")
        .sendBatch([{ body: Uint8Array.of(255), ttlMs: 3 * HOUR_MS, ...options }, later]);
      await (await cli.cluster()).advance("1h");

      expect((await cli.run("move", "old", between)).out).toBe(`moved 2 messages to ${between}\n`);
      expect((await cli.run("move", between, "new")).code).toBe(0);

      const moved = (await client.exportMessages("new")).messages.map(({ message }) => message);
      expect(moved[0]).toMatchObject({
        delayMs: 0,
        ...options,
        attributes: { size: attributes.size },
      });
      expect([...(moved[0]?.body ?? []), ...(moved[0]?.attributes["raw"]?.value ?? [])]).toEqual([
        255, 255,
      ]);
      const hours = moved
        .flatMap(({ delayMs, ttlMs = 0 }) => [delayMs, ttlMs])
        .map((ms) => Math.round(ms / HOUR_MS));
      expect(hours).toEqual([0, 2, 1_999, 3]);
      const { available, delayed, pausedAtMs } = await client.describeQueue("old");
      expect([available, delayed, pausedAtMs]).toEqual([0, 0, undefined]);
    },
  );

  test.each(["sendBatch", "removeMessages"])(
    "after a failed %s, each message runs only in the target",
    async (method) => {
      const cli = setUp();
      const client = await cli.client("old", "new");
      await client.queue("old").sendBatch(["a", "b"]);
      cli.spy.beforeCall = (name) => {
        if (name === method && cli.spy.methods.includes("sendBatch"))
          throw new KQueueyError("UNAVAILABLE", "down");
      };
      expect(await cli.run("move", "old", "new")).toMatchObject({
        code: 4,
        err: expect.stringContaining("old stays paused"),
      });
      expect(await client.queue("old").receive({ waitMs: 0 })).toEqual([]);
      cli.spy.beforeCall = () => undefined;
      const result = JSON.parse((await cli.run("move", "old", "new", "--json")).out);
      expect(result).toMatchObject({
        moved: 2,
        duplicates: method === "sendBatch" ? 0 : 2,
        remaining: 0,
        isSourcePaused: true,
      });
      expect(await textsIn(client, "new")).toEqual(["a", "b"]);
    },
  );

  test("a FIFO group waits for its running or delayed message, and the others move", async () => {
    const cli = setUp();
    const client = await cli.client("old.fifo", "new.fifo");
    await client.queue("old.fifo").sendBatch(inGroups("a1", "a2", "b1"));
    const [running] = await client.queue("old.fifo").receive({ visibilityTimeoutMs: HOUR_MS });
    const moving = cli.run("move", "old.fifo", "new.fifo");
    await vi.waitFor(
      async () => expect(await textsIn(client, "new.fifo")).toEqual(["b1"]),
      PATIENT,
    );
    await running?.release({ delayMs: 600_000 });
    await client.queue("old.fifo").sendBatch(inGroups("b2"));
    await vi.waitFor(
      async () => expect(await textsIn(client, "new.fifo")).toEqual(["b1", "b2"]),
      PATIENT,
    );
    await (await cli.cluster()).advance("11m");
    expect((await moving).code).toBe(0);
    expect(await textsIn(client, "new.fifo")).toEqual(["b1", "b2", "a1", "a2"]);
  });

  test("--follow waits for room in the target, and resumes the source when it is stopped", async () => {
    const cli = setUp();
    const client = await cli.client("old");
    await client.createQueue("new", { attributes: { maxMessages: 2 } });
    const moving = cli.run("move", "old", "new", "--follow");
    await client.queue("old").sendBatch(["a", "b", "c"]);
    await vi.waitFor(async () => expect(await textsIn(client, "new")).toEqual(["a", "b"]), PATIENT);
    await client.purgeQueue("new");
    await vi.waitFor(async () => expect(await textsIn(client, "new")).toEqual(["c"]), PATIENT);
    cli.stop.abort("SIGINT");
    expect(await moving).toMatchObject({ code: 0, out: "moved 3 messages to new\n" });
    expect((await client.describeQueue("old")).pausedAtMs).toBeUndefined();
  });

  test("the move stops if someone resumes the source", async () => {
    const cli = setUp();
    const client = await cli.client("old", "new");
    await client.queue("old").send("a");
    cli.spy.beforeCall = (name) => name === "exportMessages" && client.resumeQueue("old");
    expect((await cli.run("move", "old", "new")).err).toContain("old was resumed");
    expect(await textsIn(client, "new")).toEqual([]);
  });

  test("dead letters and messages that will expire stay behind, and are reported", async () => {
    const cli = setUp();
    const client = await cli.client("new");
    await client.createQueue("old", { attributes: { attempts: 1 } });
    await client.queue("old").sendBatch(["dead", { body: "stale", ttlMs: HOUR_MS }]);
    const [dead, stale] = await client.queue("old").receive({ maxMessages: 2 });
    await dead?.release();
    await stale?.release({ postpone: true, delayMs: 2 * HOUR_MS });
    expect((await cli.run("move", "old", "new")).out).toContain(
      "left in old: 1 expiring before the next attempt, 1 dead letter\n",
    );
  });

  test.each([
    ["old", "old", "are the same"],
    ["old", "new.fifo", "has no message group"],
    ["new.fifo", "old", "would not keep its order"],
    ["old", "slow.fifo", "would postpone every message"],
    ["old", "small", "has 2000 bytes"],
    ["old", "short", "has room for 1 of 2"],
    ["old", "prod/new", "each side must be"],
    ["old", "prod:new", "context prod"],
  ])("a move from %s to %s is refused before it changes anything", async (from, to, reason) => {
    const cli = setUp();
    const client = await cli.client("old", "new.fifo");
    await client.createQueue("slow.fifo", { attributes: { delayMs: 1_000 } });
    await client.createQueue("small", { attributes: { maximumMessageBytes: 1_024 } });
    await client.createQueue("short", { attributes: { maxMessages: 1 } });
    await client.queue("old").sendBatch([...inGroups("a1"), "x".repeat(2_000)]);
    expect(await cli.run("move", from, to)).toMatchObject({
      code: 2,
      err: expect.stringContaining(reason),
    });
    expect(cli.spy.methods).not.toContain("pauseQueue");
  });

  test("a FIFO message with a long backoff prevents the move", async () => {
    const cli = setUp();
    const client = await cli.client("old.fifo", "new.fifo");
    await client.queue("old.fifo").sendBatch(inGroups("a1", "b1"));
    const [first] = await client.queue("old.fifo").receive();
    await first?.release({ delayMs: HOUR_MS });
    expect((await cli.run("move", "old.fifo", "new.fifo")).err).toMatch(
      /nothing was moved.*15 minutes/,
    );
  });

  test("a terminal shows a progress bar", async () => {
    let nowMs = 0;
    const cli = setUp({ errIsTerminal: true, nowMs: () => 1_000 * nowMs++ });
    const client = await cli.client("old");
    await client.queue("old").sendBatch(Array.from({ length: 1_500 }, () => "x"));
    expect((await cli.run("move", "old", newFile())).err).toContain(
      "[########----] moved 1,000 messages",
    );
  });
});

describe("moving with files", () => {
  test("a file that a crash has left with a repeated batch and a partial line gives each message once", async () => {
    const [cli, file] = [setUp(), newFile()];
    const client = await cli.client("q.fifo", "standard");
    await client.queue("q.fifo").sendBatch(inGroups("a1", "a2"));
    await cli.run("move", "q.fifo", file);
    appendFileSync(file, readFileSync(file).subarray(0, -9));
    await client.queue("q.fifo").sendBatch(inGroups("a".repeat(300_000)));
    await cli.run("move", "q.fifo", file);
    expect((await cli.run("move", file, "standard")).err).toContain("would not keep its order");
    expect((await cli.run("move", file, "q.fifo")).code).toBe(0);
    expect(await textsIn(client, "q.fifo")).toEqual(["a1", "a2", "a".repeat(1_024)]);
  });

  test("--follow waits for the end of a line", async () => {
    const [cli, file] = [setUp(), newFile()];
    const client = await cli.client("q");
    writeFileSync(file, '{"body":"a"}\n{"body":');
    const moving = cli.run("move", file, "q", "--follow");
    await vi.waitFor(async () => expect(await textsIn(client, "q")).toEqual(["a"]), PATIENT);
    appendFileSync(file, '"b"}\n');
    await vi.waitFor(async () => expect(await textsIn(client, "q")).toEqual(["a", "b"]), PATIENT);
    cli.stop.abort("SIGINT");
    expect((await moving).code).toBe(0);
  });

  test.each(["text", '{"body":""}', '{"body":"b","dueAtMs":"soon"}', '{"body":"b","ttl":5}'])(
    "the invalid line %s prevents the move",
    async (line) => {
      const [cli, file] = [setUp(), newFile()];
      await cli.client("q");
      writeFileSync(file, `${'{"body":"a"}\n'.repeat(1_000)}${line}\n`);
      expect((await cli.run("move", file, "q")).err).toContain(`line 1001 of ${file}`);
      expect(cli.spy.methods).not.toContain("sendBatch");
    },
  );

  test.each([
    ["UTF-16", "little-endian", "\uFEFF"],
    ["UTF-16", "big-endian", "\uFEFF"],
    ["UTF-16LE", "little-endian", ""],
    ["UTF-16BE", "big-endian", ""],
  ])(
    "a %s file (%s) is refused on either side, and the error names its encoding",
    async (_, order, mark) => {
      const [cli, file] = [setUp(), newFile()];
      const client = await cli.client("q");
      await client.queue("q").send("a");
      const bytes = Buffer.from(`${mark}{"body":"b"}\r\n`, "utf16le");
      if (order === "big-endian") bytes.swap16();
      writeFileSync(file, bytes);
      const refusal = { code: 2, err: expect.stringContaining(`${file} is UTF-16`) };
      expect(await cli.run("move", file, "q")).toMatchObject(refusal);
      expect(await cli.run("move", "q", file)).toMatchObject(refusal);
      expect(readFileSync(file)).toEqual(bytes);
      expect(await textsIn(client, "q")).toEqual(["a"]);
    },
  );

  test("a UTF-8 file with a byte-order mark is moved", async () => {
    const [cli, file] = [setUp(), newFile()];
    const client = await cli.client("q");
    writeFileSync(file, '\uFEFF{"body":"a"}\r\n');
    await cli.run("move", file, "q");
    expect(await textsIn(client, "q")).toEqual(["a"]);
  });

  test("a move that is refused because of an invalid line leaves no target file", async () => {
    const [cli, source, target] = [setUp(), newFile(), newFile()];
    writeFileSync(source, "text\n");
    expect((await cli.run("move", source, target)).err).toContain(`line 1 of ${source}`);
    expect(existsSync(target)).toBe(false);
  });

  test("a move that may not pause its source leaves no target file", async () => {
    const [cli, file] = [setUp(), newFile()];
    await cli.client("q");
    cli.spy.beforeCall = (name) => {
      if (name === "pauseQueue") throw new KQueueyError("ACCESS_DENIED", "denied");
    };
    expect((await cli.run("move", "q", file)).err).toContain("ACCESS_DENIED");
    expect(existsSync(file)).toBe(false);
  });

  test("a move from an empty queue creates an empty file", async () => {
    const [cli, file] = [setUp(), newFile()];
    await cli.client("q");
    expect((await cli.run("move", "q", file)).code).toBe(0);
    expect(readFileSync(file, "utf8")).toBe("");
  });

  test("a target in a missing folder is refused before the source is paused", async () => {
    const [cli, folder] = [setUp(), newFile()];
    await cli.client("q");
    expect(await cli.run("move", "q", join(folder, "new.jsonl"))).toMatchObject({
      code: 2,
      err: expect.stringContaining(folder),
    });
    expect(cli.spy.methods).not.toContain("pauseQueue");
  });

  test("a target file with other content is left as it is", async () => {
    const [cli, file] = [setUp(), newFile()];
    await cli.client("q");
    writeFileSync(file, "notes");
    expect((await cli.run("move", "q", file)).code).toBe(2);
    expect(readFileSync(file, "utf8")).toBe("notes");
  });
});
