/** Tests `kqueuey move` with files that change or are shared, and the lines that it shares with `send --jsonl`. */
import { createHash, randomUUID } from "node:crypto";
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { FileSource } from "../../move/file-source.ts";
import { linesOf, setUp } from "../../testing/command-line.ts";

const HOUR_MS = 3_600_000;
const PATIENT = { timeout: 20_000, interval: 10 };

/** Creates the queues q and other, and a file that is also standard input. */
async function withFile(content = "") {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-move-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "messages.jsonl");
  const write = (text: string) => writeFileSync(file, text);
  const read = () => readFileSync(file, "utf8");
  write(content);
  const cli = setUp({ lines: () => linesOf(...read().split("\n")) });
  const client = await cli.client("q", "other");
  const texts = async (queue = "q") => {
    const { messages } = await client.peekMessages(queue, { state: "all", limit: 100 });
    return messages.map(({ text }) => text);
  };
  const until = (expected: string[]) =>
    vi.waitFor(async () => expect(await texts()).toEqual(expected), PATIENT);
  const move = (queue = "q", ...flags: string[]) => cli.run("move", file, queue, ...flags);
  return { cli, client, file, write, read, texts, until, move };
}

function lines(...messages: (string | object)[]): string {
  return messages
    .map((each) => `${JSON.stringify(typeof each === "string" ? { body: each } : each)}\n`)
    .join("");
}

function refusal(text: string) {
  return { code: 2, err: expect.stringContaining(text) };
}

describe("moving a file again", () => {
  test("a second move sends only appended lines, or all lines of a new file", async () => {
    const t = await withFile('{"body":"a"}\n\n{"body":"stale","expiresAtMs":1}\r\n{"body":"a"}');
    expect((await t.move()).out).toBe("moved 2 messages to q; 1 more had expired\n");
    appendFileSync(t.file, `\n${lines("b")}`);
    expect((await t.move()).out).toBe("moved 1 message to q\n");
    t.write(lines("c"));
    await t.move();
    expect(await t.texts()).toEqual(["a", "a", "b", "c"]);
  });

  test("a file whose moved lines were edited is refused, even if it was reformatted", async () => {
    const t = await withFile(lines("a", "typo"));
    await t.move();
    t.write(`{ "body": "a" }\r\n${lines("b")}`);
    expect(await t.move()).toMatchObject(refusal("has changed since it was moved up to line 2"));
    expect(await t.texts()).toEqual(["a", "typo"]);
  });

  test("each target gets each line once", async () => {
    const t = await withFile(lines("a"));
    for (const queue of ["q", "other", "q"]) await t.move(queue);
    appendFileSync(t.file, lines("b"));
    for (const queue of ["other", "q"]) await t.move(queue);
    for (const queue of ["other", "q"]) expect(await t.texts(queue)).toEqual(["a", "b"]);
  });

  test("a new target is refused if another target has only the start of the file", async () => {
    const t = await withFile(lines("a"));
    await t.move();
    appendFileSync(t.file, lines("b"));
    expect(await t.move("other")).toMatchObject(refusal("the lines before line 2"));
  });

  test.each([
    ["corrected", ["fixed"]],
    ["deleted", []],
  ])("no line is repeated when a rejected line is %s", async (_, fixed) => {
    const t = await withFile(lines("a", { body: "bad", attributes: { "a b": "x" } }, "a", "b"));
    expect((await t.move()).err).toContain("line 2");
    t.write(lines("a", ...fixed, "a", "b"));
    expect((await t.move()).code).toBe(0);
    expect(await t.texts()).toHaveLength(3 + fixed.length);
    expect(await t.texts()).toEqual(expect.arrayContaining(["a", "b", ...fixed]));
  });

  test("confirmed lines of a failed batch are not sent again, so a target needs no deduplication", async () => {
    const t = await withFile(lines("a", "bad", "a"));
    const target = {
      identity: "t",
      traits: undefined,
      batchMax: 10,
      write: () => Promise.resolve(0),
    };
    const failBatch = async () => {
      const closers: (() => unknown)[] = [];
      const source = await FileSource.open(t.file, {
        follows: false,
        notify: () => undefined,
        onClose: (close) => void closers.push(close),
      });
      await source.prepare(target);
      const messages = await source.read({ limit: 10, onlyDue: false });
      await source.removeSome(messages.filter(({ content }) => content.body.length === 1));
      for (const close of closers) await close();
      return messages.map(({ content }) => Buffer.from(content.body).toString());
    };
    await failBatch();
    t.write(lines("a", "fixed", "a", "a"));
    expect(await failBatch()).toEqual(["fixed", "a"]);
  });

  test("lines whose outcome is unknown keep their keys when a line is inserted before them", async () => {
    const t = await withFile(lines("a", "a"));
    let beforeSend = "";
    t.cli.spy.beforeCall = (name) => {
      if (name === "sendBatch") beforeSend ||= readFileSync(`${t.file}.moved`, "utf8");
    };
    await t.move();
    writeFileSync(`${t.file}.moved`, beforeSend);
    t.write(lines("b", "a", "a", "a"));
    await t.move();
    expect(await t.texts()).toEqual(["a", "a", "b", "a"]);
  });

  test("a move that release 1.0.0 left incomplete continues without duplicates", async () => {
    const [id, key] = [randomUUID(), `${randomUUID()}@old`];
    const digest = (text: string) => createHash("sha256").update(text).digest();
    const t = await withFile(lines("a", "b", { key, body: "c" }, "d"));
    writeFileSync(`${t.file}.moved`, `${id} 13 1 ${digest(lines("a")).toString("hex")}\n`);
    await t.client.queue("q").sendBatch([
      { body: "b", key: `${id}-${digest(lines("a", "b")).toString("base64url")}` },
      { body: "c", key },
    ]);
    expect((await t.move("q", "--json")).out).toContain("did not record their target");
    expect(await t.texts()).toEqual(["b", "c", "d"]);
    t.write(lines("a", "e"));
    expect(await t.move()).toMatchObject(refusal("has changed"));
  });

  test("edited copies of an exported line are new messages, and its repeat after a crash is not", async () => {
    const line = { key: `${randomUUID()}@old`, body: "a", dueAtMs: Date.now() + HOUR_MS };
    const later = (ms: number) => ({ ...line, dueAtMs: line.dueAtMs + ms });
    const t = await withFile(lines(line, later(3), { ...line, body: "b" }, later(HOUR_MS)));
    await t.move();
    expect(await t.texts()).toEqual(["a", "b", "a"]);
  });

  test("a key that the user has written deduplicates lines with different bodies", async () => {
    const t = await withFile(lines({ key: "k", body: "a" }, { key: "k", body: "b" }));
    await t.move();
    expect(await t.texts()).toEqual(["a"]);
  });
});

describe("a source file that changes during the move", () => {
  test("a rotated source is read to its end, and the next move takes the new file", async () => {
    const t = await withFile(lines("a"));
    const moving = t.move("q", "--follow");
    await t.until(["a"]);
    renameSync(t.file, `${t.file}.1`);
    appendFileSync(`${t.file}.1`, '{"body":"b"}');
    t.write(lines("c"));
    expect(await moving).toMatchObject(refusal("was rotated"));
    await t.move();
    expect(await t.texts()).toEqual(["a", "b", "c"]);
  });

  test.each([
    ["truncated", ""],
    ["truncated and refilled", lines("longer", "than", "before")],
    ["edited without a change of its size", lines("x", "b")],
  ])("a source that is %s fails the move", async (_, content) => {
    const t = await withFile(lines("a", "b"));
    t.cli.spy.beforeCall = (name) => name === "sendBatch" && t.write(content);
    expect(await t.move()).toMatchObject(refusal("was truncated or edited"));
  });

  test("a second move from a file is refused, and the first reports an incomplete line", async () => {
    const t = await withFile(`${lines("a")}{"body":`);
    const moving = t.move("q", "--follow");
    await t.until(["a"]);
    expect(await t.move()).toMatchObject(refusal("another move is reading"));
    t.cli.stop.abort("SIGINT");
    expect((await moving).out).toContain("1 incomplete line");
    expect(existsSync(`${t.file}.moved.lock`)).toBe(false);
  });
});

describe("a target file that changes during the move", () => {
  test("with --follow, messages after a rotation go to the new file", async () => {
    const t = await withFile();
    await t.client.queue("q").send("early");
    const moving = t.cli.run("move", "q", t.file, "--follow");
    await t.until([]);
    renameSync(t.file, `${t.file}.1`);
    await t.client.queue("q").send("late");
    await t.until([]);
    t.cli.stop.abort("SIGINT");
    expect((await moving).code).toBe(0);
    expect(JSON.parse(t.read())).toMatchObject({ body: "late" });
  });

  test.each([
    ["deleted", 1],
    ["deleted", 1_001],
    ["truncated", 1_001],
    ["replaced", 1_001],
  ])(
    "a target that is %s after the first batch of %i messages fails the move",
    async (change, count) => {
      const t = await withFile();
      await t.client.queue("q").sendBatch(Array.from({ length: count }, () => "x"));
      t.cli.spy.beforeCall = (name) => {
        if (name !== "removeMessages" || !existsSync(t.file) || t.read() === "") return;
        if (change !== "truncated") rmSync(t.file);
        if (change !== "deleted") t.write(change === "replaced" ? lines("edited") : "");
      };
      expect(await t.cli.run("move", "q", t.file)).toMatchObject(refusal(change));
      expect(await t.texts()).toHaveLength(Math.max(0, count - 1_000));
    },
  );

  test("two moves append whole lines to one file", async () => {
    const t = await withFile();
    const bodies = Array.from({ length: 10 }, () => "x".repeat(200_000));
    for (const queue of ["q", "other"]) await t.client.queue(queue).sendBatch(bodies);
    await Promise.all(["q", "other"].map((queue) => t.cli.run("move", queue, t.file)));
    expect((await t.move()).out).toBe("moved 20 messages to q\n");
  });

  test("a file with CR line endings is refused on either side, and left intact", async () => {
    const content = '{"key":"1","body":"a"}\r{"key":"2","body":"b"}\r';
    const t = await withFile(content);
    expect(await t.cli.run("move", t.file, "q")).toMatchObject(refusal("end with CR"));
    expect(await t.texts()).toEqual([]);
    expect(await t.cli.run("move", "q", t.file)).toMatchObject(refusal("end with CR"));
    expect(t.read()).toBe(content);
  });
});

describe.each(["move", "send"])("the lines of %s", (command) => {
  async function run(content: string) {
    const t = await withFile(content);
    return { ...t, ...(await (command === "move" ? t.move() : t.cli.run("send", "q", "--jsonl"))) };
  }

  test("data is stored as it is written", async () => {
    const t = await run('{"data":{"id":12345678901234567890}}\n{"body":"b","data":null}');
    expect(await t.texts()).toEqual(['{"id":12345678901234567890}', "b"]);
  });

  test("a line that a move has written keeps its times", async () => {
    const times = { dueAtMs: Date.now() + HOUR_MS, expiresAtMs: Date.now() + 3 * HOUR_MS };
    const origin = { originalKey: "k", lastError: "failed", order: { source: 1, sequence: 2 } };
    const t = await run(lines({ body: "a", slot: "s", ...times, ...origin }));
    const { delayMs = 0, ttlMs = 0 } =
      (await t.client.exportMessages("q")).messages[0]?.message ?? {};
    expect([delayMs, ttlMs].map((ms) => Math.round(ms / HOUR_MS))).toEqual([1, 2]);
  });

  test.each([
    ['{"body":"a","dueAtMs":1893456000}', "looks like seconds"],
    ['{"body":"a","expiresAtMs":1893456000.5}', "looks like seconds"],
    ['{"body":"a","dueAtMs":1893456000000000}', "looks like microseconds"],
    ['{"body":"a","data":1}', "exactly one of"],
    ['[{"body":"a"}]', "a JSON array"],
    ['[\n{"body":"a"},\n{"body":"b"}\n]', "a JSON array"],
    ['{\n"body":"a"\n}', "indented JSON"],
  ])("%j is refused with its cause", async (content, cause) => {
    const t = await run(content);
    expect(t.code).not.toBe(0);
    expect(t.err).toContain(cause);
    expect(await t.texts()).toEqual([]);
  });
});

test("a job stays unique in a file, and is not imported while its slot is occupied", async () => {
  const { cli, client, file, read, texts, move } = await withFile();
  const job = { slot: "s", replace: false };
  await client.queue("q").send({ body: "old", ...job });
  await cli.run("move", "q", file);
  expect(JSON.parse(read())).toMatchObject(job);
  await client.queue("q").send({ body: "new", ...job });
  expect((await move()).err).toContain("is blocked by the message in the target's slot");
  await client.queue("q").cancel({ slot: "s" });
  await move();
  expect(await texts()).toEqual(["old"]);
});
