/** The entry point of `npm run capacity`, which fills the memory of real nodes. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { integerFlag, readFlags } from "../../../scripts/flags.ts";
import { type PhaseReport, runCapacityTest } from "./capacity-run.ts";
import { STATE_KINDS } from "./state-kinds.ts";

const LONG_STALL_MS = 50;
const KINDS = Object.keys(STATE_KINDS);
const EDGES = 2;
/** The words of a run that are not kinds of state. */
const VARIANTS = ["edges", "snapshot"];
const RUNS = [...KINDS, "all", "all+edges", "messages+snapshot", "jobs+snapshot", "sparse"];
const SPARSE_PROGRAM = new URL("../../../packages/server/test/sparse/main.ts", import.meta.url);

const HELP = `npm run capacity -- [flags]

Fills three real nodes until each kind of state is refused or evicted. Checks that no node dies or exceeds its memory,
that all restart, and that draining restores service. Reports the peak memory and the stalls of each phase.

  --kinds LIST      the runs, separated by commas; "+" joins kinds, and "all" joins every kind
                    ${KINDS.join(", ")}
                    "+edges" gives each node ${EDGES} edges, and "+snapshot" makes a full node install snapshots
                    "sparse" checks the memory and disk space of sparse data, on one node in virtual time
                    (default: each kind, then ${RUNS.slice(KINDS.length).join(", ")})
  --memory MIB      the memory of each node (default 1024)
  --drain PERCENT   how much of the state is drained (default 100)
  --cgroup FOLDER   a writable memory cgroup, under which each node gets its own; without it, the nodes are told
                    their limit and their peak resident memory is checked

Examples:
  npm run capacity -- --kinds all
  npm run capacity -- --kinds topics,keys+history --memory 512`;

const { values } = readFlags(HELP, {
  options: {
    kinds: { type: "string", default: RUNS.join() },
    memory: { type: "string", default: "1024" },
    drain: { type: "string", default: "100" },
    cgroup: { type: "string" },
  },
});
const memoryMiB = integerFlag("memory", values.memory, 1);
const drainPercent = Math.min(100, integerFlag("drain", values.drain, 1));

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function printPhase({ name, peakMiB, stalls }: PhaseReport): void {
  const describe = (part: "totalMs" | "workMs"): string => {
    const longestMs = stalls.reduce((longest, each) => Math.max(longest, each[part]), 0);
    const count = stalls.filter((each) => each[part] > LONG_STALL_MS).length;
    return `${longestMs} ms (${count} over ${LONG_STALL_MS} ms)`;
  };
  const [total, work] = [describe("totalMs"), describe("workMs")];
  print(
    `  ${name}: peak ${peakMiB} MiB, longest stall ${total}, without garbage collection ${work}`,
  );
}

for (const run of values.kinds.split(",")) {
  const words = run.split("+");
  if (words[0] === "sparse") {
    print(`${run}, in virtual time`);
    const child = fork(SPARSE_PROGRAM, words.slice(1));
    await once(child, "exit");
    if (child.exitCode !== 0) process.exitCode = 1;
    continue;
  }
  print(`${run}, with ${memoryMiB} MiB per node`);
  await runCapacityTest({
    kinds: words.includes("all") ? KINDS : words.filter((word) => !VARIANTS.includes(word)),
    edges: words.includes("edges") ? EDGES : 0,
    hasSnapshots: words.includes("snapshot"),
    memoryMiB,
    drainPercent,
    cgroup: values.cgroup,
    onFull: (kind, items, reason) => print(`  ${kind} after ${items} items: ${reason}`),
    onPhase: printPhase,
  }).catch((error: unknown) => {
    print(String(error));
    process.exitCode = 1;
  });
}
