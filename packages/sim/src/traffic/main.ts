/**
 * Entry point of `npm run sim:traffic`, which prints the traffic of simulated clusters of several sizes. Exit codes: 0
 * the counts per message are flat, 1 a measurement failed, 2 invalid command line, 3 the counts are not flat.
 */
import { parseArgs } from "node:util";
import {
  type Counts,
  measureMetadataWork,
  measureTraffic,
  spreadOf,
  type Traffic,
} from "./measure.ts";

const HELP = `Counts the frames, bytes and disk writes per message in simulated clusters with data groups.

  npm run sim:traffic                    measure clusters of 3, 6, 9, 16, 32 and 64 nodes
  npm run sim:traffic -- --nodes 3,9     measure clusters of these sizes, each from 3 to 64

Exit codes: 0 the counts differ by at most 10%, 1 a measurement failed, 2 invalid command line, 3 they differ by more.
`;
const SECTIONS = ["Per message", "Idle, per node and second", "Per message with idle"];
const COLUMNS = [
  "Nodes",
  "Settled after",
  ...SECTIONS.flatMap((section) => [`${section}: frames`, "bytes", "writes"]),
];
const SPREAD_MAX = 0.1;

process.exitCode = main();

function main(): number {
  let sizes: number[] | undefined;
  try {
    sizes = parseSizes();
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    console.error(`${message}\nUse --help to list the flags.`);
    return 2;
  }
  if (sizes === undefined) {
    process.stdout.write(HELP);
    return 0;
  }
  console.log(`| ${COLUMNS.join(" | ")} |\n${"|---".repeat(COLUMNS.length)}|`);
  const results: Traffic[] = [];
  for (const nodes of sizes) {
    const traffic = measureTraffic(nodes);
    console.log(rowOf(traffic));
    results.push(traffic);
  }
  let isFlat = true;
  for (const name of ["frames", "bytes", "writes"] as const) {
    const spread = spreadOf(results.map(({ added }) => added[name]));
    console.log(`${name} per message differ by ${(100 * spread).toFixed(1)}%`);
    isFlat &&= spread <= SPREAD_MAX;
  }
  const windows = measureMetadataWork();
  for (const { jobs, work } of windows)
    console.log(
      `${jobs} jobs with follow-ups cost group 0's leader ${work} requests and log entries`,
    );
  isFlat &&= windows.every(({ work }) => work <= (windows[0]?.work ?? 0) * (1 + SPREAD_MAX));
  return isFlat ? 0 : 3;
}

/** Returns undefined if help was requested. */
function parseSizes(): number[] | undefined {
  const { values } = parseArgs({
    options: {
      nodes: { type: "string", default: "3,6,9,16,32,64" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) return undefined;
  const sizes = values.nodes.split(",").map(Number);
  if (sizes.every((nodes) => Number.isInteger(nodes) && nodes >= 3 && nodes <= 64)) return sizes;
  throw new Error(`--nodes must be a list of integers from 3 to 64, got "${values.nodes}"`);
}

function rowOf({ nodes, settledMs, added, idle, total }: Traffic): string {
  const cells = [`${nodes}`, `${(settledMs / 1_000).toFixed(1)} s`];
  return `| ${[...cells, ...cellsOf(added, 3), ...cellsOf(idle, 1), ...cellsOf(total, 3)].join(" | ")} |`;
}

function cellsOf({ frames, bytes, writes }: Counts, digits: number): string[] {
  return [frames.toFixed(digits), bytes.toFixed(0), writes.toFixed(digits)];
}
