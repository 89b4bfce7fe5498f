/** What each node last said of itself: for people and for load balancers. Nothing that is promised rests on it. */
import type { LogIndex, MonotonicMs, NodeId, Term } from "@kqueuey/base";
import { logIndex, term } from "@kqueuey/base";
import type { RaftStatus } from "@kqueuey/raft";
import { RoundTrips } from "./round-trips.ts";
import type { NodeRole } from "./wire/frame.ts";

/** Twice a second every node tells the others. */
export const STATUS_EVERY_MS = 500;
/** Among the conditions of a node whose log has no room. */
export const DISK_FULL = "disk.full";
/** A node not heard from for this long is called unhealthy. */
const HEALTHY_WITHIN_MS = 2_000;

export interface NodeReport {
  readonly id: NodeId;
  readonly role: NodeRole;
  readonly term: Term;
  readonly applied: LogIndex;
  readonly clientUrl: string;
  readonly healthy: boolean;
  /** What is wrong with it, by name; undefined when it does not say. */
  readonly conditions: readonly string[] | undefined;
  /** How long a message there and back takes; known to the leader alone. */
  readonly roundTripMs?: number | undefined;
  /** What its host tells people of it; empty when it does not say. */
  readonly about: string;
}

interface Heard {
  readonly role: NodeRole;
  readonly term: Term;
  readonly applied: LogIndex;
  readonly clientUrl: string;
  readonly atMs: MonotonicMs;
}

export class Peers {
  readonly trips: RoundTrips = new RoundTrips();
  readonly #heard = new Map<NodeId, Heard>();
  readonly #conditions = new Map<NodeId, readonly string[]>();
  readonly #full = new Set<NodeId>();
  readonly #about = new Map<NodeId, string>();
  /** Who said anything of itself over this connection. */
  readonly #told = new Set<NodeId>();
  /** Who said over this connection that its copy is open: before that nobody answers heartbeats. */
  readonly #open = new Set<NodeId>();
  /** The last term in which it was said that its leader had forgotten something. */
  #forgetfulTerm = 0;

  /** A peer's status frame arrived. */
  onStatus(from: NodeId, status: Omit<Heard, "atMs">, nowMs: MonotonicMs): void {
    this.#heard.set(from, { atMs: nowMs, ...status });
    this.#told.add(from);
    if (status.role !== "unknown") this.#open.add(from);
  }

  /** Those whose disks are full; it changes as they say. */
  get full(): ReadonlySet<NodeId> {
    return this.#full;
  }

  onConditions(from: NodeId, names: readonly string[]): void {
    if (names.includes(DISK_FULL)) this.#full.add(from);
    else this.#full.delete(from);
    this.#conditions.set(from, names);
  }

  onAbout(from: NodeId, text: string): void {
    this.#about.set(from, text);
  }

  onHeartbeatSent(to: NodeId, nowMs: MonotonicMs): void {
    if (this.#open.has(to)) this.trips.sent(to, nowMs);
  }

  /** Its next process may be of a version that does not tell. */
  onDown(peer: NodeId): void {
    this.#told.delete(peer);
    this.#open.delete(peer);
    this.#conditions.delete(peer);
    this.#full.delete(peer);
    this.trips.forget(peer);
    this.#about.delete(peer);
  }

  /**
   * Of a leader: who has applied more than the leader's log has, once a term. What was applied was acknowledged, and
   * every later leader has it, unless old or empty disks made up the majority that elected it. Gives a line's fields.
   */
  whatIsForgotten({
    role,
    term: at,
    lastIndex: last,
  }: Pick<RaftStatus, "role" | "term" | "lastIndex">):
    | Readonly<Record<string, string | number>>
    | undefined {
    if (role !== "leader" || at === this.#forgetfulTerm) return undefined;
    for (const [peer, { applied, term: peerTerm }] of this.#heard) {
      // A leader that stood still may hear how far the others came before it hears that another one leads.
      if (applied <= last || peerTerm > at) continue;
      this.#forgetfulTerm = at;
      const next = `entries ${last + 1} to ${applied} were acknowledged and are missing here; node ${peer} has them: to keep them, stop all nodes now and save its directory`;
      return { peer, applied, last, next };
    }
    return undefined;
  }

  /** Whether it is there and has said what it is, which it does after what it understands. */
  isKnown(id: NodeId, nowMs: MonotonicMs): boolean {
    return this.#told.has(id) && this.report(id, nowMs).healthy;
  }

  /** What is known of a node. */
  report(id: NodeId, nowMs: MonotonicMs): NodeReport {
    const heard = this.#heard.get(id);
    if (heard === undefined) {
      const nothing = { term: term(0), applied: logIndex(0), clientUrl: "" };
      const untold = { conditions: undefined, about: "" };
      return { id, role: "unknown", ...nothing, healthy: false, ...untold };
    }
    const healthy = nowMs - heard.atMs <= HEALTHY_WITHIN_MS;
    const { role, term: at, applied, clientUrl } = heard;
    const conditions = healthy ? this.#conditions.get(id) : undefined;
    const roundTripMs = this.trips.quickestMs(id);
    const about = this.#about.get(id) ?? "";
    const known = { term: at, applied, clientUrl, healthy, conditions, roundTripMs, about };
    return { id, role: healthy ? role : "unknown", ...known };
  }
}

/** What a node calls itself. */
export function roleOf(
  status: Pick<RaftStatus, "id" | "probation" | "role" | "membership">,
): NodeRole {
  if (status.probation) return "probation";
  if (status.role === "leader") return "leader";
  const member = status.membership.members.find(({ id }) => id === status.id);
  if (member?.role !== "voter") return "learner";
  return status.role === "follower" ? "follower" : "candidate";
}
