/** Tests that options may appear before, between and after the words of a command. */
import { describe, expect, it } from "vitest";
import { setUp } from "../testing/command-line.ts";

describe("argument order", () => {
  it.each([
    ["receive q --max 7 --json"],
    ["--max 7 --json receive q"],
    ["--json receive --max=7 q"],
    ["-m7 receive --json q"],
    ["-m 7 --json receive -- q"],
  ])("options are accepted before or after the command: %s", async (line) => {
    const t = setUp();
    await t.client("q");
    expect(await t.run(...line.split(" "))).toEqual({ code: 0, out: "", err: "" });
    expect(t.spy.calls).toEqual([
      ["receive", "q", { maxMessages: 7, waitMs: undefined, visibilityTimeoutMs: undefined }],
    ]);
  });

  it("options are accepted between the words of a command", async () => {
    const t = setUp();
    expect((await t.run("-e", "h:1", "queue", "--json", "list", "--names")).out).toBe("[]\n");
    expect(t.connected).toEqual([["h:1"]]);
  });

  it("an unknown option before a command is reported with that command's suggestions", async () => {
    const { code, err } = await setUp().run("--mxa", "receive", "q");
    expect(code).toBe(2);
    expect(err).toContain("unknown option '--mxa'\n(Did you mean --max?)");
    expect((await setUp().run("--max", "1", "recieve", "q")).err).toContain(
      "Did you mean receive?",
    );
  });

  it("--help before a command shows that command's help", async () => {
    expect((await setUp().run("--help", "queue", "list")).out).toContain("queue list [options]");
    expect((await setUp().run("help", "receive")).out).toContain("--follow");
  });

  it("-v after a command belongs to the command and does not print the version", async () => {
    const t = setUp();
    await t.client("q");
    expect((await t.run("send", "q", "--", "-v")).code).toBe(0);
    expect((await t.run("send", "q", "-v")).err).toContain("unknown option '-v'");
    expect(t.spy.calls).toEqual([["send", "q", { body: "-v" }]]);
  });
});
