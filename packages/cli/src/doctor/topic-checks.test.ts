/** Tests how `kqueuey doctor` finds the problems of deleted topics in the nodes' metrics. */
import { expect, test } from "vitest";
import { checkDeletedTopics } from "./topic-checks.ts";

const METRICS = `kqueuey_subscription_oldest_seconds{topic="gone.fifo",partition="1-0",queue="q"} 90
kqueuey_subscription_oldest_seconds{topic="gone.fifo",partition="1-1",queue="q"} 90
kqueuey_subscription_oldest_seconds{topic="young",queue="q"} 59
kqueuey_subscription_oldest_seconds{topic="reported",queue="q"} 90
kqueuey_topic_last_drop_timestamp_seconds{topic="gone.fifo"} 9995
kqueuey_topic_last_drop_timestamp_seconds{topic="earlier"} 6400
kqueuey_topic_last_drop_timestamp_seconds{topic="reported"} 9995`;

test("old backlogs and recent drops are reported once, unless their topic already has a finding", () => {
  const reported = { severity: "warning", where: "topics", topic: "reported", what: "" } as const;
  expect(checkDeletedTopics(METRICS, [reported], 10_000_000).map(({ what }) => what)).toEqual([
    "topic gone.fifo has copies waiting for queue q, the oldest for 1m 30s",
    "topic gone.fifo dropped copies 5s ago",
  ]);
});
