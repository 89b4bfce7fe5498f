/**
 * Microbenchmark of `startTestCluster()`: the CPU time of the first call in a new process and of later calls, as
 * medians of ten processes.
 *
 * Run: npm run build && npx tsx bench/micro/test-cluster.bench.ts
 */
import { execFileSync } from "node:child_process";
import { median } from "../src/results.ts";

const PROCESSES = 10;

const program = `
  const { startTestCluster } = await import("@kqueuey/client/testing");
  const cpuMs = () => { const { user, system } = process.cpuUsage(); return (user + system) / 1000; };
  const costs = [];
  for (let i = 0; i < 6; i++) {
    const beforeMs = cpuMs();
    const kq = await startTestCluster({ nodes: Number(process.argv[1]) });
    costs.push(cpuMs() - beforeMs);
    await kq.stop();
  }
  console.log(JSON.stringify(costs));
`;

for (const nodes of [1, 3]) {
  const runs = Array.from({ length: PROCESSES }, (): readonly number[] => {
    const flags = ["--input-type=module", "--eval", program, String(nodes)];
    return JSON.parse(execFileSync(process.execPath, flags, { encoding: "utf8" }));
  });
  const first = median(runs.map(([cost = 0]) => cost));
  const later = median(runs.flatMap((run) => run.slice(1)));
  console.log(
    `${nodes}-node cluster: first start ${first.toFixed(0)} ms, later starts ${later.toFixed(0)} ms`,
  );
}
