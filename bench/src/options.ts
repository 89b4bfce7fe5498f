/** Parses the command line of `npm run bench`. */
import { exitWithUsageError, integerFlag, readFlags } from "../../scripts/flags.ts";
import { builtCheckout } from "./paired/checkout.ts";
import { createMethod, DEFAULT_PAIRS, PAIRED_WARM_UP_SECONDS, ROWS } from "./paired/method.ts";
import type { RowOptions } from "./paired/run-rows.ts";
import { SYSTEMS, workloads } from "./plan.ts";
import { JVM_WARM_UP_SECONDS } from "./systems/java.ts";
import type { System } from "./systems/system.ts";
import type { Workload } from "./workload.ts";

/** The warm-up of a workload in which no system needs a longer one. */
export const DEFAULT_WARM_UP_SECONDS = 10;
/** A quick run limits the warm-up to this, even if a system needs longer. */
export const QUICK_WARM_UP_LIMIT_SECONDS = 25;

/** What the user asked for, with the defaults filled in. */
export interface Options {
  /** The settings of the main benchmarks. If they are undefined, the other fields describe a comparison with peers. */
  readonly main: RowOptions | undefined;
  readonly workloads: readonly Workload[];
  readonly systems: readonly System[];
  /** A quick run uses one variant of each peer, has no tuning sweep, and prints no diagnostic metrics. */
  readonly quick: boolean;
  /** Whether every tuning of a system is tried first. Otherwise its first tuning is used. */
  readonly sweeps: boolean;
  /** Whether peers are left out if the run would otherwise take too long. */
  readonly timeLimited: boolean;
  readonly runs: number;
  readonly seconds: number;
  /** Undefined unless `--warm-up` is given. */
  readonly warmUpSeconds: number | undefined;
  readonly growth: readonly number[];
  readonly json: string | undefined;
  readonly docs: boolean;
  readonly profile: string | undefined;
}

const MAIN_FLAGS = ["rows", "baseline", "pairs", "scale"] as const;
const SHARED_FLAGS = ["warm-up", "json"] as const;
type MainFlag = (typeof MAIN_FLAGS)[number] | (typeof SHARED_FLAGS)[number];

const HELP = `npm run bench -- [flags]

Benchmarks KQueuey on this machine, and ends with a table. Peers that are not installed are skipped; bench/README.md
explains how to install them. If Java and Maven are installed, Kafka and ElasticMQ are downloaded when first needed.

Without flags it runs the main benchmarks, which take about fifteen minutes on two cores and need 10 GiB of disk:
${ROWS.map(({ name, title }) => `    ${name.padEnd(18)}${title}`).join("\n")}

  --rows NAME,…       rows to measure (default: all)
  --baseline FOLDER   also measure the version in this built checkout, in alternating pairs
  --pairs COUNT       samples of each system (default: ${DEFAULT_PAIRS}); "backlog" takes half as many, and "restart" a quarter
  --scale PERCENT     scale the backlogs and the idle time (default: 100)
  --warm-up COUNT     seconds of load on each system before its first sample (default: ${PAIRED_WARM_UP_SECONDS})
  --json FILE         write the results and all samples to FILE as JSON

Any other flag selects the comparison with peers:

  --full              run every workload on every variant of every peer, with a tuning sweep; this takes hours.
                      --workloads, --peers, --runs, --growth and --docs imply it, and the first two narrow it
  --quick             one run, no sweep, one variant of each peer and workload, also with those flags; five minutes
  --no-sweep          use each system's first tuning in a full run too
  --workloads NAME,…  workloads to run, by name or alias (see below)
  --peers NAME,…      peers to run, or "none" for KQueuey alone:
                      ${distinctNames(SYSTEMS.slice(1)).join(", ")}
  --runs COUNT        runs of each workload on each system (default: 5, or 1 in a quick run)
  --seconds COUNT     measured seconds per run (default: 10, or 5 in a quick run)
  --warm-up COUNT     seconds of load before the measurement starts, the same for every system
                      (default: ${DEFAULT_WARM_UP_SECONDS}, or ${JVM_WARM_UP_SECONDS} if Kafka or ElasticMQ takes part,
                      but at most ${QUICK_WARM_UP_LIMIT_SECONDS} in a quick run)
  --growth COUNT,…    backlog sizes for "backlog", in messages (default: 0,100000,1000000,10000000)
  --json FILE         write the results to FILE as JSON
  --docs              update the tables of docs/benchmarks.md
  --profile FOLDER    write each KQueuey node's CPU profile and its thread, garbage collection and file statistics;
                      read a profile with: node bench/src/read-profile.mjs FOLDER/PID.cpuprofile

Workloads (bench/README.md defines them, and * marks those of a quick run):
${workloads().map(describe).join("\n")}

Examples:
  npm run bench -- --rows sqs,idle --baseline ../older
  npm run bench -- --quick --peers none
  npm run bench -- --workloads batches,latency --peers nats`;

/** Reads the flags. For `--help` or an invalid flag, it prints a message and exits. */
export function readOptions(): Options {
  const { values: flags } = readFlags(HELP, {
    options: {
      rows: { type: "string" },
      baseline: { type: "string" },
      pairs: { type: "string" },
      scale: { type: "string" },
      full: { type: "boolean" },
      quick: { type: "boolean" },
      "no-sweep": { type: "boolean" },
      workloads: { type: "string" },
      peers: { type: "string" },
      runs: { type: "string" },
      seconds: { type: "string" },
      "warm-up": { type: "string" },
      growth: { type: "string" },
      json: { type: "string" },
      docs: { type: "boolean" },
      profile: { type: "string" },
    },
  });
  if (flags.full && flags.quick) exitWithUsageError("--full and --quick cannot be combined");
  const implyFull = [
    flags.full,
    flags.workloads,
    flags.peers,
    flags.runs,
    flags.growth,
    flags.docs,
  ];
  const quick = flags.quick ?? implyFull.every((flag) => flag === undefined);
  const warmUp = flags["warm-up"];
  return {
    main: readMainOptions(flags),
    workloads:
      flags.workloads === undefined
        ? workloads().filter((workload) => !quick || workload.quick)
        : selectWorkloads(flags.workloads, quick),
    systems: selectSystems(flags.peers),
    quick,
    sweeps: !quick && flags["no-sweep"] !== true,
    timeLimited: quick && flags.peers === undefined,
    runs: integerFlag("runs", flags.runs ?? (quick ? "1" : "5"), 1),
    seconds: integerFlag("seconds", flags.seconds ?? (quick ? "5" : "10"), 1),
    warmUpSeconds: warmUp === undefined ? undefined : integerFlag("warm-up", warmUp),
    growth: (flags.growth ?? "0,100000,1000000,10000000")
      .split(",")
      .map((each) => integerFlag("growth", each)),
    json: flags.json,
    docs: flags.docs ?? false,
    profile: flags.profile,
  };
}

/** Returns the settings of the main benchmarks, or undefined if a flag selects the comparison with peers. */
function readMainOptions(
  flags: { readonly [Flag in MainFlag]?: string | undefined },
): RowOptions | undefined {
  const accepted: readonly string[] = [...MAIN_FLAGS, ...SHARED_FLAGS];
  const peerFlag = Object.keys(flags).find((flag) => !accepted.includes(flag));
  if (peerFlag !== undefined) {
    const mainFlag = MAIN_FLAGS.find((flag) => flags[flag] !== undefined);
    if (mainFlag !== undefined)
      exitWithUsageError(`--${mainFlag} and --${peerFlag} cannot be combined`);
    return undefined;
  }
  const rows = flags.rows === undefined ? ROWS : selectByName("rows", flags.rows, ROWS);
  const chosen = {
    rows: rows.map(({ name }) => name),
    pairs: integerFlag("pairs", flags.pairs ?? String(DEFAULT_PAIRS), 1),
    warmUpSeconds: integerFlag("warm-up", flags["warm-up"] ?? String(PAIRED_WARM_UP_SECONDS)),
  };
  return {
    method: createMethod(chosen, integerFlag("scale", flags.scale ?? "100", 1)),
    baseline: flags.baseline === undefined ? undefined : builtCheckout(flags.baseline),
    json: flags.json,
  };
}

/** Returns the named workloads. If a workload has several sizes or rates, a quick run uses only the first. */
function selectWorkloads(names: string, quick: boolean): readonly Workload[] {
  const named = selectByName("workloads", names, workloads());
  return named.filter((each) => !quick || each === named.find(({ name }) => name === each.name));
}

function selectSystems(peers: string | undefined): readonly System[] {
  if (peers === undefined) return SYSTEMS;
  const names = peers.toLowerCase() === "none" ? "kqueuey" : `kqueuey,${peers}`;
  return selectByName("peers", names, SYSTEMS);
}

interface Named {
  readonly name: string;
  readonly alias?: string;
}

/** Returns the items that a comma-separated list names, by name or alias and in any case. */
function selectByName<T extends Named>(flag: string, list: string, all: readonly T[]): T[] {
  const matches = (item: Named, wanted: string): boolean =>
    [item.name, item.alias].some((name) => name?.toLowerCase() === wanted.toLowerCase());
  const names = list.split(",");
  const unknown = names.find((name) => !all.some((item) => matches(item, name)));
  if (unknown !== undefined) {
    const known = distinctNames(all).join(", ");
    exitWithUsageError(`unknown value "${unknown}" for --${flag}: use one of ${known}`);
  }
  return all.filter((item) => names.some((name) => matches(item, name)));
}

function distinctNames(items: readonly Named[]): string[] {
  return [...new Set(items.map(({ name }) => name))];
}

function describe({ quick, name, alias, title }: Workload): string {
  return `  ${quick ? "*" : " "} ${name.padEnd(17)}${alias.padEnd(5)}${title}`;
}
