/** Tests the memory, round-trip, transit and scrub checks of `kqueuey doctor`. */
import { expect, test } from "vitest";
import {
  checkLinks,
  checkMemory,
  checkRoundTrips,
  checkScrub,
  checkTransit,
  parseMetrics,
} from "./metric-checks.ts";

const MIB = 1_048_576;

function memory(limit: number, { held: resident = 100, budget = 768, heap = 500 } = {}) {
  const lines = [
    `kqueuey_memory_limit_bytes ${limit * MIB}`,
    `process_resident_memory_bytes ${resident * MIB}`,
    `kqueuey_memory_budget_bytes ${budget * MIB}`,
    `kqueuey_heap_limit_bytes ${heap * MIB}`,
  ];
  return checkMemory(parseMetrics(lines.join("\n")), "node 1");
}

test("the memory check reports a problem when the budget or heap limit exceeds the memory limit, or resident memory nears it", () => {
  expect(memory(1_024)).toEqual({
    severity: "ok",
    where: "node 1",
    what: "uses 100 MiB of its 1,024 MiB memory limit",
  });
  expect(memory(512)).toMatchObject({
    severity: "warning",
    next: "raise the limit to 960 MiB, or lower recentBodiesBytesMax and proposedBytesMax",
  });
  expect(memory(1_024, { heap: 4_096 })).toMatchObject({
    severity: "warning",
    next: "remove --max-old-space-size from NODE_OPTIONS, or set it to 512",
  });
  expect(memory(1_024, { held: 1_000 })?.severity).toBe("critical");
  expect(checkMemory(parseMetrics("process_resident_memory_bytes 5"), "node 1")).toBeUndefined();
});

test("the transit check names the queues whose messages have waited for more than five seconds", () => {
  const series = (queue: string, seconds: number): string =>
    `kqueuey_queue_in_transit_messages{queue="${queue}"} 1200\nkqueuey_queue_in_transit_oldest_seconds{queue="${queue}"} ${seconds}\n`;
  expect(checkTransit(series("busy", 5), "node 1")).toBeUndefined();
  expect(checkTransit(series("busy", 5) + series("a.fifo", 42), "node 1")?.what).toMatch(
    /queues: 1,200 from a\.fifo for up to 42 ?s$/,
  );
});

test("the round-trip check warns only when the nearest quorum is slow, and ignores a distant minority", () => {
  const roundTrips = (...ms: number[]) =>
    ms.map((each, at) => `kqueuey_peer_round_trip_seconds{peer="${at + 2}"} ${each / 1_000}`);
  expect(checkRoundTrips(roundTrips(80, 0.5).join("\n"), "node 1")).toEqual({
    severity: "ok",
    where: "node 1",
    what: "round-trip times: node 3 0.5 ms, node 2 80.0 ms",
  });
  expect(checkRoundTrips(roundTrips(80, 35).join("\n"), "node 1")?.severity).toBe("warning");
  expect(checkRoundTrips(roundTrips(0.5, 80, 80, 0.5).join("\n"), "node 1")?.severity).toBe("ok");
  expect(checkRoundTrips("", "node 1")).toBeUndefined();
});

test("doctor names only the links that are cut", () => {
  const text = 'kqueuey_peer_link_cut{peer="2"} 0\nkqueuey_peer_link_cut{peer="3"} 1\n';
  expect(checkLinks(text, "node 1").map(({ what }) => what)).toEqual([
    "its link to node 3 is cut, although both nodes are running",
  ]);
});

test("doctor shows the scrub as information, with a note if it has found corruption", () => {
  const scrub = (progress: number, passes: number, corrupt = 0) => {
    const lines = [
      `kqueuey_scrub_progress_ratio ${progress}`,
      `kqueuey_scrub_passes_total ${passes}`,
      `kqueuey_scrub_corrupt_entries_total ${corrupt}`,
    ];
    return checkScrub(parseMetrics(lines.join("\n")), "node 1");
  };
  expect(scrub(0.999, 0)).toEqual({
    severity: "ok",
    where: "node 1",
    what: "its first scrub since it started has checked 99% of its stored messages",
  });
  expect(scrub(0.5, 1)?.what).toContain("periodic scrub has checked 50%");
  expect(scrub(1, 1, 2)).toMatchObject({
    severity: "ok",
    what: expect.stringMatching(/checked all .* found since it started: 2/),
    next: expect.stringContaining("check the disk"),
  });
  expect(checkScrub(parseMetrics(""), "a node without metrics")).toBeUndefined();
});
