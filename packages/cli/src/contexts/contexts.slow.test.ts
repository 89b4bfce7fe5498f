/** Tests `kqueuey context`, the contexts file and the precedence of the ways to select a cluster. */
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { type CommandLine, setUp } from "../testing/command-line.ts";

let folder = "";
let file = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "kqueuey-contexts-"));
  file = join(folder, "kqueuey", "contexts.json");
});
afterEach(() => {
  rmSync(folder, { recursive: true, force: true });
});

function inFolder(changes: Parameters<typeof setUp>[0] = {}): CommandLine {
  return setUp({ ...changes, env: { XDG_CONFIG_HOME: folder, ...changes.env } });
}

function write(text: string): string {
  const path = join(folder, "own.json");
  writeFileSync(path, text);
  return path;
}

describe("contexts", () => {
  it("a context's access key is used by its commands with a warning about the variable, and is never printed", async () => {
    const key = join(folder, "key");
    writeFileSync(key, "ORDERS: its-secret\r\n");
    const t = inFolder({
      env: { KQUEUEY_ACCESS_KEY: "OTHER:another-secret" },
      readFile: (path) => readFileSync(path),
    });
    const add = ["context", "add", "prod", "-e", "h:1", "--use", "--access-key-file"];
    const printed = [await t.run(...add, key), await t.run("context", "list", "--json")];
    await t.run("context", "add", "prod", "-e", "http://h:1/,h:2");
    const { err } = await t.run("queue", "list");
    expect(err).toContain("KQUEUEY_ACCESS_KEY is ignored, because context prod has the access key");
    expect(err).not.toContain("secret");
    expect((await t.run("queue", "list", "-e", "h:3")).err).not.toContain("ignored");
    expect(t.accessKeys).toEqual([
      { id: "ORDERS", secret: "its-secret" },
      { id: "OTHER", secret: "another-secret" },
    ]);
    writeFileSync(key, "its-secret");
    printed.push(await t.run(...add, key));
    expect(printed[2]).toMatchObject({ code: 2, err: expect.stringContaining("ID:SECRET") });
    expect(JSON.stringify(printed)).not.toContain("its-secret");
  });

  it("a change names a context that no flag has selected, and a read does not", async () => {
    const t = inFolder();
    await t.run("context", "add", "prod", "-e", "h:1", "--use");
    expect((await t.run("queue", "create", "q")).err).toBe("using context prod\n");
    expect((await t.run("queue", "purge", "q", "--context", "prod")).err).toBe("");
    expect((await t.run("queue", "purge", "q", "--json")).err).toBe("");
    expect((await t.run("queue", "ls")).err).toBe("");
  });

  it("a change does not fall back to the default context from an untrusted development cluster", async () => {
    const t = inFolder({ devProblem: () => "dev.json is ignored" });
    await t.run("context", "add", "prod", "-e", "h:1", "--use");
    expect(await t.run("queue", "purge", "q")).toMatchObject({
      code: 2,
      err: expect.stringContaining("--context prod"),
    });
    expect(t.connected).toEqual([]);
    expect((await t.run("queue", "list")).err).toContain("warning: dev.json is ignored");
  });

  it("a temporary file left by an earlier process with the same pid does not block an update", async () => {
    const t = inFolder();
    await t.run("context", "add", "prod", "-e", "h:1");
    writeFileSync(`${file}.${process.pid}.tmp`, "{");
    expect(await t.run("context", "add", "prod", "-e", "h:2")).toMatchObject({ code: 0, err: "" });
  });

  it("a saved access key is sent to entirely new addresses only with --keep-access-key", async () => {
    const key = join(folder, "key");
    writeFileSync(key, "ORDERS:its-secret");
    const t = inFolder({ readFile: (path) => readFileSync(path) });
    const add = ["context", "add", "prod", "--use", "-e"];
    await t.run(...add, "https://h:1", "--access-key-file", key);
    const refused = await t.run(...add, "h:1");
    expect(refused).toMatchObject({ code: 2, err: expect.stringContaining("--keep-access-key") });
    await t.run("queue", "list");
    expect(await t.run(...add, "h:2", "--keep-access-key")).toMatchObject({ code: 0, err: "" });
    await t.run("queue", "list");
    expect(t.connected).toEqual([["https://h:1"], ["h:2"]]);
    const known = { id: "ORDERS", secret: "its-secret" };
    expect(t.accessKeys).toEqual([known, known]);
  });

  it("contexts can be added, listed, selected and removed, in a file that only the owner can read", async () => {
    const t = inFolder();
    expect((await t.run("context", "add", "prod", "-e", "10.0.0.1:9324,9334")).out).toBe(
      "added context prod\n",
    );
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect((await t.run("context", "add", "prod", "-e", "h:1", "--use")).out).toBe(
      "changed context prod (previously 10.0.0.1:9324,10.0.0.1:9334)\n",
    );
    for (const line of ["context add prod -e h:1", "context use prod"])
      expect((await t.run(...line.split(" "))).out).toMatch(/^nothing changed: /);
    await t.run("context", "add", "test", "--endpoint", "h:2");
    expect((await t.run("context", "list")).out).toBe(
      [
        "   CONTEXT  ENDPOINTS",
        "*  prod     h:1",
        "   test     h:2",
        "",
        "commands from here go to context prod: `kqueuey context use`",
        "",
      ].join("\n"),
    );
    await t.run("queue", "list");
    await t.run("queue", "list", "--context", "test");
    expect(t.connected).toEqual([["h:1"], ["h:2"]]);
    expect((await t.run("context", "remove", "prod")).out).toBe(
      "removed context prod; no context is in use now\n",
    );
    expect(JSON.parse((await t.run("context", "list", "--json")).out)).toEqual({
      file,
      current: null,
      here: {
        endpoints: ["127.0.0.1:9324", "127.0.0.1:9334", "127.0.0.1:9344"],
        because: "the default addresses",
      },
      contexts: [{ name: "test", endpoints: ["h:2"] }],
    });
  });

  it("flags take precedence over variables, then a local dev cluster, then the default context", async () => {
    const t = inFolder();
    for (const name of ["used", "named", "asked"]) {
      await t.run("context", "add", name, "-e", `${name}:1`);
    }
    expect(await t.run("context", "use", "used")).toMatchObject({ code: 0, err: "" });
    const devCluster = (): readonly string[] => ["dev:1"];
    const KQUEUEY_CONTEXT = "named";
    const KQUEUEY_ENDPOINT = "address:1";
    const goesTo = async (at: CommandLine, ...words: string[]): Promise<unknown> => {
      expect(await at.run("queue", "list", ...words)).toMatchObject({ code: 0 });
      return at.connected.at(-1)?.[0];
    };
    const all = { env: { KQUEUEY_CONTEXT, KQUEUEY_ENDPOINT }, devCluster };
    expect([
      await goesTo(inFolder(all), "--endpoint", "option:1"),
      await goesTo(inFolder(all), "--context", "asked"),
      await goesTo(inFolder(all)),
      await goesTo(inFolder({ env: { KQUEUEY_CONTEXT }, devCluster })),
      await goesTo(inFolder({ devCluster })),
      await goesTo(inFolder()),
    ]).toEqual(["option:1", "asked:1", "address:1", "named:1", "dev:1", "used:1"]);
    expect((await inFolder({ devCluster }).run("context", "use", "asked")).err).toBe(
      "kqueuey: context asked is overridden: commands from here go to dev:1: `kqueuey dev` is running in this folder\n",
    );
  });

  it("an unknown context is rejected with a list of the existing ones", async () => {
    const t = inFolder();
    expect((await t.run("context", "use", "x")).err).toBe(
      "kqueuey: context x does not exist: create it with `kqueuey context add`\n",
    );
    await t.run("context", "add", "prod", "-e", "h:1");
    const wrong = inFolder({ env: { KQUEUEY_CONTEXT: "prdo" } });
    expect(await wrong.run("queue", "list")).toEqual({
      code: 2,
      out: "",
      err: "kqueuey: context prdo (KQUEUEY_CONTEXT) does not exist: the contexts are prod\n",
    });
    expect((await wrong.run("context", "list")).out).toContain(
      "commands from here fail: context prdo",
    );
    const both = await t.run("queue", "list", "--context", "prod", "-e", "h:1");
    expect(both).toMatchObject({ code: 2, err: expect.stringContaining("not both") });
  });

  it.each([
    ["invalid JSON", '{"version":1'],
    ["it must be an object", "[]"],
    ["its version is 2, but this program supports only 1", '{"version":2}'],
    ["a has no list of endpoints", '{"version":1,"contexts":{"a":{}}}'],
    ['a: "h" must be host:port', '{"version":1,"contexts":{"a":{"endpoints":["h"]}}}'],
  ])("a malformed contexts file is reported and not overwritten: %s", async (what, text) => {
    const path = write(text);
    const t = setUp({ env: { KQUEUEY_CONTEXTS: path } });
    const added = await t.run("context", "add", "prod", "-e", "h:1");
    expect(added).toMatchObject({ code: 2, err: expect.stringContaining(what) });
    expect(added.err).toContain(path);
    expect((await t.run("queue", "list")).code).toBe(2);
    expect((await t.run("queue", "list", "-e", "h:1")).code).toBe(0);
    expect(readFileSync(path, "utf8")).toBe(text);
  });

  it("the error for invalid JSON does not quote the contexts file", async () => {
    const t = setUp({ env: { KQUEUEY_CONTEXTS: write('{"secret":hunter2}') } });
    const { err } = await t.run("queue", "list");
    expect(err).toContain("invalid JSON");
    expect(err).not.toContain("hunter2");
  });

  it("fields that a newer version wrote to the contexts file are preserved", async () => {
    const path = write(
      '{"version":1,"theme":"dark","contexts":{"a":{"endpoints":["h:1"],"key":"k"}}}',
    );
    const t = setUp({ env: { KQUEUEY_CONTEXTS: path } });
    await t.run("context", "use", "a");
    await t.run("context", "add", "a", "-e", "h:2");
    expect(JSON.parse(readFileSync(path, "utf8"))).toEqual({
      version: 1,
      theme: "dark",
      current: "a",
      contexts: { a: { endpoints: ["h:2"], key: "k" } },
    });
  });

  it("adding a context without a home directory fails and suggests setting KQUEUEY_CONTEXTS", async () => {
    expect((await setUp().run("context", "add", "a", "-e", "h:1")).err).toContain(
      "set KQUEUEY_CONTEXTS to a file path",
    );
  });
});
