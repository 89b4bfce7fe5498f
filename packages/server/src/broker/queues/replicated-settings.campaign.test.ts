/** Tests the replicated settings and their in-memory test double. */
import { encodeUtf8 } from "@kqueuey/base";
import { afterEach, expect, test, vi } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { nodeHost } from "../../host/node-host.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { CallAborter } from "../call-signal.ts";
import { memorySettings } from "../settings/cluster-settings.ts";
import { ReplicatedSettings } from "./replicated-settings.ts";

test("a setting is replicated to all nodes, survives a restart and is not listed as a queue", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { leader, follower } = cluster;
  let notifications = 0;
  follower.settings.onChange(() => {
    notifications += 1;
  });
  expect(await leader.settings.put("keys/one", "1")).toBe(true);
  expect(await leader.settings.put("keys/two", "2")).toBe(true);
  expect(await leader.settings.put("keys/one", "1b")).toBe(true);
  cluster.advance(1_000);
  const both = [
    { name: "keys/one", value: "1b" },
    { name: "keys/two", value: "2" },
  ];
  expect(follower.settings.list("keys/")).toEqual(both);
  expect(follower.settings.get("keys/two")).toBe("2");
  await expect.poll(() => notifications).toBeGreaterThan(0);

  const call = { principal: "tester", signal: new CallAborter() };
  await leader.broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  await leader.broker.createQueue(call, "-q", { attributes: {}, extra: {}, tags: {} });
  for (const prefix of ["", "/", "/keys"]) {
    const names = await leader.broker.listQueues(call, { prefix, after: "", limit: 10 });
    expect(names).toEqual(prefix === "" ? ["-q", "q"] : []);
  }
  cluster.crash(follower);
  cluster.restart(follower);
  cluster.advance(1_000);
  expect(follower.settings.list("")).toEqual(both);
});

test.each([
  ["replicated", () => new MemoryCluster().node.settings],
  ["in-memory", memorySettings],
])(
  "%s settings support compare-and-set, and a deleted setting can be set again",
  async (_, make) => {
    const settings = make();
    let notifications = 0;
    const stop = settings.onChange(() => {
      notifications += 1;
    });
    expect(await settings.put("level", "1", { from: undefined })).toBe(true);
    expect(await settings.put("level", "2", { from: undefined })).toBe(false);
    expect(await settings.put("level", "3", { from: "2" })).toBe(false);
    expect(await settings.put("level", "2", { from: "1" })).toBe(true);
    expect(settings.get("level")).toBe("2");
    expect(await settings.put("other", "2", { from: "1" })).toBe(false);
    expect(await settings.delete("level")).toBe(true);
    expect(await settings.delete("level")).toBe(false);
    expect(settings.get("level")).toBeUndefined();
    expect(await settings.put("level", "1", { from: undefined })).toBe(true);
    expect(await settings.put("a", "b")).toBe(true);
    expect(settings.list("").map(({ name }) => name)).toEqual(["a", "level"]);
    expect(settings.list("l")).toEqual([{ name: "level", value: "1" }]);
    await expect.poll(() => notifications).toBeGreaterThan(0);
    stop();
    const before = notifications;
    expect(await settings.delete("a")).toBe(true);
    expect(notifications).toBe(before);
  },
);

test("invalid setting names and empty or oversized values are rejected", async () => {
  const settings = new ReplicatedSettings(new MemoryCluster().node.engine, nodeHost);
  const fits = (name: string, value: string): Promise<boolean> => settings.put(name, value);
  expect(await fits("n".repeat(200), "x".repeat(16_384))).toBe(true);
  await expect(fits("n".repeat(201), "x")).rejects.toThrow("is not a valid setting name");
  await expect(fits("n", "x".repeat(16_385))).rejects.toThrow("has 16385 bytes");
  await expect(fits("n", "")).rejects.toThrow("has 0 bytes");
  await expect(settings.put("no name", "1")).rejects.toThrow(
    '"no name" is not a valid setting name',
  );
  await expect(settings.put("big", "x".repeat(20_000))).rejects.toThrow("has 20000 bytes");
});

afterEach(() => {
  // Otherwise vitest restores the mocks after this file, which reinstalls the fake timers for later files.
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** Resolves in the next event-loop iteration, after the change listeners have run. */
function nextIteration(): Promise<"later"> {
  return new Promise((resolve) => setImmediate(() => resolve("later")));
}

/** Resolves with the promise's value if it settles within this event-loop iteration, otherwise with "later". */
function ifImmediate<T>(pending: Promise<T>): Promise<T | "later"> {
  return Promise.race([pending, nextIteration()]);
}

test("concurrent writes on a follower resolve without a heartbeat, although one replaces the other", async () => {
  const { leader, follower } = new MemoryCluster({ nodes: 3 });
  await leader.settings.put("a", "1");
  await Promise.all(["2", "3"].map((value) => follower.settings.put("a", value)));
  expect(follower.settings.get("a")).toBe("3");
});

test("a write on a follower resolves once it is applied locally, or after 5 s at most", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const cluster = new MemoryCluster({ nodes: 3 });
  // The timeout uses the fake timers, so that it can expire without advancing the cluster's virtual time.
  vi.spyOn(cluster.host, "after").mockImplementation(nodeHost.after);
  const { leader, follower } = cluster;
  // The follower's requests to catch up get no reply, so it learns of commits only from heartbeats.
  const call = follower.engine.call.bind(follower.engine);
  vi.spyOn(follower.engine, "call").mockImplementation((group, request, done) =>
    request.kind === "catchUp" ? 0 : call(group, request, done),
  );
  const { settings } = follower;
  await leader.settings.put("a", "1");
  cluster.advance(200);
  await nextIteration();
  const put = settings.put("a", "2").then(() => settings.get("a"));
  expect([await ifImmediate(put), await ifImmediate(put)]).toEqual(["later", "later"]);
  cluster.advance(200);
  expect(await put).toBe("2");
  const get = vi.spyOn(settings, "get").mockReturnValue("2");
  const set = vi.spyOn(globalThis, "setTimeout");
  const cleared = vi.spyOn(globalThis, "clearTimeout");
  const removed = settings.delete("a");
  expect(await ifImmediate(removed)).toBe("later");
  get.mockReset();
  await leader.settings.put("b", "1");
  cluster.advance(200);
  expect(await ifImmediate(removed)).toBe(true);
  const timeoutCall = set.mock.calls.findIndex(([, ms]) => ms === 5_000);
  expect(cleared, "the timeout is cleared, so it cannot delay shutdown").toHaveBeenCalledWith(
    set.mock.results[timeoutCall]?.value,
  );
  for (const spy of [set, cleared]) spy.mockRestore();
  get.mockClear();
  await leader.settings.put("b", "2");
  cluster.advance(200);
  await nextIteration();
  expect(get).not.toHaveBeenCalled();

  const notApplied = settings.put("b", "3");
  await nextIteration();
  vi.advanceTimersByTime(4_999);
  expect(await ifImmediate(notApplied)).toBe("later");
  vi.advanceTimersByTime(1);
  expect(await ifImmediate(notApplied)).toBe(true);
});

test("a write on the leader resolves immediately, even if it changes nothing", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const { settings } = new MemoryCluster().node;
  expect([
    await ifImmediate(settings.put("a", "1")),
    await ifImmediate(settings.put("a", "1")),
    await ifImmediate(settings.put("a", "2", { from: "3" })),
    await ifImmediate(settings.put("a", "2", { from: undefined })),
    await ifImmediate(settings.delete("a")),
  ]).toEqual([true, true, false, false, true]);
});

test("a change on the leader does not wait for a value that a concurrent change has replaced", async () => {
  const { settings } = new MemoryCluster().node;
  await settings.put("a", "1");
  const puts = Promise.all([settings.put("a", "2"), settings.put("a", "3")]);
  expect(await ifImmediate(puts)).toEqual([true, true]);
});

test("listeners are notified once per batch of changes, and not for other commands", async () => {
  const { broker, settings } = new MemoryCluster().node;
  const call = { principal: "tester", signal: new CallAborter() };
  await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  let notifications = 0;
  settings.onChange(() => {
    notifications += 1;
  });
  const countNotifications = async (act: () => Promise<unknown>): Promise<number> => {
    await nextIteration();
    notifications = 0;
    await act();
    await nextIteration();
    return notifications;
  };
  const message = { body: encodeUtf8("a"), attributes: [] };
  expect([
    await countNotifications(() => settings.put("a", "1")),
    await countNotifications(() => Promise.all([settings.put("a", "2"), settings.put("b", "1")])),
    await countNotifications(() => broker.send(call, "q", [message])),
    await countNotifications(() => settings.delete("none")),
    await countNotifications(() => settings.delete("a")),
  ]).toEqual([1, 1, 0, 0, 1]);
});

test("in-memory settings notify listeners of each change, and only of changes", async () => {
  const settings = memorySettings();
  let notifications = 0;
  settings.onChange(() => {
    notifications += 1;
  });
  await settings.put("a", "1");
  await settings.delete("none");
  expect(notifications).toBe(1);
  await settings.delete("a");
  expect(notifications).toBe(2);
});

test("writes fail without a leader, and a delete with an invalid name is rejected", async () => {
  const { engine } = new MemoryCluster().node;
  const settings = new ReplicatedSettings(engine, nodeHost);
  await expect(settings.delete("no name")).rejects.toThrow('"no name" is not a valid setting name');
  await settings.put("a", "1");
  const spy = new EngineSpy(engine);
  spy.stub = () => ({ kind: "failed", code: "UNAVAILABLE", message: "no leader" });
  for (const change of [
    () => settings.put("a", "2"),
    () => settings.put("a", "2", { from: undefined }),
    () => settings.put("a", "2", { from: "1" }),
    () => settings.delete("a"),
  ]) {
    await expect(change()).rejects.toThrow("no leader");
  }
});
