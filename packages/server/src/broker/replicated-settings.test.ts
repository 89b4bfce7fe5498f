/** Tests the replicated settings and their in-memory test double. */
import { encodeUtf8 } from "@kqueuey/base";
import { afterEach, expect, test, vi } from "vitest";
import { HeardEngine } from "../testing/heard-engine.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { CallAborter } from "./call-signal.ts";
import { memorySettings } from "./cluster-settings.ts";
import { ReplicatedSettings } from "./replicated-settings.ts";

test("a setting is known on all nodes, also after a restart, and is no queue to anybody", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { leader, follower } = cluster;
  let told = 0;
  follower.settings.onChange(() => {
    told += 1;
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
  await expect.poll(() => told).toBeGreaterThan(0);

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
  ["a cluster", () => new MemoryCluster().node.settings],
  ["a test", memorySettings],
])(
  "in %s a change on a condition is made once, and what was removed can be set again",
  async (_, make) => {
    const settings = make();
    let told = 0;
    const stop = settings.onChange(() => {
      told += 1;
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
    await expect.poll(() => told).toBeGreaterThan(0);
    stop();
    const before = told;
    expect(await settings.delete("a")).toBe(true);
    expect(told).toBe(before);
  },
);

test("a setting has a name and a value of some length", async () => {
  const settings = new ReplicatedSettings(new MemoryCluster().node.engine);
  const fits = (name: string, value: string): Promise<boolean> => settings.put(name, value);
  expect(await fits("n".repeat(200), "x".repeat(16_384))).toBe(true);
  await expect(fits("n".repeat(201), "x")).rejects.toThrow("can't name a setting");
  await expect(fits("n", "x".repeat(16_385))).rejects.toThrow("has 16385 bytes");
  await expect(fits("n", "")).rejects.toThrow("has 0 bytes");
  await expect(settings.put("no name", "1")).rejects.toThrow(`"no name" can't name a setting`);
  await expect(settings.put("big", "x".repeat(20_000))).rejects.toThrow("has 20000 bytes");
});

afterEach(() => {
  // Otherwise vitest restores the mocks after this file, which reinstalls the fake timers for later files.
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** Resolves in the next event-loop iteration, after the change listeners have run. */
function turn(): Promise<"later"> {
  return new Promise((resolve) => setImmediate(() => resolve("later")));
}

/** Resolves with the promise's value if it settles within this event-loop iteration, otherwise with "later". */
function atOnce<T>(answer: Promise<T>): Promise<T | "later"> {
  return Promise.race([answer, turn()]);
}

test("who changes a setting has the answer when this node knows it, and after 5 s if it hears nothing", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const cluster = new MemoryCluster({ nodes: 3 });
  const { leader, follower } = cluster;
  const { settings } = follower;
  await leader.settings.put("a", "1");
  cluster.advance(200);
  await turn();
  const put = settings.put("a", "2").then(() => settings.get("a"));
  expect([await atOnce(put), await atOnce(put)]).toEqual(["later", "later"]);
  cluster.advance(200);
  expect(await put).toBe("2");
  const get = vi.spyOn(settings, "get").mockReturnValue("2");
  const set = vi.spyOn(globalThis, "setTimeout");
  const cleared = vi.spyOn(globalThis, "clearTimeout");
  const removed = settings.delete("a");
  expect(await atOnce(removed)).toBe("later");
  get.mockReset();
  await leader.settings.put("b", "1");
  cluster.advance(200);
  expect(await atOnce(removed)).toBe(true);
  const patience = set.mock.calls.findIndex(([, ms]) => ms === 5_000);
  expect(cleared, "a node that ends need not wait").toHaveBeenCalledWith(
    set.mock.results[patience]?.value,
  );
  for (const spy of [set, cleared]) spy.mockRestore();
  get.mockClear();
  await leader.settings.put("b", "2");
  cluster.advance(200);
  await turn();
  expect(get).not.toHaveBeenCalled();

  const unheard = settings.put("b", "3");
  await turn();
  vi.advanceTimersByTime(4_999);
  expect(await atOnce(unheard)).toBe("later");
  vi.advanceTimersByTime(1);
  expect(await atOnce(unheard)).toBe(true);
});

test("a leader answers at once, also when nothing was changed", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const { settings } = new MemoryCluster().node;
  expect([
    await atOnce(settings.put("a", "1")),
    await atOnce(settings.put("a", "1")),
    await atOnce(settings.put("a", "2", { from: "3" })),
    await atOnce(settings.put("a", "2", { from: undefined })),
    await atOnce(settings.delete("a")),
  ]).toEqual([true, true, false, false, true]);
});

test("listeners are told once of changes that come together, and of nothing else", async () => {
  const { broker, settings } = new MemoryCluster().node;
  const call = { principal: "tester", signal: new CallAborter() };
  await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  let told = 0;
  settings.onChange(() => {
    told += 1;
  });
  const toldOf = async (act: () => Promise<unknown>): Promise<number> => {
    await turn();
    told = 0;
    await act();
    await turn();
    return told;
  };
  const message = { body: encodeUtf8("a"), attributes: [] };
  expect([
    await toldOf(() => settings.put("a", "1")),
    await toldOf(() => Promise.all([settings.put("a", "2"), settings.put("b", "1")])),
    await toldOf(() => broker.send(call, "q", [message])),
    await toldOf(() => settings.delete("none")),
    await toldOf(() => settings.delete("a")),
  ]).toEqual([1, 1, 0, 0, 1]);
});

test("settings of a test tell of each change, and of nothing else", async () => {
  const settings = memorySettings();
  let told = 0;
  settings.onChange(() => {
    told += 1;
  });
  await settings.put("a", "1");
  await settings.delete("none");
  expect(told).toBe(1);
  await settings.delete("a");
  expect(told).toBe(2);
});

test("a change that no leader hears of fails, and so does one of a name that can't be", async () => {
  const { engine } = new MemoryCluster().node;
  const settings = new ReplicatedSettings(engine);
  await expect(settings.delete("no name")).rejects.toThrow(`"no name" can't name a setting`);
  await settings.put("a", "1");
  const heard = new HeardEngine(engine);
  heard.answer = () => ({ kind: "failed", code: "UNAVAILABLE", message: "no leader" });
  for (const change of [
    () => settings.put("a", "2"),
    () => settings.put("a", "2", { from: undefined }),
    () => settings.put("a", "2", { from: "1" }),
    () => settings.delete("a"),
  ]) {
    await expect(change()).rejects.toThrow("no leader");
  }
});
