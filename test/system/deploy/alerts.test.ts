/** Evaluates the alert rules and the dashboard's queries on synthetic series with `promtool test rules`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { listAt, textAt } from "../harness/rpc.ts";
import { scrapedService } from "./manifests.ts";
import { DEPLOY, evaluate, expectation, type Series } from "./promtool.ts";

/** A metric with optional labels, and its values in promtool's notation, one per minute. */
type Metrics = Readonly<Record<string, string>>;

const FOLLOWER = {
  up: "1x30",
  kqueuey_leader: "0x30",
  'kqueuey_finding finding="disk.slow"': "0x30",
  'kqueuey_condition condition="auth.open"': "1x30",
  'kqueuey_condition condition="peers.plaintext"': "1x30",
};
const LEADER = { ...FOLLOWER, kqueuey_leader: "1x30" };
const DOWN = { up: "1x5 0x25", kqueuey_leader: "0x5 stale" };
const GONE = { up: "1x5 stale", kqueuey_leader: "0x5 stale" };
const OLD_MESSAGE = { 'kqueuey_queue_oldest_seconds queue="q"': "4000x30" };
const GROUP = {
  'kqueuey_group_leader group="1"': "1x30",
  'kqueuey_group_has_leader group="1"': "1x30",
  'kqueuey_group_replicas_wanted group="1"': "3x30",
  'kqueuey_group_replicas_ready group="1"': "3x30",
  'kqueuey_group_moving group="1"': "0x30",
};
const DEAD_LETTERS = finding("dead_letters");
const AVAILABLE = 'kqueuey_queue_messages queue="q",state="available"';

/** Returns the series of a finding about a queue. */
function finding(kind: string, values = "1x30", queue = "q"): Metrics {
  return { [`kqueuey_queue_finding queue="${queue}",finding="${kind}"`]: values };
}

/** Returns the series of a cluster whose targets have the label `label` with the value `id`. */
function cluster(label: string, id: string, nodes: readonly Metrics[]): Series[] {
  return nodes.flatMap((metrics, at) =>
    Object.entries(metrics).map(([metric, values]) => {
      const [name, ...own] = metric.split(" ");
      const labels = ['job="kqueuey"', `${label}="${id}"`, `instance="${id}${at}"`, ...own];
      return { series: `${name}{${labels.join(",")}}`, values };
    }),
  );
}

/** The nodes of one cluster, and all alerts that must fire for it. */
const SITUATIONS: readonly (readonly [string, readonly Metrics[], readonly string[]])[] = [
  ["a healthy cluster without authentication", [LEADER, FOLLOWER, FOLLOWER], []],
  ["a lost quorum", [FOLLOWER, DOWN, DOWN], ["KQueueyWithoutLeader", "KQueueyNodeDown"]],
  [
    "a cluster whose nodes are all down",
    [DOWN, DOWN, DOWN],
    ["KQueueyClusterDown", "KQueueyNodeDown"],
  ],
  ["a cluster whose pods are all gone", [GONE, GONE, GONE], ["KQueueyClusterMissing"]],
  [
    "a pending pod",
    [{ ...LEADER, 'kqueuey_peer_up peer="3"': "1x5 0x25" }, FOLLOWER, GONE],
    ["KQueueyPeerDown"],
  ],
  [
    "a node that reports no findings",
    [LEADER, { up: "1x30", kqueuey_leader: "0x30" }],
    ["KQueueyNodeNotJudged"],
  ],
  [
    "a leader that cannot judge the queues",
    [{ ...LEADER, ...finding("unknown", "1x30", "") }],
    ["KQueueyNodeNotJudged"],
  ],
  ["a single queue that cannot be judged", [{ ...LEADER, ...finding("unknown") }], []],
  [
    "a slow disk",
    [{ ...LEADER, 'kqueuey_finding finding="disk.slow"': "1x30" }],
    ["KQueueySlowDisk"],
  ],
  [
    "a cut link",
    [{ ...LEADER, 'kqueuey_finding finding="peer.cut",peer="2"': "1x30" }],
    ["KQueueyFinding"],
  ],
  [
    "a follower that lags",
    [{ ...LEADER, 'kqueuey_finding finding="peer.lagging",peer="2"': "1x30" }],
    ["KQueueyFollowerBehind"],
  ],
  [
    "a queue that holds five times the free disk space",
    [
      {
        ...LEADER,
        kqueuey_disk_free_bytes: "1e10x30",
        'kqueuey_largest_stored_bytes kind="queue",name="q"': "5e10x30",
      },
    ],
    ["KQueueyDiskFillsUp"],
  ],
  [
    "a late erasure",
    [{ ...LEADER, 'kqueuey_finding finding="erasure.late"': "1x30" }],
    ["KQueueyErasureLate"],
  ],
  ["an old backlog", [{ ...LEADER, ...OLD_MESSAGE, [AVAILABLE]: "1x30" }], ["KQueueyMessagesWait"]],
  ["an old message that is in flight", [{ ...LEADER, ...OLD_MESSAGE, [AVAILABLE]: "0x30" }], []],
  [
    "paused jobs under a retention period",
    [{ ...LEADER, ...finding("paused_groups") }],
    ["KQueueyPausedJobsExpire"],
  ],
  ["a dead letter", [{ ...LEADER, ...DEAD_LETTERS }], ["KQueueyDeadLetters"]],
  [
    "few dead letters that take a third of a follower's memory budget",
    [
      { ...LEADER, ...DEAD_LETTERS },
      {
        ...FOLLOWER,
        kqueuey_dead_letter_memory_bytes: "700000x30",
        kqueuey_job_memory_limit_bytes: "2100000x30",
      },
    ],
    ["KQueueyDeadLetters", "KQueueyDeadLettersPileUp"],
  ],
  [
    "many dead letters that take a fifth of each node's memory budget",
    [{ ...LEADER, ...DEAD_LETTERS }, FOLLOWER].map((node) => ({
      ...node,
      kqueuey_dead_letter_memory_bytes: "420000x30",
      kqueuey_job_memory_limit_bytes: "2100000x30",
    })),
    ["KQueueyDeadLetters"],
  ],
  [
    "a child that has just died",
    [
      {
        ...LEADER,
        ...finding("stalled_parents"),
        ...finding("dead_letters", "1x30", "children"),
      },
    ],
    ["KQueueyDeadLetters"],
  ],
  [
    "a message that is stuck in transit",
    [{ ...LEADER, 'kqueuey_queue_in_transit_oldest_seconds queue="q"': "90x30" }],
    ["KQueueyMessagesInTransit"],
  ],
  [
    "a copy that waits for its queue",
    [{ ...LEADER, 'kqueuey_subscription_oldest_seconds topic="t",queue="q"': "90x30" }],
    ["KQueueySubscriptionBacklog"],
  ],
  [
    "the first dropped copy of a topic",
    [{ ...LEADER, 'kqueuey_topic_last_drop_timestamp_seconds topic="t"': "_x10 600x20" }],
    ["KQueueyCopiesDropped"],
  ],
  [
    "a copy that was dropped an hour ago",
    [{ ...LEADER, 'kqueuey_topic_last_drop_timestamp_seconds topic="t"': "-3600x30" }],
    [],
  ],
  [
    "an expired message",
    [{ ...LEADER, kqueuey_messages_expired_total: "0x10 1x20" }],
    ["KQueueyMessagesExpired"],
  ],
  [
    "a full heap",
    [{ ...LEADER, kqueuey_heap_used_bytes: "9x30", kqueuey_heap_limit_bytes: "10x30" }],
    ["KQueueyHeapHigh"],
  ],
  [
    "job state near its budget",
    [{ ...LEADER, kqueuey_job_memory_bytes: "8x30", kqueuey_job_memory_limit_bytes: "10x30" }],
    ["KQueueyJobMemoryHigh"],
  ],
  [
    "an evicted result",
    [{ ...LEADER, 'kqueuey_finding finding="records.evicted",kind="result"': "_x10 1x20" }],
    ["KQueueyEarlyEvictions"],
  ],
  [
    "an empty dead-letter queue",
    [{ ...LEADER, 'kqueuey_queue_dead_letters queue="q"': "0x30" }],
    [],
  ],
  [
    "a queue whose messages reach their time to live",
    [
      {
        ...LEADER,
        kqueuey_messages_expired_total: "0x30",
        'kqueuey_queue_job_events_total queue="q",event="ttl_expired"': "1+5x30",
      },
    ],
    [],
  ],
  ["a healthy data group", [{ ...LEADER, ...GROUP }], []],
  [
    "a data group without a leader",
    [{ ...LEADER, ...GROUP, 'kqueuey_group_has_leader group="1"': "1x20 0x10" }],
    ["KQueueyGroupWithoutLeader"],
  ],
  [
    "a replica that is not restored",
    [{ ...LEADER, ...GROUP, 'kqueuey_group_replicas_ready group="1"': "2x30" }],
    ["KQueueyGroupLacksReplicas"],
  ],
  ["a short move", [{ ...LEADER, ...GROUP, 'kqueuey_group_moving group="1"': "0x20 1x10" }], []],
  [
    "a stuck move",
    [{ ...LEADER, ...GROUP, 'kqueuey_group_moving group="1"': "1x30" }],
    ["KQueueyGroupMoveStuck"],
  ],
  ["a recent backup", [{ ...LEADER, 'kqueuey_finding finding="backup.old"': "0x30" }], []],
  [
    "an old backup",
    [{ ...LEADER, 'kqueuey_finding finding="backup.old"': "1x30" }],
    ["KQueueyBackupOld"],
  ],
];

test.for(SITUATIONS)(
  "%s raises exactly its own alerts next to a healthy cluster",
  async ([, nodes, alerts], { skip }) => {
    const tests = ["cluster", "namespace", "service"].map((label) => ({
      input_series: [...cluster(label, "a", nodes), ...cluster(label, "b", [LEADER])],
      promql_expr_test: [
        expectation(
          `group by (alertname, ${label}) (ALERTS{alertstate="firing"})`,
          alerts.map((name) => `{alertname="${name}",${label}="a"}`),
        ),
      ],
    }));
    await evaluate(tests, skip);
  },
);

test("a parent that stays stalled for an hour raises its alert", async ({ skip }) => {
  const input = cluster("cluster", "a", [finding("stalled_parents", "1x70")]);
  const firing = 'count(ALERTS{alertname="KQueueyParentsStalled",alertstate="firing"})';
  const expected = { ...expectation(firing, ["{}"]), eval_time: "65m" };
  await evaluate([{ input_series: input, promql_expr_test: [expected] }], skip);
});

const WORK_SERIES = {
  finished: "run_seconds_count",
  oldest: "running_oldest_seconds",
  longest: "longest_run_seconds",
} as const;

/** The value of a series, as a constant or by minute. */
type Curve = number | ((minute: number) => number);
type Work = Partial<Record<keyof typeof WORK_SERIES, Curve>>;

/** Returns the series of a node that leads a partition of queue `q` in the given minutes. Values default to 0. */
function leading(work: Work, { partition = "", from = 0, to = 30 } = {}): Metrics {
  const curves = new Map(Object.entries(work));
  const series = Object.entries(WORK_SERIES).map(([key, name]) => {
    const curve = curves.get(key) ?? 0;
    const values = Array.from({ length: to + 1 }, (_, minute) => {
      if (minute < from) return "_";
      return typeof curve === "number" ? curve : curve(minute);
    });
    const labels = partition === "" ? 'queue="q"' : `queue="q",partition="${partition}"`;
    return [`kqueuey_queue_${name} ${labels}`, `${values.join(" ")} stale`];
  });
  return Object.fromEntries(series);
}

const rising =
  (perMinute: number, start = 0): Curve =>
  (minute) =>
    start + perMinute * minute;
const failover = (before: Work, after: Work, minute: number): Metrics[] => [
  leading(before, { to: minute - 1 }),
  leading(after, { from: minute + 1 }),
];
const partitions = (...all: Work[]): Metrics[] =>
  all.map((work, at) => leading(work, { partition: `1-${at}` }));
const BUSY = { oldest: 1, longest: 2, finished: rising(60) };
const HUNG = { ...BUSY, finished: 9, oldest: rising(60) };
const LONG = { ...HUNG, oldest: rising(60, 7_200), longest: 10_000 };
const STALLED = finding("stalled");

// The server's own tests decide which situation has which finding.
test.for<readonly [string, "Failing" | "Stalled" | "none", readonly Metrics[]]>([
  ["an idle queue", "none", [leading({})]],
  ["a queue of unknown health", "none", [finding("unknown")]],
  ["a short burst of failures", "none", [finding("failing", "_x18 1x12")]],
  ["jobs that fail", "Failing", [finding("failing"), leading(BUSY)]],
  ["jobs that fail and stall", "Failing", [finding("failing"), STALLED]],
  [
    "failures across a failover",
    "Failing",
    [finding("failing", "1x19 stale"), finding("failing", "_x21 1x9")],
  ],
  ["failures that have ended", "none", [finding("failing", "1x20 stale")]],
  ["a queue without a worker", "Stalled", [finding("no_worker"), leading({})]],
  ["a queue without a worker and without other series", "Stalled", [finding("no_worker")]],
  ["a job that has just arrived", "none", [finding("no_worker", "_x21 1x9")]],
  ["hung handlers", "Stalled", [STALLED, leading(HUNG)]],
  [
    "hung handlers across a failover",
    "Stalled",
    [STALLED, ...failover(HUNG, { ...HUNG, finished: 0, longest: 0 }, 20)],
  ],
  ["hung handlers beside an empty partition", "Stalled", [STALLED, ...partitions(HUNG, {})]],
  ["a hung job in a working queue", "none", [finding("hung"), ...partitions(HUNG, BUSY)]],
  ["long jobs across a failover", "none", [STALLED, ...failover(LONG, { ...LONG, longest: 0 }, 5)]],
  ["the first long jobs of a queue", "none", [STALLED, leading({ oldest: rising(60) })]],
  [
    "first jobs that block others for hours",
    "Stalled",
    [STALLED, leading({ ...LONG, longest: 0 })],
  ],
])("the queue alert for %s is: %s", async ([, alert, nodes], { skip }) => {
  const input = [...cluster("cluster", "a", nodes), ...cluster("cluster", "b", [leading(BUSY)])];
  const expected = expectation(
    'count by (alertname, cluster, queue) (ALERTS{alertstate="firing",alertname=~"KQueueyQueue.*"})',
    alert === "none" ? [] : [`{alertname="KQueueyQueue${alert}",cluster="a",queue="q"}`],
  );
  await evaluate([{ input_series: input, promql_expr_test: [expected] }], skip);
});

test("the scaler, the dashboard and the alerts add up partitions, and count one that two nodes report once", async ({
  skip,
}) => {
  const partition = (name: string, messages: number): Metrics => ({
    [`${AVAILABLE.replace('"q"', '"orders"')},partition="${name}",namespace="prod"`]: `${messages}x30`,
    [`kqueuey_queue_runnable_jobs queue="orders",state="startable",partition="${name}",namespace="prod"`]: `${messages - 1}x30`,
    [`kqueuey_queue_runnable_jobs queue="orders",state="running",partition="${name}",namespace="prod"`]:
      "1x30",
    [`kqueuey_queue_paused queue="orders",partition="${name}"`]: "1x30",
  });
  const nodes = [
    { ...LEADER, ...partition("1-0", 1), ...partition("1-1", 2) },
    { ...FOLLOWER, ...partition("1-1", 2), ...partition("1-2", 4) },
  ];
  const queryIn = (file: string, pattern: RegExp): string | undefined =>
    pattern.exec(readFileSync(join(DEPLOY, file), "utf8"))?.[1];
  const sums = [
    queryIn("keda/workers.yaml", /query: (.*)/),
    queryIn("grafana/kqueuey.json", /"expr": "(.*\(kqueuey_queue_messages\b.*)"/),
    queryIn("grafana/kqueuey.json", /"expr": "(.*\(kqueuey_queue_runnable_jobs\b.*)"/),
  ].map((query) => expectation(`sum(${query}) == bool 7`, ["{}"]));
  const paused = expectation('count(ALERTS{alertname="KQueueyQueuePaused"}) == bool 1', ["{}"]);
  const input = cluster("service", await scrapedService(skip), nodes);
  await evaluate([{ input_series: input, promql_expr_test: [...sums, paused] }], skip);
});

test("the dashboard and the alerts show dead letters under their queue, and not as backlog", async ({
  skip,
}) => {
  const node = {
    ...LEADER,
    kqueuey_queues: "2x30",
    kqueuey_managed_queues: "1x30",
    'kqueuey_messages state="available"': "5x30",
    'kqueuey_managed_messages state="available"': "4x30",
    'kqueuey_queue_messages queue="q.fifo",state="available"': "1x30",
    'kqueuey_queue_messages queue="q.dead.fifo",state="available"': "4x30",
    'kqueuey_queue_oldest_seconds queue="q.dead.fifo"': "4000x30",
    'kqueuey_queue_dead_letters queue="q.dead.fifo"': "4x30",
    ...finding("dead_letters", "1x30", "q.dead.fifo"),
  };
  const dashboard = readFileSync(join(DEPLOY, "grafana/kqueuey.json"), "utf8");
  const queryOf = (metric: string) =>
    new RegExp(`"expr": "(.*kqueuey_${metric}\\b.*)"`).exec(dashboard)?.[1];
  const expected = [
    ...["queues", "messages", "queue_messages"].map((metric) =>
      expectation(`sum(${queryOf(metric)})`, ["{}"]),
    ),
    expectation(`sum by (owner) (${queryOf("queue_dead_letters")}) == bool 4`, [
      '{owner="q.fifo"}',
    ]),
    expectation("group by (alertname) (ALERTS)", ['{alertname="KQueueyDeadLetters"}']),
  ];
  await evaluate(
    [{ input_series: cluster("service", "orders", [node]), promql_expr_test: expected }],
    skip,
  );
});

test("the scaler keeps one worker only while the queue delivers messages", async ({ skip }) => {
  const scaler = readFileSync(join(DEPLOY, "keda/workers.yaml"), "utf8");
  const query = /query: (.*received_total.*)/.exec(scaler)?.[1];
  const service = await scrapedService(skip);
  const received = 'kqueuey_queue_received_total queue="orders",namespace="prod"';
  const tests = Object.entries({ "0+600x30": 1, "600x30": 0 }).map(([values, workers]) => ({
    input_series: cluster("service", service, [{ [received]: values }]),
    promql_expr_test: [expectation(`(${query}) == bool ${workers}`, ["{}"])],
  }));
  await evaluate(tests, skip);
});

test("a Prometheus without any target raises a critical alert", async ({ skip }) => {
  const expr = 'group by (alertname) (ALERTS{alertstate="firing",severity="critical"})';
  const expected = expectation(expr, ['{alertname="KQueueyClusterMissing"}']);
  await evaluate([{ input_series: [], promql_expr_test: [expected] }], skip);
});

test("every dashboard query has data at a one-minute scrape interval, and keeps two clusters apart", async ({
  skip,
}) => {
  const dashboard: unknown = JSON.parse(readFileSync(join(DEPLOY, "grafana/kqueuey.json"), "utf8"));
  const queries = listAt(dashboard, "panels")
    .flatMap((panel) => (textAt(panel, "type") === "row" ? listAt(panel, "panels") : [panel]))
    .flatMap((panel) => listAt(panel, "targets"))
    .map((target) => textAt(target, "expr").replaceAll("$__rate_interval", "4m"));
  const metrics: Record<string, string> = {};
  for (const name of queries.join().match(/\b(kqueuey|process)_\w+/g) ?? []) {
    if (name === "kqueuey_loop_seconds_total") metrics[`${name} state="active"`] = "0+1x30";
    else if (/_(total|sum|count)$/.test(name)) metrics[name] = "0+1x30";
    else if (!name.endsWith("_bucket")) metrics[name] = "1x30";
    else for (const bound of ["1", "+Inf"]) metrics[`${name} le="${bound}"`] = "0+1x30";
  }
  const input = ["a", "b"].flatMap((name) => cluster("cluster", name, [metrics]));
  const expected = queries.map((query) => expectation(`count(${query}) == bool 2`, ["{}"]));
  await evaluate([{ input_series: input, promql_expr_test: expected }], skip);
});
