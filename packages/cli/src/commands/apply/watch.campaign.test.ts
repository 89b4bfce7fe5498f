/** Tests how `kqueuey dev --watch` follows its file, against the real engine. */
import { expect, onTestFinished, test } from "vitest";
import { STUB_CONTEXT } from "../../manual.ts";
import { setUp } from "../../testing/command-line.ts";
import { followDeclarations } from "./watch.ts";

test("each edit is applied, a mistake is reported, and nothing is deleted", async () => {
  const client = await setUp().client("mail", "other");
  let content: string | undefined = "queues:\n  mail: { attempts: 3, history: 1d }\n";
  let printed = "";
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const context = {
    ...STUB_CONTEXT,
    signal: stop.signal,
    err: (text: string) => {
      printed += text;
    },
    readFile: () => {
      if (content === undefined) throw new Error("no such file");
      return Buffer.from(content);
    },
  };
  const attributes = async () => (await client.describeQueue("mail")).attributes;
  await followDeclarations(context, client, "q.yaml");
  const { retentionMs } = await attributes();
  expect(await attributes()).toMatchObject({ attempts: 3 });
  expect(printed).toContain("updated queue mail\n");

  content = "queues:\n  mail: { atempts: 4 }\n";
  await expect.poll(() => printed).toMatch(/cannot apply q.yaml: .*atempts/s);
  content = undefined;
  await expect.poll(() => printed).toContain("cannot apply q.yaml: no such file");

  content = "queues:\n  mail: { attempts: 4, retention: 1h, history: off }\n";
  await expect.poll(attributes).toMatchObject({ attempts: 4, retentionMs, historyMs: 86_400_000 });
  expect(printed.match(/skipped the shorter \w+ of queue mail/g)).toHaveLength(2);
  expect(await client.describeQueue("other")).toBeDefined();
});

test("--watch is refused without a file", async () => {
  const { code, err } = await setUp().run("dev", "--watch");
  expect([code, err]).toEqual([2, expect.stringContaining("--watch requires --declare")]);
});
