/** Measures the workload `failover`. Each sample starts a new cluster, and injects a fault at the queue's leader. */
import { startedEdges, watchElections } from "../../../test/system/harness/log-events.ts";
import { until } from "../../../test/system/harness/until.ts";
import { cutLinks, type Links, type LinksFactory } from "../../../test/system/lab/links.ts";
import { RelayNetwork } from "../../../test/system/lab/relay-network.ts";
import { openDriver } from "../drivers/open.ts";
import { type Measurements, QUEUE } from "../load-protocol.ts";
import { memoryOf } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { sampleInTurns } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import { kqueueyWithEdges } from "../systems/kqueuey.ts";
import type { System } from "../systems/system.ts";

/** The faults, each with the messages per second of its load. A fault lasts until its sample ends. */
export const FAULTS = [
  { name: "kill", title: "Leader killed at 2,000 messages/s", rate: 2_000 },
  { name: "freeze", title: "Leader's machine frozen", rate: 100 },
  { name: "freeze-engine", title: "Engine frozen behind its edges", rate: 100 },
  { name: "isolate", title: "Leader cut off from its peers", rate: 100 },
  { name: "cut-link", title: "One link cut", rate: 100 },
] as const;

type Fault = (typeof FAULTS)[number];

/** The node at which a fault is injected. */
interface Victim {
  readonly id: number;
  readonly pid: number;
  readonly edgePids: readonly number[];
  /** The node that leads the queue for follow-up messages and dead letters, if there is such a queue. */
  readonly targetLeader?: number | undefined;
}

const NODES = [1, 2, 3];
/** The fault is delayed at random by up to this time, so that it is not in phase with the clients' timers. */
const JITTER_MS_MAX = 1_000;
const DRAIN_TIMEOUT_MS = 90_000;

/** Measures each selected fault on every system to which it applies. */
export async function measureFailover(run: Run): Promise<void> {
  const series = run.select(FAULTS).flatMap((fault) =>
    run.systems
      .filter((system) => appliesTo(fault, system))
      .map((system) => ({
        system,
        caseTitle: fault.title,
        sample: () => sampleFault(run, system, fault),
      })),
  );
  if (series.length === 0) throw new Error("none of the faults applies to the selected systems");
  await sampleInTurns(run, series);
}

function appliesTo({ name }: Fault, system: System): boolean {
  if (name === "freeze-engine") return system === kqueueyWithEdges;
  return name !== "cut-link" || !["nats", "rabbitmq"].includes(system.name);
}

async function sampleFault(run: Run, system: System, { name, rate }: Fault): Promise<Measurements> {
  let links: Links | undefined;
  let heal: (() => unknown) | undefined;
  const createRelays: LinksFactory = async (peers) => {
    links = await RelayNetwork.create(peers, "the benchmark must run without root");
    return links;
  };
  // A new cluster puts its second queue in another Raft group.
  const targetQueue = name === "cut-link" ? "target" : undefined;
  const createLinks = name === "isolate" || name === "cut-link" ? createRelays : undefined;
  try {
    const subject = await run.start(system, { edges: 0, createLinks });
    const { cluster, target, pids } = subject.running;
    await (await openDriver(target)).close();
    await subject.assertReplicas();
    const leader = pids.indexOf((await findVictim(subject, undefined)).pid);
    const warmUpMs = run.settings.warmUpSeconds * 1_000 + Math.random() * JITTER_MS_MAX;
    await subject.apply({ kind: "failover", rate, leader, targetQueue }, warmUpMs);
    const victim = await findVictim(subject, targetQueue);
    const countElections = cluster && watchElections(cluster);
    await subject.apply({ kind: "before-fault" }, 0);
    heal = await inject(name, victim, links);
    const pauses = await subject.apply({ kind: "after-fault" }, run.settings.seconds * 1_000);
    const elections = countElections?.();
    return {
      ...pauses,
      ...(elections && { elections: elections.won, splitVotes: elections.split }),
      ...(name === "kill" && (await subject.apply({ kind: "count-losses" }, DRAIN_TIMEOUT_MS))),
      ...memoryOf(pids),
    };
  } finally {
    await heal?.();
    await run.stopAll();
    await links?.close();
  }
}

async function findVictim(
  { running, system }: Subject,
  targetQueue: string | undefined,
): Promise<Victim> {
  const { cluster } = running;
  if (cluster === undefined) {
    const index = (await running.leaderIndex?.(QUEUE)) ?? -1;
    const pid = running.pids[index];
    if (pid === undefined)
      throw new Error(`${system.title} did not report the leader of its queue`);
    return { id: index + 1, pid, edgePids: [] };
  }
  return await until(
    async () => {
      const dataGroups = (await cluster.status(1)).groups.filter((group) => group.id !== 0);
      const isBalanced = NODES.every((node) => dataGroups.some(({ leader }) => leader === node));
      const id = await cluster.leader({ queue: QUEUE });
      const targetLeader =
        targetQueue === undefined ? undefined : await cluster.leader({ queue: targetQueue });
      if (!isBalanced || targetLeader === id) return undefined;
      return {
        id,
        pid: cluster.program(id).pid,
        edgePids: startedEdges(cluster, id),
        targetLeader,
      };
    },
    { what: "every node to lead a data group" },
  );
}

/** Injects a fault, and returns the function that removes it if there is one. */
async function inject(
  fault: Fault["name"],
  victim: Victim,
  links: Links | undefined,
): Promise<(() => unknown) | undefined> {
  if (fault === "freeze") return freeze([victim.pid, ...victim.edgePids]);
  if (fault === "freeze-engine") return freeze([victim.pid]);
  if (fault === "kill") {
    process.kill(victim.pid, "SIGKILL");
    return undefined;
  }
  if (links === undefined) throw new Error("the system did not create its relays");
  const lostPeers = NODES.filter((node) =>
    fault === "isolate" ? node !== victim.id : node === victim.targetLeader,
  );
  await cutLinks(links, victim.id, lostPeers);
  return () => links.heal();
}

/** Returns a function that resumes the processes. It also runs at exit, because a paused edge would never end. */
function freeze(pids: readonly number[]): () => void {
  const resume = (): void => {
    process.off("exit", resume);
    for (const pid of pids) process.kill(pid, "SIGCONT");
  };
  process.prependListener("exit", resume);
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  return resume;
}
