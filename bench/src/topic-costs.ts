/** Defines the workloads that measure the cost of a topic as the ratio of two trials, each on a new cluster. */
import type { WorkloadSpec } from "./load-protocol.ts";
import { kqueuey } from "./systems/kqueuey.ts";
import { runTrial } from "./trial.ts";
import type { Workload } from "./workload.ts";

/** These bodies fill more than one WAL segment, so the result includes checkpoints and the preparation of segments. */
const FILL = { kind: "fill", messages: 30_000 } as const;

const bytesWritten: Workload = {
  name: "fan-out-bytes",
  alias: "W9b",
  title: "bytes written to store messages in 100 queues, 4096 B",
  bodyBytes: 4_096,
  metrics: [{ name: "writtenRatio", label: "bytes relative to one queue", moreIsBetter: false }],
  fixedWarmUpSeconds: 0,
  appliesTo: (system) => system === kqueuey,
  loadSeconds: () => 60,
  async run(system) {
    const tuning = { batch: 100, senders: 4, receivers: 0 };
    const trial = { system, tuning, bodyBytes: this.bodyBytes, warmUpSeconds: 0 };
    const writtenAt = async (subscribers: number): Promise<number> => {
      const work = { kind: "fan-out", subscribers, load: FILL } as const;
      return (await runTrial({ ...trial, work }))["diskBytesPerBodyByte"] ?? 0;
    };
    const [writtenAt1, writtenAt100] = [await writtenAt(1), await writtenAt(100)];
    return { writtenAt1, writtenAt100, writtenRatio: writtenAt100 / writtenAt1 };
  },
};

const deliveryLatency: Workload = {
  name: "fan-out-latency",
  alias: "W9c",
  title: "time from publish to delivery at 500 messages/s, 128 B",
  bodyBytes: 128,
  metrics: [{ name: "latencyRatio", label: "p50 relative to a direct send", moreIsBetter: false }],
  appliesTo: (system) => system === kqueuey,
  loadSeconds: ({ warmUpSeconds, seconds }) => 2 * (warmUpSeconds + seconds),
  async run(system, tuning, { warmUpSeconds, seconds }) {
    const trial = { system, tuning, bodyBytes: this.bodyBytes, warmUpSeconds };
    const medianOf = async (work: WorkloadSpec): Promise<number> =>
      (await runTrial({ ...trial, work }))["endToEndP50Ms"] ?? 0;
    const load = { kind: "latency", seconds, rate: 500 } as const;
    const directP50Ms = await medianOf(load);
    const endToEndP50Ms = await medianOf({ kind: "fan-out", subscribers: 1, load });
    return { directP50Ms, endToEndP50Ms, latencyRatio: endToEndP50Ms / directP50Ms };
  },
};

/** W9b and W9c. */
export const TOPIC_COSTS: readonly Workload[] = [bytesWritten, deliveryLatency];
