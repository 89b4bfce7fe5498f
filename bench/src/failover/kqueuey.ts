/** KQueuey in the failover benchmark. The nodes, the producer and the worker have their default timeouts. */
import { type ClusterClient, createClient, DeadLetter } from "@kqueuey/client";
import { type Cluster, createCluster } from "../../../test/system/harness/cluster.ts";
import { startedEdges, watchElections } from "../../../test/system/harness/log-events.ts";
import { until } from "../../../test/system/harness/until.ts";
import { FAULTS } from "./faults.ts";
import { PauseMeter } from "./pause-meter.ts";
import {
  type Deployment,
  NODES,
  QUEUE,
  type Subject,
  type SubjectDeps,
  type Victim,
} from "./subject.ts";

/** The queue for follow-up messages and dead letters. A new cluster puts its second queue in another Raft group. */
const TARGET = "target";
/** These options only silence the workers and shorten the cleanup. */
const WORK_OPTIONS = { onError: (): void => undefined, stopTimeoutMs: 0 };

/** Returns KQueuey with `edges` edge processes per node. */
export function kqueueySubject(name: string, edges: number): Subject {
  return {
    name,
    faults: FAULTS.map((fault) => fault.name).filter(
      (fault) => edges > 0 || fault !== "freeze-engine",
    ),
    isPeer: false,
    unavailableReason: () => undefined,
    start: (deps) => start(edges, deps),
  };
}

async function start(
  edges: number,
  { fault, createLinks, defer }: SubjectDeps,
): Promise<Deployment> {
  const cluster = await createCluster({ flags: ["--edges", String(edges)], links: createLinks });
  defer(() => cluster.stop());
  cluster.startAll();
  await cluster.leader();
  await until(
    async () => {
      const { groups } = await cluster.status(1);
      const leaders = groups.filter(({ id }) => id !== 0).map(({ leader }) => leader);
      return NODES.every((id) => leaders.includes(id) && startedEdges(cluster, id).length >= edges);
    },
    { what: "every node to lead a data group and to start its edges" },
  );
  const connect = (): ClusterClient => {
    const client = createClient({ endpoints: cluster.endpoints });
    defer(() => client.close());
    return client;
  };
  const producer = connect();
  await producer.createQueue(QUEUE);
  const queue = producer.queue(QUEUE);
  const jobs = new PauseMeter();
  const hasTarget = fault === "cut-link";
  const transfers = hasTarget ? await consumeTarget(connect()) : [];
  let handled = 0;
  connect()
    .queue(QUEUE)
    .work(({ body }, context) => {
      jobs.record();
      if (!hasTarget) return;
      handled += 1;
      if (handled % 2 === 0) throw new DeadLetter("every second job fails");
      context.send(TARGET, body);
    }, WORK_OPTIONS);
  const label = edges === 0 ? "KQueuey" : "KQueuey with edges";
  return {
    applications: [{ label, send: (body) => queue.send(body), jobs, transfers }],
    victim: () => findVictim(cluster, hasTarget),
    watchElections: () => watchElections(cluster),
  };
}

/** Creates the target queue and starts its worker. Returns the meters of follow-up messages and of dead letters. */
async function consumeTarget(client: ClusterClient): Promise<PauseMeter[]> {
  await client.createQueue(TARGET);
  await client.setQueueAttributes(QUEUE, { deadLetter: { queue: TARGET, maximumReceives: 10 } });
  const [followUps, deadLetters] = [new PauseMeter(), new PauseMeter()];
  client.queue(TARGET).work(({ deadLetterSource }) => {
    (deadLetterSource === undefined ? followUps : deadLetters).record();
  }, WORK_OPTIONS);
  return [followUps, deadLetters];
}

function findVictim(cluster: Cluster, hasTarget: boolean): Promise<Victim> {
  return until(
    async () => {
      const id = await cluster.leader({ queue: QUEUE });
      const targetLeader = hasTarget ? await cluster.leader({ queue: TARGET }) : undefined;
      if (targetLeader === id) return undefined;
      return {
        id,
        pid: cluster.program(id).pid,
        edgePids: startedEdges(cluster, id),
        targetLeader,
      };
    },
    { what: "different nodes to lead the queue and its target" },
  );
}
