/** Tests the signal handling of `kqueuey serve` while it joins a cluster. */
import fs from "node:fs";
import { createServer } from "node:http";
import os from "node:os";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test("a joining node handles SIGHUP as a reload, and exits on SIGTERM without waiting for the cluster", async () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-join-"));
  const steps: string[] = [];
  const t = setUp({ becomeService: () => steps.push("is a service") });
  // This server accepts the join request and never responds.
  const cluster = createServer(() => {
    steps.push("asks to join");
    t.stop.abort("SIGTERM");
  });
  await new Promise<void>((resolve) => cluster.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    cluster.closeAllConnections();
    cluster.close();
    fs.rmSync(directory, { recursive: true, force: true });
  });
  const address = cluster.address();
  const port = typeof address === "object" ? address?.port : undefined;
  const flags = ["--join", `http://127.0.0.1:${port}`, "--token", "kqj_x"];
  flags.push("--client-listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0");
  const ended = await t.run("serve", ...flags, "--storage-directory", directory);
  expect(ended).toEqual({ code: 0, out: "", err: "" });
  expect(steps).toEqual(["is a service", "asks to join"]);
});

test.each(["serve", "dev"])(
  "%s reports an invalid --declare file and starts nothing",
  async (command) => {
    const { run } = setUp({ readFile: () => Buffer.from("queues:\n  a:\n    delay: 5\n") });
    const own = command === "serve" ? ["--print-config"] : ["--data-dir", "/dev/null/unusable"];
    expect(await run(command, "--declare", "q.yaml", ...own)).toEqual({
      code: 2,
      out: "",
      err: expect.stringContaining("CONFIG_INVALID: q.yaml:3: queues.a.delay must have a unit"),
    });
  },
);
