/** Tests usage messages, suggestions, and the translation of API field names into flags. */
import { fileURLToPath } from "node:url";
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, it } from "vitest";
import { mostSimilar } from "../errors/similar-name.ts";
import { setUp } from "../testing/command-line.ts";

async function usageError(...words: string[]): Promise<string> {
  const { code, err } = await setUp().run(...words);
  expect(code).toBe(2);
  return err.replace(/^kqueuey: /, "").replace(/\n {2}See kqueuey.*\n$/, "");
}

describe("usage messages", () => {
  it.each<readonly [line: string, expected: string]>([
    ["snd q hi", "unknown command 'snd'\n(Did you mean send?)"],
    ["consume q", "unknown command 'consume'\n  Did you mean kqueuey receive?"],
    ["queue drop q", "unknown command 'drop'\n  Did you mean kqueuey queue delete?"],
    [
      "create q",
      "unknown command 'create'\n  Did you mean kqueuey queue create or kqueuey topic create or kqueuey key create or kqueuey context add?",
    ],
    [
      "send",
      "missing required argument 'queue'\n  Usage: kqueuey send [options] <queue> [message]",
    ],
    ["send q hello world", "unexpected argument 'world': quote text that contains spaces"],
    ["receive q --wait 5", "--wait 5: it must have a unit, such as 500ms, 30s, 5m, 2h or 4d."],
    ["-m 0 receive q", "--max 0: it must be a whole number from 1 to 1000."],
    ["completion csh", "shell 'csh': allowed choices are bash, zsh, fish."],
    ["message retry q 0b5d50be", "unknown command 'retry'"],
    ["queue redrive q", "unknown command 'redrive'"],
    ["queue create q --maximum-receives 3", "unknown option '--maximum-receives'"],
    ["queue set q --max-in-flight 3", "unknown option '--max-in-flight'"],
    ["queue set q --noisy-percent 3", "unknown option '--noisy-percent'"],
    ["queue set q --retry-max-delay 3s", "unknown option '--retry-max-delay'"],
    ["cluster lost --give-up", "unknown option '--give-up'"],
    ["send q hi --dedup-id k", "unknown option '--dedup-id'"],
    ["message peek q --state running", "--state running: allowed choices are next, available,"],
  ])("`%s` exits with 2 and explains the mistake", async (line, expected) => {
    expect(await usageError(...line.split(" "))).toContain(expected);
  });

  it("a file system error is reported as a usage error", async () => {
    const file = fileURLToPath(import.meta.url);
    expect(await usageError("certs", "--out", file)).toContain("EEXIST: file already exists");
  });

  it("the real client's and server's errors are reported with flag names", async () => {
    const t = setUp();
    await t.client("q");
    const firstLine = async (line: string): Promise<string | undefined> =>
      (await t.run(...line.split(" "))).err.split("\n")[0];
    expect(await firstLine("receive q --wait 60s")).toBe(
      "kqueuey: INVALID_ARGUMENT: --wait is 1m; it must be from 0s to 20s",
    );
    expect(await firstLine("queue set q --visibility-timeout 13h")).toBe(
      "kqueuey: INVALID_ATTRIBUTE: --visibility-timeout is 13h; it must be from 0s to 12h",
    );
    const exists = await firstLine("queue create q --delay 5s");
    expect(exists).toMatch(/^kqueuey: QUEUE_EXISTS: .* --delay$/);
  });

  it("API field names in a cluster's error are replaced by the command's flags", async () => {
    const t = setUp();
    const fail = async (text: string, ...words: string[]): Promise<string> => {
      t.spy.failure = new KQueueyError("INVALID_ARGUMENT", text);
      return (await t.run(...words)).err.split("\n")[0] ?? "";
    };
    const range = "it must be a whole number from 0 to 20000";
    expect(await fail(`wait_ms is 60000; ${range}`, "receive", "q")).toBe(
      "kqueuey: INVALID_ARGUMENT: --wait is 1m; it must be from 0s to 20s",
    );
    expect(await fail(`delayMs is 60000; ${range}`, "send", "q", "x")).toContain("--delay is 1m;");
    expect(await fail("group_id must have 1 to 128", "send", "q", "x")).toContain("--group must");
    expect(await fail("group_id must have 1 to 128", "receive", "q")).toContain("group_id must");
    const exists = "queue q exists with another value of delayMs: ensureQueue changes it";
    expect(await fail(exists, "queue", "create", "q")).toMatch(/ another value of --delay$/);
  });
});

describe("queue name suggestions", () => {
  it("the error for a missing queue suggests a queue with a similar name", async () => {
    const t = setUp();
    await t.client("orders");
    const { code, err } = await t.run("queue", "show", "ordres");
    expect(code).toBe(3);
    expect(err).toContain("queue ordres does not exist; did you mean orders?");
  });

  it.each([
    ["ordres", "orders"],
    ["order", "orders"],
    ["Orders", "orders"],
    ["odrers-failed", "orders-failed"],
    ["payments", undefined],
    ["o", undefined],
  ])("the closest match for %s is %s", (wanted, similar) => {
    expect(mostSimilar(wanted, ["orders", "orders-failed", "mail"])).toBe(similar);
  });
});
