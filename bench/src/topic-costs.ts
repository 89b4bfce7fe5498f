/** Defines the workloads that measure the cost of a topic as the ratio of two trials, each on a new cluster. */
import { kqueuey } from "./systems/kqueuey.ts";
import { runTrial } from "./trial.ts";
import { MACHINE_CPU, PACED_RATES, type Workload } from "./workload.ts";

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

function deliveryLatency(rate: number): Workload {
  return {
    name: "fan-out-latency",
    alias: "W9c",
    title: `time from publish to delivery at ${rate} messages/s, 128 B`,
    size: `${rate}/s`,
    bodyBytes: 128,
    metrics: [
      { name: "latencyRatio", label: "p50 relative to a direct send", moreIsBetter: false },
      MACHINE_CPU,
    ],
    appliesTo: (system) => system === kqueuey,
    loadSeconds: ({ warmUpSeconds, seconds }) => 2 * (warmUpSeconds + seconds),
    async run(system, tuning, { warmUpSeconds, seconds }) {
      const trial = { system, tuning, bodyBytes: this.bodyBytes, warmUpSeconds };
      const load = { kind: "latency", seconds, rate } as const;
      const { endToEndP50Ms: directP50Ms = 0, machineCpuPercent: directMachineCpuPercent = 0 } =
        await runTrial({ ...trial, work: load });
      const work = { kind: "fan-out", subscribers: 1, load } as const;
      const { endToEndP50Ms = 0, machineCpuPercent = 0 } = await runTrial({ ...trial, work });
      const latencyRatio = endToEndP50Ms / directP50Ms;
      return {
        directP50Ms,
        directMachineCpuPercent,
        endToEndP50Ms,
        machineCpuPercent,
        latencyRatio,
      };
    },
  };
}

/** W9b and W9c. */
export const TOPIC_COSTS: readonly Workload[] = [bytesWritten, ...PACED_RATES.map(deliveryLatency)];
