/** Tests the memory and round-trip checks of `kqueuey doctor`. */
import { expect, test } from "vitest";
import { memoryOf, readingOf, roundTripsOf } from "./readings.ts";

const MIB = 1_048_576;

function memory(limit: number, { held = 100, budget = 768, heap = 500 } = {}) {
  const lines = [
    `kqueuey_memory_limit_bytes ${limit * MIB}`,
    `process_resident_memory_bytes ${held * MIB}`,
    `kqueuey_memory_budget_bytes ${budget * MIB}`,
    `kqueuey_heap_limit_bytes ${heap * MIB}`,
  ];
  return memoryOf(readingOf(lines.join("\n")), "node 1");
}

test("memory is compared with what the node takes, what Node may take, and what it holds", () => {
  expect(memory(1_024)).toEqual({
    level: "fine",
    where: "node 1",
    what: "holds 100 MiB of memory and may have 1,024 MiB",
  });
  expect(memory(512)).toMatchObject({
    level: "look",
    next: "give it 960 MiB, or lower recentBodiesBytesMax and proposedBytesMax",
  });
  expect(memory(1_024, { heap: 4_096 })).toMatchObject({
    level: "look",
    next: "leave --max-old-space-size out of NODE_OPTIONS, or set it to 512",
  });
  expect(memory(1_024, { held: 1_000 })?.level).toBe("act");
  expect(memoryOf(readingOf("process_resident_memory_bytes 5"), "node 1")).toBeUndefined();
});

test("the way to the nearest majority counts, not that to the last node", () => {
  const ways = (...ms: number[]) =>
    ms.map((each, at) => `kqueuey_peer_round_trip_seconds{peer="${at + 2}"} ${each / 1_000}`);
  expect(roundTripsOf(ways(80, 0.5).join("\n"), "node 1")).toEqual({
    level: "fine",
    where: "node 1",
    what: "reaches node 3 in 0.5 ms, node 2 in 80.0 ms, there and back",
  });
  expect(roundTripsOf(ways(80, 35).join("\n"), "node 1")?.level).toBe("look");
  expect(roundTripsOf(ways(0.5, 80, 80, 0.5).join("\n"), "node 1")?.level).toBe("fine");
  expect(roundTripsOf("", "node 1")).toBeUndefined();
});
