/**
 * What a node tells clients about its cluster: the cluster's identity and the members' client URLs. The leader creates
 * the identity.
 */
import type { MonotonicMs } from "@kqueuey/base";
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import { clusterIdentity, renewIdentity } from "../broker/settings/cluster-identity.ts";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { type Host, repeat } from "../host/host-port.ts";

const REFRESH_INTERVAL_MS = 100;

/** The identity and the members of a cluster, as one node knows them. */
export interface ClusterDirectory {
  /** Empty while the node does not know the identity. */
  readonly identity: string;
  /** An entry is empty while the node does not know that member's URL. */
  readonly memberUrls: readonly string[];
}

/** Dependencies of `DirectoryTracker`. */
export interface DirectoryTrackerDeps {
  readonly engine: Pick<NodeEngine, "replica" | "reports">;
  readonly settings: ClusterSettings;
  readonly host: Host;
}

/** Caches the directory, so that thousands of connections can check it for changes cheaply. */
export class DirectoryTracker {
  readonly #deps: DirectoryTrackerDeps;
  #current: ClusterDirectory = { identity: "", memberUrls: [] };
  #stopPolling: (() => void) | undefined;
  #expiresMs = Number.NEGATIVE_INFINITY;
  #isCreatingIdentity = false;

  constructor(deps: DirectoryTrackerDeps) {
    this.#deps = deps;
  }

  /** The same object is returned until something in it changes. */
  get current(): ClusterDirectory {
    const nowMs = this.#deps.host.monotonicMs();
    if (nowMs >= this.#expiresMs) this.#refresh(nowMs);
    return this.#current;
  }

  /** Polls until the cluster has an identity, and creates it if this node is the leader. */
  start(): void {
    this.#stopPolling = repeat(this.#deps.host, REFRESH_INTERVAL_MS, () => {
      if (clusterIdentity(this.#deps.settings) === undefined) this.#createIdentity();
      else this.stop();
    });
  }

  stop(): void {
    this.#stopPolling?.();
  }

  #refresh(nowMs: MonotonicMs): void {
    this.#expiresMs = nowMs + REFRESH_INTERVAL_MS;
    const { engine, settings } = this.#deps;
    const identity = clusterIdentity(settings) ?? "";
    const memberUrls = engine.reports(nowMs).map(({ clientUrl }) => clientUrl);
    const known = this.#current;
    if (identity === known.identity && memberUrls.join() === known.memberUrls.join()) return;
    this.#current = { identity, memberUrls };
  }

  #createIdentity(): void {
    const replica = this.#deps.engine.replica(METADATA_GROUP);
    if (this.#isCreatingIdentity || replica?.isLeader !== true) return;
    this.#isCreatingIdentity = true;
    // After a failure, the next poll tries again.
    const done = (): void => {
      this.#isCreatingIdentity = false;
    };
    renewIdentity(this.#deps.host, this.#deps.settings, undefined).then(done, done);
  }
}
