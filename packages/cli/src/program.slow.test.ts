/** Tests what all commands share: cluster selection, version and help output, and error reporting. */
import { ERRORS, KQueueyError } from "@kqueuey/contract";
import { describe, expect, it } from "vitest";
import type { CliContext } from "./environment.ts";
import { setUp } from "./testing/command-line.ts";

describe("cluster selection", () => {
  it("a command targets the default addresses, KQUEUEY_ENDPOINT or --endpoint", async () => {
    const t = setUp();
    await t.run("queue", "list");
    await t.run("queue", "list", "-e", "http://a:1,b:2");
    const withVariable = setUp({ env: { KQUEUEY_ENDPOINT: "10.0.0.1:9324" } });
    await withVariable.run("queue", "list");
    expect([...t.connected, ...withVariable.connected]).toEqual([
      ["127.0.0.1:9324", "127.0.0.1:9334", "127.0.0.1:9344"],
      ["http://a:1", "b:2"],
      ["10.0.0.1:9324"],
    ]);
    expect(t.spy.closed).toBe(2);
  });

  it("an invalid endpoint is a usage error", async () => {
    expect(await setUp().run("queue", "list", "-e", "nowhere")).toMatchObject({
      code: 2,
      err: expect.stringContaining('"nowhere" must be host:port'),
    });
    expect(await setUp({ env: { KQUEUEY_ENDPOINT: "x" } }).run("queue", "list")).toMatchObject({
      code: 2,
      err: 'kqueuey: KQUEUEY_ENDPOINT is invalid: "x" must be host:port or a URL, such as 10.0.0.1:9324 or https://example.com/mq.\n',
    });
  });
});

describe("help", () => {
  it.each([["--version"], ["-v"], ["-V"], ["version"]])("%s prints the version", async (word) => {
    expect(await setUp().run(word)).toEqual({ code: 0, out: "2.1.0\n", err: "" });
  });

  it("version --json includes the version of Node.js", async () => {
    const { out } = await setUp().run("version", "--json");
    expect(JSON.parse(out)).toEqual({ version: "2.1.0", node: process.versions.node });
  });

  it("running without arguments prints the short help, and help --all adds the exit codes", async () => {
    const { code, out } = await setUp().run();
    expect([code, out]).toEqual([0, expect.stringContaining("kqueuey help --all")]);
    expect((await setUp().run("help", "--all")).out).toContain("4    the cluster is unavailable");
  });
});

describe("errors", () => {
  it.each<readonly [error: KQueueyError, code: number, step: string]>([
    [new KQueueyError("QUEUE_NOT_FOUND", "there is no queue q"), 3, "kqueuey queue create NAME"],
    [new KQueueyError("UNAVAILABLE", "no leader"), 4, "kqueuey dev"],
    [new KQueueyError("THROTTLED", "too much"), 4, ERRORS.THROTTLED.doc],
    [new KQueueyError("INVALID_QUEUE_NAME", "bad"), 2, ERRORS.INVALID_QUEUE_NAME.doc],
    [new KQueueyError("LIMIT_REACHED", "full"), 5, ERRORS.LIMIT_REACHED.doc],
    [new KQueueyError("INTERNAL", "broken"), 1, ERRORS.INTERNAL.doc],
  ])("the error %s sets its exit code and prints a next step", async (error, code, step) => {
    const t = setUp();
    t.spy.failure = error;
    const result = await t.run("queue", "purge", "q");
    expect(result.code).toBe(code);
    expect(result.out).toBe("");
    expect(result.err).toContain(`kqueuey: ${error.code}: ${error.message}\n`);
    expect(result.err).toContain(step);
    expect(t.spy.closed).toBe(1);
  });

  it("an error is printed as JSON with --json", async () => {
    const t = setUp();
    t.spy.failure = new KQueueyError("UNAVAILABLE", "no leader", { details: { node: 1 } });
    const result = await t.run("queue", "purge", "q", "--json");
    expect(JSON.parse(result.err)).toEqual({
      error: { code: "UNAVAILABLE", message: "no leader", retryable: true, details: { node: 1 } },
    });
  });

  it("a usage error explains the mistake or suggests a correction", async () => {
    const { code, err } = await setUp().run("queue", "creat", "q");
    expect(code).toBe(2);
    expect(err).toContain("Did you mean create?");
    expect((await setUp().run("queue", "create")).err).toContain(
      "missing required argument 'name'",
    );
    expect((await setUp().run("receive", "q", "--wait", "5")).err).toContain("must have a unit");
    expect((await setUp().run("receive", "q", "--max", "1001")).err).toContain("from 1 to 1000");
    expect((await setUp().run("extend", "q", "r")).err).toContain("'--for <time>' not specified");
  });

  it("--json suppresses retry notices, so that standard error holds one JSON document", async () => {
    const why = new KQueueyError("UNAVAILABLE", "no leader");
    const connect: CliContext["connect"] = (_, { onWaiting }) => {
      onWaiting?.(why);
      throw why;
    };
    const t = setUp({ connect });
    expect((await t.run("queue", "list")).err).toContain("no leader; trying again\n");
    expect(JSON.parse((await t.run("queue", "list", "--json")).err)).toMatchObject({
      error: { code: "UNAVAILABLE" },
    });
  });

  it("the notice about a slow response does not claim a timeout or a retry", async () => {
    const connect: CliContext["connect"] = (_, { onWaiting }) => {
      onWaiting?.(new KQueueyError("DEADLINE_EXCEEDED", "timed out waiting for a response"));
      throw new KQueueyError("UNAVAILABLE", "no leader");
    };
    const { err } = await setUp({ connect }).run("queue", "list");
    expect(err).toContain("still waiting for a response");
    expect(err).not.toMatch(/timed out|trying again/);
  });

  it("a usage error is printed as JSON with --json", async () => {
    const { code, err } = await setUp().run("queue", "show", "--json");
    expect(code).toBe(2);
    expect(JSON.parse(err)).toMatchObject({
      error: { code: "INVALID_ARGUMENT", message: "missing required argument 'queue'" },
    });
  });

  it("a usage error points to the command's help", async () => {
    expect((await setUp().run("--json", "queue", "show")).err).toContain("missing required");
    expect(await setUp().run("queue", "show")).toEqual({
      code: 2,
      out: "",
      err: "kqueuey: missing required argument 'queue'\n  Usage: kqueuey queue show [options] <queue>\n  See kqueuey queue show --help\n",
    });
  });

  it("an error caused by Ctrl-C exits with 130 and prints nothing", async () => {
    const t = setUp();
    t.stop.abort("SIGINT");
    t.spy.failure = new KQueueyError("CANCELLED", "the call was cancelled");
    expect(await t.run("queue", "purge", "q")).toEqual({ code: 130, out: "", err: "" });
    // This command uses plain HTTP instead of the client.
    expect(await t.run("key", "list", "-e", "127.0.0.1:1")).toEqual({
      code: 130,
      out: "",
      err: "",
    });
  });
});
