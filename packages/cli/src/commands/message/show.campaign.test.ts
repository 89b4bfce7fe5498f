/** Tests `kqueuey message show`. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

function newFile(): string {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-show-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, "saved");
}

test("message show prints and saves a large body and a binary attribute, and overwrites no file", async () => {
  const t = setUp();
  const body = `${"x".repeat(900_000)}\r\nend`;
  const queue = (await t.client("q")).queue("q");
  const { messageId } = await queue.send({ body, attributes: { key: Uint8Array.of(255, 0) } });
  const show = (...flags: string[]) =>
    t.run("message", "show", "q", messageId.slice(0, 8), ...flags);
  expect((await show()).out).toMatch(/attribute key +\/wA= \(base64\)\nbody +x{900000}.+end\n$/);
  const [bodyFile, attributeFile] = [newFile(), newFile()];
  await show("--output", bodyFile);
  await show("--output", attributeFile, "--attribute", "key");
  expect((await show("--output", attributeFile)).err).toContain("already exists");
  expect(readFileSync(bodyFile, "utf8") === body).toBe(true);
  expect([...readFileSync(attributeFile)]).toEqual([255, 0]);
  expect((await show("--output", newFile(), "--attribute", "no")).err).toContain(
    "has no attribute no",
  );
});

test("message show does not save the part of a body that the history keeps as if it were whole", async () => {
  const t = setUp();
  const client = await t.client("q");
  await t.run("queue", "set", "q", "--history", "1h");
  const { messageId } = await client.queue("q").send("x".repeat(300));
  await t.run("message", "cancel", "q", messageId);
  const [file, reason] = [newFile(), "the history keeps only 256 of the body's 300 bytes"];
  expect((await t.run("message", "show", "q", messageId)).out).toContain(reason);
  expect((await t.run("message", "show", "q", messageId, "--output", file)).err).toContain(reason);
  expect(existsSync(file)).toBe(false);
});

test("message show counts the attributes that the history has not kept", async () => {
  const t = setUp();
  const client = await t.client("q");
  await t.run("queue", "set", "q", "--history", "1h");
  const attributes = { small: "a", large: "x".repeat(600) };
  const { messageId } = await client.queue("q").send({ body: "job", attributes });
  await t.run("message", "cancel", "q", messageId);
  expect((await t.run("message", "show", "q", messageId)).out).toMatch(
    /attribute small +a\nother attributes +1 did not fit into the history\n/,
  );
});
