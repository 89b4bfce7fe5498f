/** Follows "Recover a stopped group" in docs/operate/disaster-recovery.md, with a bug planted in real processes. */
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

/** Makes this test's processes throw when they store the slot or queue "faulty" within the named function. */
function plantBug(within: string): void {
  const bug = `
  Error.stackTraceLimit = 50;
  Map.prototype.set = new Proxy(Map.prototype.set, {
    apply(set, map, args) {
      const error = args[0] === "faulty" ? new RangeError("planted") : undefined;
      if (error?.stack.includes("${within} (")) throw error;
      return Reflect.apply(set, map, args);
    },
  });`;
  vi.stubEnv("NODE_OPTIONS", `--import=data:text/javascript,${encodeURIComponent(bug)}`);
  onTestFinished(() => void vi.unstubAllEnvs());
}

test("the messages of a stopped group are recovered by the release that has the bug", async () => {
  plantBug("applyEntry");
  const source = await startCluster();
  const flags = ["--endpoint", source.url(1)];
  await run(["queue", "create", "orders", ...flags]);
  await run(["send", "orders", "confirmed", ...flags]);
  const leader = await source.leader({ queue: "orders" });
  const refused = await run(["send", "orders", "unconfirmed", "--slot", "faulty", ...flags], "", 4);
  expect(refused.output).toContain("has stopped after an internal error");
  await until(async () => (await source.conditions(leader)).includes("replica.stopped"), {
    what: "the condition",
  });
  await run(["queue", "create", "mails", ...flags]);
  await run(["send", "mails", "later", ...flags]);
  const entry = /replica\.failed .*?entry=(\d+)/.exec(source.program(leader).output)?.[1];
  await Promise.all(source.running.map((id) => source.kill(id)));

  const verified = await run(["verify", source.node(leader).directory], "", 2);
  expect(verified.stdout).toContain(`cannot apply entry ${entry} (RangeError: planted)`);
  const file = join(source.folder, "saved.kq");
  const directories = source.nodes.map(({ directory }) => directory);
  const exported = await run(["recover", ...directories, "--to", file], "", 5);
  expect(exported.stdout).toMatch(new RegExp(`missing: .* ${entry}\\b.*orders`));

  const target = await prepareCluster({ nodes: 1 });
  await run(["restore", file, ...identityFlags(target, 1)]);
  target.start(1);
  await target.leader();
  const receive = async (queue: string): Promise<string> =>
    (await run(["receive", queue, "--max", "10", "--json", "--endpoint", target.url(1)])).stdout;
  expect((await receive("orders")).match(/\w*confirmed/g)).toEqual(["confirmed"]);
  expect(await receive("mails")).toContain('"later"');
});

test("a single node runs without a group whose checkpoint throws, which is exported only with --empty", async () => {
  plantBug("finishLoad");
  const cluster = await startCluster({ nodes: 1 });
  const flags = ["--endpoint", cluster.url(1)];
  await run(["queue", "create", "orders", ...flags]);
  await run(["send", "orders", "stored", "--slot", "faulty", ...flags]);
  // A backup makes every group write a checkpoint, and reports the one that it cannot load.
  const backup = await run(["backup", join(cluster.folder, "backup.kq"), ...flags], "", 5);
  expect(backup.output).toContain("the state of group 1 cannot be loaded");
  await cluster.kill(1);
  cluster.start(1);
  await until(() => cluster.ready(1), { what: "the node to be ready" });
  await run(["queue", "create", "mails", ...flags]);
  await run(["send", "mails", "later", ...flags]);
  await cluster.kill(1);

  const recover = ["recover", cluster.node(1).directory, "--to", join(cluster.folder, "saved.kq")];
  expect((await run(recover, "", 2)).output).toContain("cannot load its checkpoint");
  expect((await run([...recover, "--empty"], "", 5)).stdout).toContain("1 message in 2 queues");
});

test("the tools export every message after an exception in group 0 has stopped the node", async () => {
  plantBug("applyEntry");
  const source = await startCluster({ nodes: 1 });
  const flags = ["--endpoint", source.url(1)];
  await run(["queue", "create", "orders", ...flags]);
  await run(["send", "orders", "confirmed", ...flags]);
  await run(["queue", "create", "faulty", "--timeout", "5s", ...flags], "", 4);
  await source.program(1).ended();

  const { directory } = source.node(1);
  const file = join(source.folder, "saved.kq");
  await run(["backup", file, "--timeout", "1s", ...flags], "", 4);
  expect((await run(["verify", directory], "", 2)).stdout).toMatch(
    /group 0 cannot apply entry \d+/,
  );
  const exported = await run(["recover", directory, "--to", file], "", 5);
  expect(exported.stdout).toMatch(/missing: .*the cluster's metadata/);

  const target = await prepareCluster({ nodes: 1 });
  await run(["restore", file, ...identityFlags(target, 1)]);
  target.start(1);
  await target.leader();
  expect((await run(["receive", "orders", "--endpoint", target.url(1)])).stdout).toContain(
    "confirmed",
  );
});

test("no tool reports success for a state of group 0 that cannot be loaded", async () => {
  plantBug("loadUnit");
  const source = await startCluster({ nodes: 1 });
  const flags = ["--endpoint", source.url(1)];
  const { directory } = source.node(1);
  const file = join(source.folder, "saved.kq");
  await run(["queue", "create", "faulty", ...flags]);
  await source.kill(1);
  // The queue is only in the log, so the directory loads but its export does not.
  expect((await run(["recover", directory, "--to", file], "", 2)).output).toContain(
    "cannot restore it",
  );

  source.start(1);
  await source.leader();
  expect((await run(["backup", file, ...flags], "", 5)).stdout).toContain(
    "group 0 cannot be loaded",
  );
  await source.kill(1);
  const restore = ["restore", file, ...identityFlags(await prepareCluster({ nodes: 1 }), 1)];
  for (const command of [["verify", directory], ["recover", directory, "--empty"], restore])
    expect((await run(command, "", 2)).output).toContain("group 0 cannot load its checkpoint");
});
