/**
 * NATS and RabbitMQ in the failover benchmark. Their clients stay at the server to which they first connect, so each
 * trial runs two applications on the same queue: one at the server that fails, and one at a server that survives.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openDriver } from "../drivers/open.ts";
import type { System } from "../systems/system.ts";
import { PauseMeter } from "./pause-meter.ts";
import {
  type Application,
  type Deployment,
  QUEUE,
  type Subject,
  type SubjectDeps,
} from "./subject.ts";

/** What the clients of a peer need. */
export interface PeerClientDeps extends Pick<SubjectDeps, "defer"> {
  /** The servers, in the order in which the clients try them. */
  readonly addresses: readonly string[];
  readonly onJob: () => void;
}

/** A system that KQueuey is compared with. */
export interface Peer {
  readonly title: string;
  readonly system: System;
  /** Starts a worker and connects a producer. Returns the producer's send function. */
  readonly connect: (deps: PeerClientDeps) => Promise<Application["send"]>;
}

/** Returns the subject for a peer. Peers have neither edges nor follow-up messages, so two faults do not apply. */
export function peerSubject(peer: Peer): Subject {
  return {
    name: peer.system.name,
    faults: ["kill", "freeze", "isolate"],
    isPeer: true,
    unavailableReason: () => peer.system.unavailableReason(),
    start: (deps) => start(peer, deps),
  };
}

async function start(
  { title, system, connect }: Peer,
  { createLinks, defer }: SubjectDeps,
): Promise<Deployment> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-bench-"));
  defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 }));
  const running = await system.start(folder, createLinks);
  defer(() => running.stop());
  const driver = await openDriver(running.target);
  await driver.open(QUEUE).finally(() => driver.close());
  const leader = (await running.leaderIndex?.(QUEUE)) ?? -1;
  const pid = running.pids[leader];
  if (pid === undefined) throw new Error(`${title} did not report the leader of its queue`);
  const startAt = async (first: number, place: string): Promise<Application> => {
    const all = running.target.addresses;
    const addresses = [...all.slice(first), ...all.slice(0, first)];
    const jobs = new PauseMeter();
    const send = await connect({ addresses, onJob: () => jobs.record(), defer });
    return { label: `${title}, clients at ${place}`, send, jobs, transfers: [] };
  };
  return {
    applications: [await startAt(leader, "the leader"), await startAt(leader + 1, "a follower")],
    victim: () => Promise.resolve({ id: leader + 1, pid, edgePids: [] }),
  };
}
