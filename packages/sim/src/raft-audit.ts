/** The checkers that hold for any workload, because they need neither a client history nor a model of the queues. */
import type { Entry } from "@kqueuey/raft";
import type { Checker } from "./checkers/checker.ts";
import { type KnownLog, LogMatching } from "./checkers/log-matching.ts";
import { Membership } from "./checkers/membership.ts";
import { NoDisruption } from "./checkers/no-disruption.ts";
import { OneLeaderPerTerm } from "./checkers/one-leader-per-term.ts";
import { Probation } from "./checkers/probation.ts";
import { StateEquality } from "./checkers/state-equality.ts";
import { StatusSampler } from "./checkers/status-sampler.ts";
import { IndexRecords } from "./history/index-records.ts";

/** Creates the checkers of one Raft group. */
export function raftCheckers(): Checker[] {
  const entries = new IndexRecords<{ readonly term: number; readonly entry: Entry }>();
  const log: KnownLog = {
    get index() {
      return entries.last;
    },
    decodeErrors: [],
    at: (index) => entries.at(index),
    audit: (entry) => entries.push({ term: entry.term, entry }),
    age: ({ index }) => entries.jumpTo(index),
  };
  return [
    new LogMatching(log),
    new OneLeaderPerTerm(),
    new NoDisruption(),
    new StateEquality(),
    new StatusSampler(new Probation(), log),
    new StatusSampler(new Membership(), log),
  ];
}
