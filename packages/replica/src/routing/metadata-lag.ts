/**
 * Decides whether this node's copy of group 0 is recent enough to serve calls to data groups. Access keys, policies and
 * pauses are checked against that copy, and a data group works without group 0, so nothing else would stop a node that
 * is cut off from group 0 from honouring a revoked key. See docs/internals/groups/routing.md.
 *
 * After a start, and after a silence such as a pause of the process, the reports that arrive may be old. The node then
 * sends a new probe number, and trusts only the reports that echo it.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import { majoritySize } from "@kqueuey/raft";

/** How long a node may lag behind an index that a peer has applied, or hear no report at all. */
export const METADATA_LAG_MS_MAX = 2_000;
/** Indexes that are heard within this time of each other share one entry, which limits the number of entries. */
const RESOLUTION_MS = 100;
const ENTRIES_MAX = 64;

/** What {@link MetadataLag} reads from this node's replica of group 0. */
export interface MetadataLagDeps {
  readonly id: NodeId;
  appliedIndex(): number;
  /** Returns the last index that the log had when the node started and that no leader has discarded since. */
  recoveredIndex(): number;
  voters(): readonly NodeId[];
  /** Returns true if this node leads group 0 and has applied the entries of all earlier terms. */
  isServing(): boolean;
}

/** What a peer's report says about group 0. */
export interface PeerMetadata {
  readonly index: number;
  /** True if the peer passes this check itself. */
  readonly isCurrent: boolean;
  /** The latest probe of this process that the peer had received, or 0. */
  readonly echo: number;
}

/** An index that this node has not applied, and the time at which it first heard of it. */
interface Target {
  index: number;
  readonly sinceMs: number;
}

/** Tracks how far, and for how long, this node is behind its peers in group 0. */
export class MetadataLag {
  readonly #deps: MetadataLagDeps;
  /** Ordered by index and by time. */
  #targets: Target[] = [];
  /** The peers that have echoed the current probe. Undefined once the echoes suffice. */
  #echoes: Set<NodeId> | undefined = new Set();
  #probe = 1;
  #wasConfirmed = false;
  #hasAppliedRecoveredLog = false;
  #heardAtMs = 0;

  constructor(deps: MetadataLagDeps) {
    this.#deps = deps;
  }

  /** The number that this node asks its peers to echo. */
  get probe(): number {
    return this.#probe;
  }

  /** Records a peer's report. Returns true if the report was built after this node's last start or silence. */
  record(from: NodeId, peer: PeerMetadata, nowMs: MonotonicMs): boolean {
    this.#detectSilence(nowMs);
    this.#heardAtMs = nowMs;
    this.#addTarget(peer.index, nowMs);
    if (peer.echo !== this.#probe) return false;
    this.#echoes?.add(from);
    if (peer.isCurrent) this.#confirm(nowMs);
    return true;
  }

  /** Returns true if the node may serve calls to data groups. */
  isCurrent(nowMs: MonotonicMs): boolean {
    this.#detectSilence(nowMs);
    if (this.#echoes !== undefined && this.#hasQuorum(this.#echoes)) this.#confirm(nowMs);
    if (this.#echoes !== undefined) return false;
    const applied = this.#deps.appliedIndex();
    // The commit index is stored lazily, so the node may have applied more before it restarted than any peer reports.
    this.#hasAppliedRecoveredLog ||= applied >= this.#deps.recoveredIndex();
    if (!this.#hasAppliedRecoveredLog) return false;
    while ((this.#targets[0]?.index ?? Number.POSITIVE_INFINITY) <= applied) this.#targets.shift();
    return nowMs - (this.#targets[0]?.sinceMs ?? nowMs) < METADATA_LAG_MS_MAX;
  }

  #detectSilence(nowMs: MonotonicMs): void {
    if (nowMs - this.#heardAtMs < METADATA_LAG_MS_MAX) return;
    this.#heardAtMs = nowMs;
    this.#probe += 1;
    this.#echoes = new Set();
  }

  #addTarget(index: number, nowMs: MonotonicMs): void {
    const last = this.#targets.at(-1);
    if (index <= (last?.index ?? this.#deps.appliedIndex())) return;
    const isFull = this.#targets.length >= ENTRIES_MAX;
    if (last !== undefined && (isFull || nowMs - last.sinceMs < RESOLUTION_MS)) last.index = index;
    else this.#targets.push({ index, sinceMs: nowMs });
  }

  /**
   * Returns true if a majority of group 0's voters has echoed, which is needed when no peer is current. After a restart
   * of all nodes, each may have applied less than before, so the first node to be current must be the leader.
   */
  #hasQuorum(echoes: ReadonlySet<NodeId>): boolean {
    if (!this.#wasConfirmed && !this.#deps.isServing()) return false;
    const voters = this.#deps.voters();
    const heard = voters.filter((id) => id === this.#deps.id || echoes.has(id));
    return heard.length >= majoritySize(voters.length);
  }

  /** Ends the wait for echoes. The indexes heard so far may be of any age, so they are overdue at once. */
  #confirm(nowMs: MonotonicMs): void {
    if (this.#echoes === undefined) return;
    this.#echoes = undefined;
    this.#wasConfirmed = true;
    const index = this.#targets.at(-1)?.index ?? 0;
    this.#targets = [{ index, sinceMs: nowMs - METADATA_LAG_MS_MAX }];
  }
}
