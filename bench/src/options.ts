/** Parses the command line of `npm run bench`. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { exitWithUsageError, integerFlag, readFlags } from "../../scripts/flags.ts";
import type { Settings, Timing } from "./run.ts";
import { bullmq } from "./systems/bullmq.ts";
import { elasticmq } from "./systems/elasticmq.ts";
import { kafka } from "./systems/kafka.ts";
import { baselineAt, kqueuey, kqueueyWithEdges } from "./systems/kqueuey.ts";
import { nats } from "./systems/nats.ts";
import { rabbitmq } from "./systems/rabbitmq.ts";
import type { System } from "./systems/system.ts";
import type { Workload } from "./workload.ts";
import { WORKLOADS } from "./workloads/table.ts";

/** A selected workload, with its selected systems and cases. */
export interface Selection {
  readonly workload: Workload;
  /** KQueuey stands between the baseline and the peers, so that its samples are next to those of both. */
  readonly systems: readonly System[];
  readonly cases: readonly string[];
}

/** What the user asked for. */
export interface Options extends Pick<Settings, "scalePercent" | "cgroup"> {
  readonly selections: readonly Selection[];
  /** The values that override each workload's defaults. */
  readonly timing: Partial<Timing>;
  readonly runs: number;
  readonly quick: boolean;
  readonly json: string | undefined;
  readonly publish: readonly string[] | undefined;
  readonly profile: string | undefined;
}

const PEERS = [kqueueyWithEdges, rabbitmq, nats, kafka, elasticmq, bullmq];
const DEFAULT_WORKLOADS = "fleet";
/** With `--cases` alone, the names select among the cases of these workloads. */
const CASE_WORKLOADS = "fleet,features";
const QUICK_WORKLOADS = "batches,single-messages,sqs";
const SMOKE_TIMING: Timing = { warmUpSeconds: 0, samples: 1, seconds: 0.2 };

const HELP = `npm run bench -- [flags]

Benchmarks KQueuey on this machine. Without flags it measures a fleet of clients, in about three minutes per system.
A peer that is not installed is skipped, and the output says how to install it.

  --workloads NAME,…  the workloads to run (default: ${DEFAULT_WORKLOADS}; with --cases: ${CASE_WORKLOADS})
  --full              run all workloads, which takes over an hour with all peers
  --quick             shorten the long warm-ups; the default workloads are then ${QUICK_WORKLOADS}
  --cases NAME,…      the cases to measure (default: all); a workload with other cases only is left out
  --peers NAME,…      "none", or any of ${namesOf(PEERS).join(", ")} (default: those of the workload)
  --baseline FOLDER   also measure the version in this built checkout
  --warm-up SECONDS   the load on each case and system before its first sample
  --samples COUNT     the samples of each case and system in one run
  --seconds SECONDS   the duration of one sample; these three defaults depend on the workload
  --runs COUNT        repeat each workload on new servers (default: 1)
  --scale PERCENT     scale the backlogs, bursts and fleets (default: 100)
  --smoke             take one tiny sample, only to check that a workload runs
  --cgroup FOLDER     the cgroup in which to create CPU quotas (default: the cgroup of this process)
  --json FILE         where to save the samples (default: bench/dist/results.json)
  --publish FILE,…    measure nothing, and write these saved results into the published tables and the chart
  --profile FOLDER    write the CPU profile and the event-loop statistics of each KQueuey node

Workloads:
${WORKLOADS.map(({ name, title }) => `  ${name.padEnd(17)}${title}`).join("\n")}

Examples:
  npm run bench -- --cases plain,follow-up --baseline ../older
  npm run bench -- --workloads single-messages,lone-job --peers nats`;

const TEXT = { type: "string" } as const;
const SWITCH = { type: "boolean" } as const;
const FLAGS = {
  workloads: TEXT,
  full: SWITCH,
  quick: SWITCH,
  cases: TEXT,
  peers: TEXT,
  baseline: TEXT,
  "warm-up": TEXT,
  samples: TEXT,
  seconds: TEXT,
  runs: TEXT,
  scale: TEXT,
  smoke: SWITCH,
  cgroup: TEXT,
  json: TEXT,
  publish: TEXT,
  profile: TEXT,
} as const;

/** Reads the flags. For `--help` or an invalid flag, it prints a message and exits. */
export function readOptions(): Options {
  const { values: flags } = readFlags(HELP, { options: FLAGS });
  const { quick = false, workloads: named, samples, seconds, "warm-up": warmUp } = flags;
  const defaults = flags.cases === undefined ? DEFAULT_WORKLOADS : CASE_WORKLOADS;
  const workloads =
    flags.full && named === undefined
      ? WORKLOADS
      : selectByName("workloads", named ?? (quick ? QUICK_WORKLOADS : defaults), WORKLOADS);
  const versions =
    flags.baseline === undefined ? [kqueuey] : [baselineAt(builtCheckout(flags.baseline)), kqueuey];
  return {
    selections: selectCases(workloads, flags.cases).map(({ workload, cases }) => ({
      workload,
      systems: [...versions, ...selectPeers(workload, flags.peers)],
      cases,
    })),
    timing: {
      ...(flags.smoke && SMOKE_TIMING),
      ...(warmUp !== undefined && { warmUpSeconds: secondsFlag("warm-up", warmUp, 0) }),
      ...(samples !== undefined && { samples: integerFlag("samples", samples, 1) }),
      ...(seconds !== undefined && { seconds: secondsFlag("seconds", seconds, 0.1) }),
    },
    runs: integerFlag("runs", flags.runs ?? "1", 1),
    scalePercent: integerFlag("scale", flags.scale ?? (flags.smoke ? "1" : "100"), 1),
    cgroup: flags.cgroup,
    quick,
    json: flags.json,
    publish: flags.publish?.split(","),
    profile: flags.profile,
  };
}

/** Returns the command that repeats a measurement. It leaves out the defaults and the paths on this machine. */
export function commandOf(
  { workload, systems, cases }: Selection,
  { timing, runs, quick, scalePercent }: Options,
): string {
  const flags = {
    workloads: workload.name,
    cases: cases.length < (workload.cases?.length ?? 0) ? cases.join() : undefined,
    peers: namesOf(systems.filter((system) => PEERS.includes(system))).join() || "none",
    "warm-up": timing.warmUpSeconds,
    samples: timing.samples,
    seconds: timing.seconds,
    runs: runs === 1 ? undefined : runs,
    scale: scalePercent === 100 ? undefined : scalePercent,
  };
  const words = Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : `--${name} ${value}`,
  );
  return ["npm run bench --", ...words, ...(quick ? ["--quick"] : [])].join(" ");
}

/** A cluster with edges can run any workload. */
function selectPeers(workload: Workload, list: string | undefined): System[] {
  if (list?.toLowerCase() === "none") return [];
  const named = list === undefined ? PEERS : selectByName("peers", list, [kqueuey, ...PEERS]);
  return named.filter(
    (peer) =>
      workload.peers.includes(peer.name) || (list !== undefined && peer === kqueueyWithEdges),
  );
}

/** Each listed case must belong to one of the workloads. A workload without cases runs whatever the list says. */
function selectCases(
  workloads: readonly Workload[],
  list: string | undefined,
): Omit<Selection, "systems">[] {
  const all = workloads.flatMap(({ cases = [] }) => cases);
  const selected = list === undefined || all.length === 0 ? all : selectByName("cases", list, all);
  return workloads
    .map((workload) => ({
      workload,
      cases: namesOf(workload.cases?.filter((each) => selected.includes(each)) ?? []),
    }))
    .filter(({ workload, cases }) => workload.cases === undefined || cases.length > 0);
}

type Named = Pick<Workload, "name">;

/** Returns the items that a comma-separated list names, in upper or lower case. */
function selectByName<T extends Named>(flag: string, list: string, all: readonly T[]): T[] {
  const matches = ({ name }: Named, wanted: string): boolean => name === wanted.toLowerCase();
  const names = list.split(",");
  const unknown = names.find((name) => !all.some((item) => matches(item, name)));
  if (unknown !== undefined)
    exitWithUsageError(
      `unknown value "${unknown}" for --${flag}: use one of ${namesOf(all).join(", ")}`,
    );
  return all.filter((item) => names.some((name) => matches(item, name)));
}

function namesOf(items: readonly Named[]): string[] {
  return [...new Set(items.map(({ name }) => name))];
}

function secondsFlag(name: string, text: string, min: number): number {
  const seconds = Number(text);
  if (text.trim() !== "" && Number.isFinite(seconds) && seconds >= min) return seconds;
  return exitWithUsageError(`--${name} must be a number of at least ${min}, not "${text}"`);
}

function builtCheckout(folder: string): string {
  if (existsSync(join(folder, "packages/cli/bundle/main.js"))) return resolve(folder);
  return exitWithUsageError(`${folder} has no build: run "npm install && npm run build" there`);
}
