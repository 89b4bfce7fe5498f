/** Tests the thresholds of a node's checks, and that the alert rules agree with them. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { Histogram } from "../metrics/histogram.ts";
import { findingsOf, LARGEST_PER_FREE_MAX, NODE_CHECKS } from "./node-checks.ts";
import { loopUtilizationOf, type MemoryFacts, type NodeFacts } from "./node-facts.ts";
import type { Sample } from "./node-history.ts";

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const HOUR_MS = 3_600_000;

function sample(
  atMs: number,
  { fast = 0, slow = 0, active = 0, result = 0, history = 0 } = {},
): Sample {
  const syncTimes = new Histogram();
  for (let count = 0; count < fast + slow; count++) syncTimes.observe(count < fast ? 100 : 101);
  const evictions = new Map(Object.entries({ result, history }));
  return { atMs, syncTimes, loop: { active, idle: atMs - active }, evictions };
}

const MEMORY: MemoryFacts = {
  resident: 100 * MIB,
  limit: 1_000 * MIB,
  estimate: 768 * MIB,
  heap: 50 * MIB,
  heapLimit: 500 * MIB,
  state: 0,
  stateLimit: 200 * MIB,
  deadLetters: 0,
};
const CLUSTER = { roundTrips: [{ peer: 2, ms: 1 }], backupAgeMs: 0, areBackupsFailing: false };
const HEALTHY: NodeFacts = {
  uptimeMs: HOUR_MS,
  wallMs: 2 * HOUR_MS,
  copies: { backlogs: [], lastDrops: [] },
  now: sample(HOUR_MS, { fast: 1 }),
  past: [sample(0)],
  freeBytes: 100 * GIB,
  largest: [],
  memory: MEMORY,
  longestIterationMs: 0,
  scrub: { progress: 1, passes: 1, corruptEntries: 0 },
  erasureOverdueMs: 0,
  cutPeers: [],
  lags: [{ peer: 2, group: 0, entries: 0 }],
  cluster: CLUSTER,
  diagnoses: { failingCalls: [], memoryHolders: [] },
};

function problemsOf(facts: Partial<NodeFacts>) {
  return findingsOf(1, { ...HEALTHY, ...facts }).filter(({ next }) => next !== undefined);
}

const memory = (changes: Partial<MemoryFacts>) => ({ memory: { ...MEMORY, ...changes } });
const roundTrips = (...all: number[]) => ({
  cluster: { ...CLUSTER, roundTrips: all.map((ms, at) => ({ peer: at + 2, ms })) },
});

test("a healthy leader passes every check, and says for how long it has had evidence", () => {
  expect(findingsOf(1, HEALTHY)).toEqual(
    Object.keys(NODE_CHECKS)
      .filter((kind) => !kind.startsWith("copies."))
      .map((kind) => ({
        kind,
        severity: "ok",
        subject: kind === "backup.old" ? "cluster" : "node 1",
        what: expect.any(String),
        evidenceMs: HOUR_MS,
      })),
  );
});

// Each state is at its threshold with an excess of 0, and just beyond it with an excess of 1.
test.each<readonly [string, string, (excess: number) => Partial<NodeFacts>]>([
  ["disk.low", "warning", (excess) => ({ freeBytes: 2 * GIB - excess })],
  [
    "disk.low",
    "warning",
    (excess) => ({ largest: [{ kind: "queue", name: "q", bytes: 400 * GIB + excess }] }),
  ],
  ["disk.unresponsive", "warning", (excess) => (excess > 0 ? { freeBytes: undefined } : {})],
  ["disk.slow", "warning", (excess) => ({ now: sample(HOUR_MS, { slow: 4 + excess }) })],
  [
    "disk.slow",
    "warning",
    (excess) => ({ now: sample(HOUR_MS, { fast: 990 - excess, slow: 10 }) }),
  ],
  [
    "scrub.corruption",
    "ok",
    (excess) => ({ scrub: { progress: 1, passes: 1, corruptEntries: excess } }),
  ],
  ["erasure.late", "warning", (excess) => ({ erasureOverdueMs: 48 * HOUR_MS + excess })],
  ["loop.stalled", "warning", (excess) => ({ longestIterationMs: 500 + excess })],
  ["memory.high", "critical", (excess) => memory({ resident: 900 * MIB + excess })],
  ["heap.high", "warning", (excess) => memory({ heap: 400 * MIB + excess })],
  ["budget.high", "warning", (excess) => memory({ state: 140 * MIB + excess })],
  ["dead_letters.large", "warning", (excess) => memory({ deadLetters: 50 * MIB + excess })],
  [
    "copies.waiting",
    "warning",
    (excess) => ({
      copies: {
        backlogs: [{ labels: { topic: "t", queue: "q" }, oldestAgeMs: 59_999 + excess }],
        lastDrops: [],
      },
    }),
  ],
  [
    "copies.dropped",
    "warning",
    (excess) => ({ copies: { backlogs: [], lastDrops: [["t", HOUR_MS + excess]] } }),
  ],
  ["memory.overcommitted", "warning", (excess) => memory({ estimate: 1_000 * MIB + excess })],
  ["memory.overcommitted", "warning", (excess) => memory({ heapLimit: 1_000 * MIB + excess })],
  [
    "records.evicted",
    "warning",
    (excess) => ({ now: sample(HOUR_MS, { history: 9, result: excess }) }),
  ],
  ["peer.cut", "warning", (excess) => ({ cutPeers: excess > 0 ? [3] : [] })],
  ["peer.distant", "warning", (excess) => roundTrips(80, 1, 80, 20 + excess)],
  [
    "peer.lagging",
    "warning",
    (excess) => ({ lags: [{ peer: 2, group: 1, entries: 100_000 + excess }] }),
  ],
  [
    "backup.old",
    "ok",
    (excess) => ({ cluster: { ...CLUSTER, backupAgeMs: 26 * HOUR_MS + excess } }),
  ],
])("%s is found only beyond its threshold, with the severity %s", (kind, severity, state) => {
  expect(problemsOf(state(0))).toEqual([]);
  expect(problemsOf(state(1))).toMatchObject([{ kind, severity }]);
});

test("a nearly full disk is reported with its largest queues and topics", () => {
  const largest = [
    { kind: "queue", name: "orders.fifo", bytes: GIB },
    { kind: "topic", name: "events", bytes: 3 * MIB },
  ] as const;
  expect(problemsOf({ freeBytes: GIB / 2, largest })[0]?.what).toBe(
    "0.5 GiB of free disk space; the most bytes are in queue orders.fifo (1.0 GiB), topic events (3 MiB)",
  );
});

test("a disk is judged by the last five minutes, and not at all if they have no fsync", () => {
  const slowDisk = (past: Sample, now: Sample) =>
    findingsOf(1, { ...HEALTHY, past: [sample(0), past], now }).find(
      ({ kind }) => kind === "disk.slow",
    );
  const before = sample(HOUR_MS - 300_000, { fast: 5_000, slow: 50 });
  expect(slowDisk(before, sample(HOUR_MS, { fast: 5_000, slow: 55 }))?.severity).toBe("warning");
  expect(slowDisk(before, sample(HOUR_MS, { fast: 5_001, slow: 50 }))?.severity).toBe("ok");
  expect(slowDisk(before, { ...before, atMs: HOUR_MS })).toBeUndefined();
});

test("the evictions that a restarted node replays are not reported again", () => {
  const starting = { ...sample(0), evictions: undefined };
  expect(problemsOf({ past: [starting], now: sample(9_000, { result: 7 }) })).toEqual([]);
});

test("a cluster without a backup gets a note, whose advice depends on its automatic backups", () => {
  const noteOf = (areBackupsFailing: boolean) =>
    problemsOf({ cluster: { ...CLUSTER, backupAgeMs: undefined, areBackupsFailing } });
  expect(noteOf(false)).toMatchObject([
    { severity: "ok", next: expect.stringContaining("backupTo") },
  ]);
  expect(noteOf(true)).toMatchObject([{ next: "resolve the warnings about automatic backups" }]);
});

test("the utilization of the event loop covers at least five seconds", () => {
  const now = sample(11_000, { active: 1_100 });
  expect(loopUtilizationOf({ ...HEALTHY, now, past: [sample(0), sample(10_000)] })).toBe(0.1);
  expect(loopUtilizationOf({ ...HEALTHY, now, past: [sample(10_000)] })).toBeUndefined();
});

const RULES: { groups: { rules: { alert: string; expr: string }[] }[] } = parse(
  readFileSync(new URL("../../../../../deploy/prometheus/alerts.yaml", import.meta.url), "utf8"),
);
const EXPRESSIONS = new Map(
  RULES.groups.flatMap(({ rules }) =>
    rules.map(({ alert, expr }) => [alert, expr.trim().replaceAll(/\s+/g, " ")]),
  ),
);

/** The checks whose alerts use raw metrics, with the expression that has the check's threshold. */
const RAW_ALERTS: readonly (readonly [string, string, (threshold: number) => string])[] = [
  [
    "disk.low",
    "KQueueyDiskFillsUp",
    (bytes) =>
      `kqueuey_disk_free_bytes < ${bytes / GIB} * 2^30 or kqueuey_disk_free_bytes < max without (kind, name) (kqueuey_largest_stored_bytes) / ${LARGEST_PER_FREE_MAX} or predict_linear(kqueuey_disk_free_bytes[1h], 4 * 3600) < 0`,
  ],
  [
    "memory.high",
    "KQueueyMemoryShort",
    (part) => `process_resident_memory_bytes{job="kqueuey"} > ${part} * kqueuey_memory_limit_bytes`,
  ],
  [
    "heap.high",
    "KQueueyHeapHigh",
    (part) => `kqueuey_heap_used_bytes > ${part} * kqueuey_heap_limit_bytes`,
  ],
  [
    "budget.high",
    "KQueueyJobMemoryHigh",
    (part) => `kqueuey_job_memory_bytes > ${part} * kqueuey_job_memory_limit_bytes`,
  ],
  [
    "dead_letters.large",
    "KQueueyDeadLettersPileUp",
    (part) =>
      `max by (job, cluster, namespace, service) (kqueuey_dead_letter_memory_bytes / kqueuey_job_memory_limit_bytes) > ${part}`,
  ],
  [
    "copies.waiting",
    "KQueueySubscriptionBacklog",
    (ms) =>
      `max by (job, cluster, namespace, service, topic, queue) (kqueuey_subscription_oldest_seconds) > ${ms / 1_000}`,
  ],
  [
    "memory.overcommitted",
    "KQueueyMemoryLimitLow",
    () =>
      "kqueuey_memory_limit_bytes < kqueuey_memory_budget_bytes or kqueuey_memory_limit_bytes < kqueuey_heap_limit_bytes",
  ],
];

test.each(RAW_ALERTS)("%s has the threshold of the alert %s", (kind, alert, expression) => {
  expect(EXPRESSIONS.get(alert)).toBe(expression(NODE_CHECKS[kind]?.threshold ?? Number.NaN));
});

test("every check has exactly one alert, and the alerts name only existing checks", () => {
  const named = [...EXPRESSIONS.values()].flatMap(
    (expr) => /\bkqueuey_finding\{finding=~?"([^"]+)"/.exec(expr)?.[1]?.split("|") ?? [],
  );
  // KQueueyCallsFail counts the failing calls, KQueueyJobMemoryHigh covers the backlogs, and corruption that the node
  // cannot repair is a condition. KQueueyCopiesDropped ends half an hour before the finding does.
  const indirect = ["calls.failing", "backlogs.large", "scrub.corruption", "copies.dropped"];
  expect([...named, ...RAW_ALERTS.map(([kind]) => kind), ...indirect].sort()).toEqual(
    Object.keys(NODE_CHECKS).sort(),
  );
});
