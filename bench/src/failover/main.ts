/**
 * `npm run bench:failover`: measures how long a producer and a worker pause after a crash or a partial failure.
 * bench/README.md describes the method.
 */
import { fileURLToPath } from "node:url";
import { exitWithUsageError, integerFlag, readFlags } from "../../../scripts/flags.ts";
import { describeMachine } from "../machine.ts";
import { defaultNats } from "../systems/nats.ts";
import { rabbitmq } from "../systems/rabbitmq.ts";
import { exitOnSignals } from "../systems/system.ts";
import { FAULTS, type Fault } from "./faults.ts";
import { kqueueySubject } from "./kqueuey.ts";
import { connectNats } from "./nats-clients.ts";
import { peerSubject } from "./peers.ts";
import { connectRabbitmq } from "./rabbitmq-clients.ts";
import { formatRows, formatTable } from "./report.ts";
import type { Subject } from "./subject.ts";
import { runTrial, type Sample } from "./trial.ts";

const SUBJECTS: readonly Subject[] = [
  kqueueySubject("kqueuey", 0),
  kqueueySubject("kqueuey-edges", 2),
  peerSubject({ title: "NATS", system: defaultNats, connect: connectNats }),
  peerSubject({ title: "RabbitMQ", system: rabbitmq, connect: connectRabbitmq }),
];

const HELP = `npm run bench:failover -- [flags]

Measures the longest pause of a default producer and worker after a fault. It prints its progress to standard error and
a Markdown table to standard output. bench/README.md describes the method.

  --systems A,B     any of ${namesOf(SUBJECTS)} (default: all that are installed)
  --faults A,B      any of ${namesOf(FAULTS)} (default: all)
  --trials N        the trials for each system and fault (default: 3)
  --peer-trials N   the same for NATS and RabbitMQ, whose trials take longer (default: as --trials)
  --seconds N       how long a trial waits for a pause to end (default: 15)`;

const { values: flags } = readFlags(HELP, {
  options: {
    systems: { type: "string" },
    faults: { type: "string" },
    trials: { type: "string", default: "3" },
    "peer-trials": { type: "string" },
    seconds: { type: "string", default: "15" },
  },
});
const trials = integerFlag("trials", flags.trials, 1);
const peerTrials = integerFlag("peer-trials", flags["peer-trials"] ?? flags.trials, 1);
const limitMs = integerFlag("seconds", flags.seconds, 1) * 1_000;
const faults = select("faults", FAULTS);
const subjects = select("systems", SUBJECTS).filter((subject) => {
  const reason = subject.unavailableReason();
  if (reason !== undefined) console.error(`Skipping ${subject.name}: ${reason}`);
  return reason === undefined;
});
const cases = faults.flatMap((fault) =>
  subjects
    .filter((subject) => subject.faults.includes(fault.name))
    .map((subject) => ({ subject, fault })),
);
if (cases.length === 0)
  exitWithUsageError("none of the faults applies to an installed system that was selected");

exitOnSignals();
const machine = describeMachine(fileURLToPath(new URL("../../..", import.meta.url)));
console.log(
  `${machine.cpu}, ${machine.cores} cores, Node ${machine.node}, commit ${machine.commit}\n`,
);
const samples: Sample[] = [];
// An interrupted run also prints the results that it has.
process.once("exit", () => console.log(formatTable(samples, limitMs)));
// Each round runs every case once, so that a change in the host's speed affects all systems alike.
for (let round = 0; round < Math.max(trials, peerTrials); round += 1) {
  for (const { subject, fault } of cases) {
    if (round < (subject.isPeer ? peerTrials : trials)) await recordTrial(subject, fault);
  }
}
process.exit();

/** Runs a trial and keeps its samples. A failed trial sets the exit status, but does not end the run. */
async function recordTrial(subject: Subject, fault: Fault): Promise<void> {
  try {
    const results = await runTrial(subject, fault, limitMs);
    samples.push(...results);
    for (const row of formatRows(results, limitMs))
      console.error(`[${Math.round(process.uptime())} s] ${row}`);
  } catch (error) {
    console.error(`The trial of ${subject.name} with the fault ${fault.name} failed:`, error);
    process.exitCode = 1;
  }
}

function select<T extends { readonly name: string }>(
  flag: "systems" | "faults",
  all: readonly T[],
): readonly T[] {
  const find = (name: string): T =>
    all.find((each) => each.name === name) ??
    exitWithUsageError(`--${flag} accepts ${namesOf(all)}, not "${name}"`);
  return flags[flag]?.split(",").map(find) ?? all;
}

function namesOf(all: readonly { readonly name: string }[]): string {
  return all.map(({ name }) => name).join(", ");
}
