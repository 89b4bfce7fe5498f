/** Runs one failover trial: starts a new cluster under a light load, injects a fault and measures the pauses. */
import { setTimeout as pause } from "node:timers/promises";
import type { ElectionCounts } from "../../../test/system/harness/log-events.ts";
import { until } from "../../../test/system/harness/until.ts";
import { cutLinks, type Links, type LinksFactory } from "../../../test/system/lab/links.ts";
import { RelayNetwork } from "../../../test/system/lab/relay-network.ts";
import { bodySource } from "../bodies.ts";
import type { Fault } from "./faults.ts";
import { PauseMeter } from "./pause-meter.ts";
import type { Application, Deployment, Subject, SubjectDeps, Victim } from "./subject.ts";

const SEND_INTERVAL_MS = 10;
const BODY_BYTES = 128;
/** All streams must be steady for this long before the fault, and again before the trial ends. */
const STEADY_MS = 1_000;
/** The fault is delayed at random by up to this time, so that it is not in phase with the clients' timers. */
const JITTER_MS_MAX = 1_000;

/** The longest pauses of one application in one trial. A pause that did not end is infinite. */
export interface Sample {
  readonly fault: Fault;
  readonly label: string;
  readonly producerMs: number;
  readonly workerMs: number;
  /** The longer of the pauses of follow-up messages and of dead letters. */
  readonly transferMs: number | undefined;
  readonly elections: ElectionCounts | undefined;
}

/** Runs a trial, which ends at most `limitMs` after the fault. Returns one sample for each application. */
export async function runTrial(subject: Subject, fault: Fault, limitMs: number): Promise<Sample[]> {
  const cleanUps: (() => unknown)[] = [];
  const defer: SubjectDeps["defer"] = (cleanUp) => void cleanUps.unshift(cleanUp);
  let links: Links | undefined;
  const createRelays: LinksFactory = async (peers) => {
    links = await RelayNetwork.create(peers, "the benchmark must run without root");
    return links;
  };
  const inject = async (victim: Victim): Promise<void> => {
    if (fault.kind === "process") {
      const pids = [victim.pid, ...(fault.includesEdges ? victim.edgePids : [])];
      for (const pid of pids) process.kill(pid, fault.signal);
      if (fault.signal === "SIGSTOP") defer(resumeOnExit(pids));
      return;
    }
    if (links === undefined) throw new Error(`${subject.name} did not create its relays`);
    await cutLinks(links, victim.id, fault.lostPeers(victim));
    defer(() => links?.heal());
  };
  try {
    const createLinks = fault.kind === "network" ? createRelays : undefined;
    const deployment = await subject.start({ fault: fault.name, createLinks, defer });
    const samples = await measure(deployment, { inject, defer }, limitMs);
    return samples.map((sample) => ({ fault, ...sample }));
  } finally {
    for (const cleanUp of cleanUps) await cleanUp();
    await links?.close();
  }
}

/** Returns a function that resumes the processes. It also runs at exit, because a paused edge would never end. */
function resumeOnExit(pids: readonly number[]): () => void {
  const resume = (): void => {
    process.off("exit", resume);
    for (const pid of pids) process.kill(pid, "SIGCONT");
  };
  process.prependListener("exit", resume);
  return resume;
}

async function measure(
  deployment: Deployment,
  {
    inject,
    defer,
  }: Pick<SubjectDeps, "defer"> & { readonly inject: (victim: Victim) => Promise<void> },
  limitMs: number,
): Promise<Omit<Sample, "fault">[]> {
  const loads = deployment.applications.map((each) => ({ sends: produce(each, defer), ...each }));
  const meters = loads.flatMap(({ sends, jobs, transfers }) => [sends, jobs, ...transfers]);
  const isSteady = (): boolean => meters.every(({ steadyMs }) => steadyMs >= STEADY_MS);
  await until(isSteady, { what: "a steady load before the fault", timeoutMs: 30_000 });
  await pause(Math.random() * JITTER_MS_MAX);
  const victim = await deployment.victim();
  const countElections = deployment.watchElections?.();
  for (const meter of meters) meter.reset();
  await inject(victim);
  const endMs = performance.now() + limitMs;
  while (!isSteady() && performance.now() < endMs) await pause(50);
  return loads.map(({ label, sends, jobs, transfers }) => ({
    label,
    producerMs: sends.longestMs,
    workerMs: jobs.longestMs,
    transferMs:
      transfers.length === 0 ? undefined : Math.max(...transfers.map(({ longestMs }) => longestMs)),
    elections: countElections?.(),
  }));
}

/** Sends at a fixed rate without waiting for responses. The returned meter records only the confirmed sends. */
function produce({ send }: Application, defer: SubjectDeps["defer"]): PauseMeter {
  const meter = new PauseMeter();
  const nextBody = bodySource(BODY_BYTES);
  const timer = setInterval(() => {
    send(nextBody()).then(
      () => meter.record(),
      () => undefined,
    );
  }, SEND_INTERVAL_MS);
  defer(() => clearInterval(timer));
  return meter;
}
