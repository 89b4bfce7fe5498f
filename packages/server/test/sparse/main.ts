/**
 * `main.ts [WORKLOAD…]` is the part of `npm run capacity` that checks sparse data. It may use at most twice the memory
 * that the budget counts, and at most the disk space that the manual states.
 */
import { must } from "@kqueuey/base";
import { MeasuredNode } from "./measured-node.ts";
import { WORKLOADS, type Workload } from "./workloads.ts";

const WARM_UP_ROUNDS = 3;
/** A node that reclaimed nothing would exceed its disk space after about half of these. */
const ROUNDS = 80;

const names = process.argv.slice(2);
for (const name of names.length > 0 ? names : Object.keys(WORKLOADS))
  await run(name, must(WORKLOADS[name], `a workload named ${name}`));

async function run(name: string, workload: Workload): Promise<void> {
  const node = new MeasuredNode();
  await node.create("kept");
  await node.create(
    workload.attributes?.fifo === undefined ? "jobs" : "jobs.fifo",
    workload.attributes,
  );
  for (let round = 1; round <= WARM_UP_ROUNDS; round++) await workload.round(node, round);
  await node.replaceLog();
  const before = { counted: node.countedBytes(), real: await node.realBytes() };

  let fullest = { used: 0, allowed: 1 };
  for (let round = WARM_UP_ROUNDS + 1; round <= WARM_UP_ROUNDS + ROUNDS; round++) {
    await workload.round(node, round);
    const [used, allowed] = [node.diskBytes(), node.allowedDiskBytes(round * workload.messages)];
    if (used / allowed > fullest.used / fullest.allowed) fullest = { used, allowed };
  }
  const [usedMB, allowedMB] = [fullest.used, fullest.allowed].map((bytes) =>
    Math.round(bytes / 1e6),
  );
  report(
    fullest.used <= fullest.allowed,
    `${name}: the disk holds ${usedMB} MB of ${allowedMB} MB`,
  );

  const checkMemory = async (label: string): Promise<void> => {
    const after = { counted: node.countedBytes(), real: await node.realBytes() };
    const real = Math.round((after.real - before.real) / ROUNDS / workload.messages);
    const counted = Math.round((after.counted - before.counted) / ROUNDS / workload.messages);
    report(
      real <= Math.min(2 * counted, workload.bytesMax),
      `${label}: a message holds ${real} bytes of at most ${workload.bytesMax}, and the budget counts ${counted}`,
    );
  };
  await node.replaceLog();
  await checkMemory(name);
  node.restart();
  await checkMemory(`${name} after a restart`);
}

function report(isCorrect: boolean, text: string): void {
  process.stdout.write(`  ${isCorrect ? "" : "FAILED "}${text}\n`);
  if (!isCorrect) process.exitCode = 1;
}
