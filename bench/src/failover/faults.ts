/** The faults of the failover benchmark. Each one hits the queue's leader, and lasts until the trial ends. */
import { type FaultName, NODES, type Victim } from "./subject.ts";

/** A fault, which either signals processes or cuts the victim's links to some of its peers. */
export type Fault = { readonly name: FaultName; readonly title: string } & (
  | { readonly kind: "process"; readonly signal: NodeJS.Signals; readonly includesEdges: boolean }
  | { readonly kind: "network"; readonly lostPeers: (victim: Victim) => readonly number[] }
);

/** All faults, in the order of the results. */
export const FAULTS: readonly Fault[] = [
  {
    name: "kill",
    title: "Leader killed",
    kind: "process",
    signal: "SIGKILL",
    includesEdges: false,
  },
  {
    name: "freeze",
    title: "Leader's machine frozen",
    kind: "process",
    signal: "SIGSTOP",
    includesEdges: true,
  },
  {
    name: "freeze-engine",
    title: "Engine frozen behind its edges",
    kind: "process",
    signal: "SIGSTOP",
    includesEdges: false,
  },
  {
    name: "isolate",
    title: "Leader cut off from its peers",
    kind: "network",
    lostPeers: ({ id }) => NODES.filter((node) => node !== id),
  },
  {
    name: "cut-link",
    title: "One link cut",
    kind: "network",
    lostPeers: ({ targetLeader }) => NODES.filter((node) => node === targetLeader),
  },
];
