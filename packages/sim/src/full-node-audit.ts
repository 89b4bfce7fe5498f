/**
 * Fills the disk of one node for the whole run, and checks what the cluster promises about that node. The `full-disk`
 * fault cannot show this, because it heals before the run checks progress and erasure.
 */
import type { NodeId } from "@kqueuey/base";
import type { Violation } from "./checkers/checker.ts";
import type { SimCluster } from "./cluster/cluster.ts";
import type { ShortageWorkload } from "./workload/shortage/shortage-workload.ts";

const PROMISES = {
  readiness: "a node that cannot store committed entries is not ready",
  catchUp: "a full node catches up once its backlog is gone",
  reserve: "a node that has space again keeps some of it for the next time that its disk is full",
} as const;

/** This many sends exceed the segments that a node has ready. */
const SENDS_MAX = 150;
const SEND_PAUSE_MS = 25;
/** A node with space is never this many entries behind a client that sends one at a time. */
const LAG_ENTRIES = 3;
/** A node that is still behind after this time has not found any space by compacting its files. */
const STUCK_MS = 3_000;
const CATCH_UP_LIMIT_MS = 45_000;
/** A WAL keeps a sealed segment, the active one and the next. */
const WAL_SEGMENTS_MIN = 3;
const POLL_INTERVAL_MS = 100;

/** The collaborators of {@link FullNodeAudit}. */
export interface FullNodeAuditDeps {
  readonly cluster: SimCluster;
  readonly workload: Pick<ShortageWorkload, "largeGroup" | "emptyLarge">;
  /** Sends a batch to the large queue, and runs the simulation until the call has ended. */
  sendLarge(): void;
}

/** Makes one node fall behind. Its methods run the simulation, and must be called while there are no faults. */
export class FullNodeAudit {
  readonly node: NodeId;
  readonly #deps: FullNodeAuditDeps;

  constructor(node: NodeId, deps: FullNodeAuditDeps) {
    this.node = node;
    this.#deps = deps;
  }

  /** Takes the node's free space, and sends until the node is a few entries behind. Returns false if it keeps up. */
  fallBehind(): boolean {
    const { cluster } = this.#deps;
    cluster.disk(this.node).leaveFree(0);
    for (let left = SENDS_MAX; left > 0; left--) {
      this.#deps.sendLarge();
      cluster.world.runFor(SEND_PAUSE_MS);
      if (this.#lag() < LAG_ENTRIES) continue;
      cluster.world.runFor(STUCK_MS);
      if (this.#lag() < LAG_ENTRIES) continue;
      cluster.log(this.node, `the disk is full, and the node is ${this.#lag()} entries behind`);
      return true;
    }
    return false;
  }

  /** Checks that the node is not ready while it is behind, and that it recovers once the large queue is empty. */
  checkCatchUp(): Violation[] {
    const { cluster, workload } = this.#deps;
    const violations: Violation[] = [];
    const report = (promise: string): void => {
      const what = `at ${cluster.world.nowMs}, node ${this.node} is ${this.#lag()} entries behind`;
      const checkClass = promise === PROMISES.readiness ? "safety" : "convergence";
      violations.push({ checker: "run", checkClass, promise, what });
    };
    if (this.#lag() >= LAG_ENTRIES && this.#isReady()) report(PROMISES.readiness);
    workload.emptyLarge();
    if (!this.#eventually(() => this.#lag() === 0 && this.#isReady())) report(PROMISES.catchUp);
    // Without the reserve, a node whose free space is taken again has no room for even the smallest snapshot.
    else if (!this.#eventually(() => this.#hasReserve()) && !this.#hasSpareSegments())
      report(PROMISES.reserve);
    return violations;
  }

  #eventually(condition: () => boolean): boolean {
    for (let ms = 0; ms < CATCH_UP_LIMIT_MS && !condition(); ms += POLL_INTERVAL_MS)
      this.#deps.cluster.world.runFor(POLL_INTERVAL_MS);
    return condition();
  }

  /** The WAL can return these. They may leave a few bytes too little for the reserve file. */
  #hasSpareSegments(): boolean {
    const files = this.#deps.cluster.disk(this.node).files();
    return files.filter(({ path }) => path.startsWith("wal/")).length > WAL_SEGMENTS_MIN;
  }

  #hasReserve(): boolean {
    const files = this.#deps.cluster.disk(this.node).files();
    return files.some(({ path, bytes }) => path === "reserve" && bytes > 0);
  }

  #isReady(): boolean {
    const engine = this.#deps.cluster.process(this.node)?.engine;
    return engine !== undefined && engine.unreadyReason() === undefined;
  }

  /** Returns how many entries of the large queue's group the node has applied fewer than any other node. */
  #lag(): number {
    const { cluster, workload } = this.#deps;
    const applied = (id: NodeId): number =>
      cluster.replica(id, workload.largeGroup)?.machine.appliedIndex ?? 0;
    return Math.max(...cluster.ids.map(applied)) - applied(this.node);
  }
}
