/**
 * Tracks which nodes reach each other and how loaded they are. Two nodes reach each other if each hears the other. A
 * node cannot tell whether its own frames arrive, so every node reports the peers that it hears.
 *
 * The result only decides where leaders run and whether calls keep waiting. No safety property depends on it.
 */
import type { NodeId } from "@kqueuey/base";
import { raftConfig } from "@kqueuey/raft";
import type { NodeConfig } from "../api/node-config.ts";
import type { Net } from "../api/ports.ts";
import { controlFrame } from "../wire/frame.ts";
import type { HealthReport, NodeLoad } from "../wire/health-report.ts";
import { Isolation, type IsolationDeps } from "./isolation.ts";
import { STATUS_EVERY_MS } from "./peer-status.ts";
import { StallDetector } from "./stall-detector.ts";

/** A peer is no longer heard after a silence of this many status intervals and this many election timeouts. */
const SILENCE = { statuses: 3, electionTimeouts: 2.5 };
const CHECK_EVERY_MS = 100;

/** The collaborators of {@link ClusterHealth}. */
export interface ClusterHealthDeps extends Pick<IsolationDeps, "members"> {
  readonly net: Net;
  others(): readonly NodeId[];
  /** Called when a peer reports that it has started or stopped hearing a node. */
  linksChanged(): void;
}

/** One node's view of the connectivity and the load of all nodes. */
export class ClusterHealth {
  /** The stalls of this process. All times in this class are readings of its running clock. */
  readonly stalls: StallDetector;
  /** Whether this node has lost the majority of the cluster. */
  readonly isolation: Isolation = new Isolation({
    members: () => this.#deps.members(),
    reaches: (node) => this.reaches(node),
  });
  readonly #id: NodeId;
  readonly #deps: ClusterHealthDeps;
  readonly #silenceMs: number;
  readonly #heardAtMs = new Map<NodeId, number>();
  readonly #reports = new Map<NodeId, HealthReport>();
  /** Since when each peer has reached more nodes than this one. */
  readonly #betterSinceMs = new Map<NodeId, number>();
  /** The number of peers that this node heard at the last check. */
  #heardCount = 0;
  #nextCheckMs = 0;

  constructor({ id, raft }: Pick<NodeConfig, "id" | "raft">, deps: ClusterHealthDeps) {
    const { electionTimeoutMinMs } = raftConfig(id, raft);
    this.stalls = new StallDetector(electionTimeoutMinMs);
    this.#id = id;
    this.#deps = deps;
    this.#silenceMs = Math.max(
      SILENCE.statuses * STATUS_EVERY_MS,
      SILENCE.electionTimeouts * electionTimeoutMinMs,
    );
  }

  /** Records that a frame arrived from a peer on the main channel. */
  recordFrame(from: NodeId): void {
    this.#heardAtMs.set(from, this.stalls.runningMs);
  }

  /** Records a peer's report. */
  onReport(from: NodeId, report: HealthReport): void {
    if (report.hears.join() !== this.#reports.get(from)?.hears.join()) this.#deps.linksChanged();
    this.#reports.set(from, report);
  }

  /** Forgets the report of a disconnected peer, whose next process may be a version that sends none. */
  forget(peer: NodeId): void {
    this.#reports.delete(peer);
    this.#betterSinceMs.delete(peer);
  }

  /** Compares this node with its peers, and tells them if it has started or stopped hearing one. */
  tick(): void {
    const { runningMs } = this.stalls;
    if (runningMs < this.#nextCheckMs) return;
    this.#nextCheckMs = runningMs + CHECK_EVERY_MS;
    this.isolation.tick(runningMs);
    const others = this.#deps.others();
    const heardCount = this.#heardPeers().length;
    if (heardCount !== this.#heardCount) this.sendTo(others);
    this.#heardCount = heardCount;
    const reachesAll = others.every((peer) => this.reaches(peer));
    for (const peer of others) {
      if (reachesAll || this.reachAdvantage(peer) <= 0) this.#betterSinceMs.delete(peer);
      else if (!this.#betterSinceMs.has(peer)) this.#betterSinceMs.set(peer, runningMs);
    }
  }

  /** Sends this node's report to those of `peers` that can read it. */
  sendTo(peers: readonly NodeId[]): void {
    const report = { load: this.stalls.load, hears: this.#heardPeers() };
    const frame = controlFrame({ kind: "health", report });
    for (const peer of peers) {
      this.#deps.net.send(peer, "main", frame);
    }
  }

  /** Returns true if frames pass in both directions between this node and `peer`, as far as this node knows. */
  reaches(peer: NodeId): boolean {
    return this.#areLinked(this.#id, peer);
  }

  /** Returns true if this node is not stalling and reaches every peer, and no peer can count as silent within `ms`. */
  staysHealthyFor(ms: number): boolean {
    if (this.stalls.isStalling) return false;
    const sinceMs = this.stalls.runningMs + ms - this.#silenceMs;
    return this.#deps
      .others()
      .every((peer) => this.reaches(peer) && (this.#heardAtMs.get(peer) ?? 0) > sinceMs);
  }

  /** Returns the load that a peer reports, or undefined if it is silent. */
  loadOf(peer: NodeId): NodeLoad | undefined {
    return this.#reportOf(peer)?.load;
  }

  /** Returns how many more nodes a peer reaches than this node does, which may be negative. It is 0 if unknown. */
  reachAdvantage(peer: NodeId): number {
    if (this.#reportOf(peer) === undefined) return 0;
    let advantage = 0;
    for (const other of [this.#id, ...this.#deps.others()]) {
      advantage += Number(this.#areLinked(peer, other)) - Number(this.reaches(other));
    }
    return advantage;
  }

  /**
   * Returns true if a peer has reached more nodes than this one for some time. A brief advantage means nothing, because
   * the nodes notice at different times that a third node has stopped or started.
   */
  isBetterConnected(peer: NodeId): boolean {
    const sinceMs = this.#betterSinceMs.get(peer);
    return sinceMs !== undefined && this.stalls.runningMs - sinceMs >= this.#silenceMs;
  }

  /** True if some peer reached more nodes than this one at the last check. */
  get hasBetterConnectedPeer(): boolean {
    return this.#betterSinceMs.size > 0;
  }

  #areLinked(one: NodeId, other: NodeId): boolean {
    return one === other || (this.#hears(one, other) && this.#hears(other, one));
  }

  /** A peer without a current report is assumed to hear every node, so that the other end of the link decides. */
  #hears(listener: NodeId, sender: NodeId): boolean {
    if (listener !== this.#id) return this.#reportOf(listener)?.hears.includes(sender) ?? true;
    const heardAtMs = this.#heardAtMs.get(sender);
    return heardAtMs !== undefined && this.stalls.runningMs - heardAtMs < this.#silenceMs;
  }

  #heardPeers(): NodeId[] {
    return this.#deps.others().filter((peer) => this.#hears(this.#id, peer));
  }

  #reportOf(peer: NodeId): HealthReport | undefined {
    return this.#hears(this.#id, peer) ? this.#reports.get(peer) : undefined;
  }
}
