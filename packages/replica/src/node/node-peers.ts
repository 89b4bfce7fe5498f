/**
 * What a node knows about the other nodes, and what it tells them about itself: addresses, features, lineage, status
 * and health. Every frame passes the filters here, in both directions.
 */

import type { MonotonicMs, NodeId } from "@kqueuey/base";
import type { NodeConfig, NodeEvents } from "../api/node-config.ts";
import type { Channel, EnginePorts, Net } from "../api/ports.ts";
import { ClusterHealth } from "../health/cluster-health.ts";
import { DiskSpace } from "../health/disk-space.ts";
import { type NodeReport, PeerStatusTracker } from "../health/peer-status.ts";
import { UNREADY } from "../health/readiness.ts";
import { ReplicaLag } from "../health/replica-lag.ts";
import { StatusReporter } from "../health/status-reporter.ts";
import { PeerLinks } from "../links/peer-links.ts";
import type { AddressBook } from "../membership/address-book.ts";
import { LineageFilter } from "../membership/lineage-filter.ts";
import { ReleaseFilter } from "../migration/release-filter.ts";
import { GroupReporter } from "../routing/group-reporter.ts";
import type { GroupTable } from "../routing/group-table.ts";
import { advertisedFeatures, PeerFeatures } from "../wire/features.ts";
import { decodeFrame, type Frame, newerFrameKind } from "../wire/frame.ts";
import type { IdleDetector } from "./idle-detector.ts";
import { createAddressBook, type NodeAddressBookDeps } from "./node-address-book.ts";
import type { ReplicaSet } from "./replica-set.ts";

/** The collaborators of {@link NodePeers}. */
interface NodePeersDeps extends Pick<NodeAddressBookDeps, "metadata" | "storage"> {
  readonly ports: EnginePorts;
  readonly events: NodeEvents;
  readonly groups: GroupTable;
  readonly idle: Pick<IdleDetector, "recordFrame" | "endQuiescence">;
  /** The lowest feature level that this node serves. */
  readonly levelMin: number;
  replicas(): Pick<ReplicaSet, "values" | "superseded" | "stopped">;
  /** Passes on a frame that has passed the filters. */
  dispatch(source: { readonly from: NodeId; readonly channel: Channel }, frame: Frame): void;
  isGreeting(): boolean;
  hasFailed(): boolean;
  nowMs(): MonotonicMs;
  wallMs(): number;
}

/** The components through which a node follows its peers. */
export class NodePeers {
  /** Sends only the frames that each peer's release and lineage allow. */
  readonly net: Net;
  readonly links: PeerLinks;
  readonly addressBook: AddressBook;
  readonly features: PeerFeatures;
  readonly lineage: LineageFilter;
  readonly statuses: PeerStatusTracker = new PeerStatusTracker(
    new DiskSpace({
      room: () => this.#deps.storage()?.room,
      storage: () => this.#deps.storage(),
      partitionsOf: (queue) => this.#deps.metadata()?.machine.transfers.target(queue)?.partitions,
      replicas: () => this.#deps.replicas().values(),
    }),
  );
  readonly replicaLag: ReplicaLag = new ReplicaLag(() => this.#deps.nowMs());
  readonly health: ClusterHealth;
  readonly statusReporter: StatusReporter;
  readonly groupReporter: GroupReporter;
  readonly #id: NodeId;
  readonly #deps: NodePeersDeps;
  readonly #releases: ReleaseFilter;

  constructor(config: NodeConfig, deps: NodePeersDeps) {
    const { events } = deps;
    this.#id = config.id;
    this.#deps = deps;
    this.lineage = this.#createLineageFilter();
    this.#releases = new ReleaseFilter(deps.levelMin, events.log);
    this.links = new PeerLinks({
      ports: deps.ports,
      isConnected: (peer) => this.features.hasReported(peer),
      deliver: (from, channel, bytes) => {
        const frame = this.#accept(from, bytes);
        if (frame !== undefined) deps.dispatch({ from, channel }, frame);
      },
      nowMs: deps.nowMs,
      wallMs: deps.wallMs,
    });
    this.net = this.lineage.guard(this.#releases.guard(this.links));
    this.features = new PeerFeatures((peer, what) =>
      events.log("warn", "peer.newer", {
        peer,
        what: `sends ${what}, which this version does not support and ignores: upgrade this node`,
      }),
    );
    this.features.record(config.id, advertisedFeatures(config.pinnedLevel));
    this.health = new ClusterHealth(config, {
      members: () => deps.metadata()?.raft.membership.membership.members ?? [],
      net: this.net,
      others: () => this.addressBook.others,
      linksChanged: () => deps.idle.endQuiescence(),
    });
    this.statusReporter = new StatusReporter(config, {
      net: this.net,
      status: () => deps.metadata()?.raft.status(),
      isDead: () => deps.hasFailed(),
      isStorageFull: () => deps.storage()?.isLogFull === true,
      diskSpace: this.statuses.diskSpace,
      members: () => this.addressBook.members,
      lineage: () => this.lineage.own.lineage,
      identity: () => this.lineage.own.identity,
      sent: (peers) => this.groupReporter.sendTo(peers),
    });
    this.groupReporter = this.#createGroupReporter();
    this.addressBook = createAddressBook(config, events, {
      isReachable: (peer) => this.statuses.report(peer, deps.nowMs()).healthy,
      ...deps,
    });
  }

  /** Decodes a peer's frame. Returns undefined if it is malformed, or if the peer's release or lineage rules it out. */
  #accept(from: NodeId, bytes: Uint8Array): Frame | undefined {
    if (!this.#releases.accepts(from, bytes) || !this.lineage.allows(from, bytes)) return undefined;
    const frame = decodeFrame(bytes);
    if (frame !== undefined) this.#deps.idle.recordFrame(frame.kind);
    if (frame?.kind === "features") this.lineage.record(from, frame);
    if (this.lineage.ignores(from)) return undefined;
    if (frame === undefined) this.reportUnknownKind(from, "frames", newerFrameKind(bytes));
    return frame;
  }

  /** Returns the latest known status of a node. */
  reportOf(id: NodeId, nowMs: MonotonicMs): NodeReport {
    if (id === this.#id) return this.statusReporter.build();
    const report = this.statuses.report(id, nowMs);
    // A peer counts as healthy for a moment after its connection has closed, although it may have stopped.
    if (report.healthy && !this.features.hasReported(id))
      return { ...report, conditions: [UNREADY] };
    return report;
  }

  /** Counts a part of a frame as contact with a peer, whose heartbeats may be waiting behind that frame. */
  onPartialFrame(from: NodeId): void {
    if (!this.features.hasReported(from) || this.lineage.ignores(from)) return;
    this.health.recordFrame(from);
    for (const { raft } of this.#deps.replicas().values())
      raft.partialFrame(this.#deps.nowMs(), from);
  }

  /** Forgets what a disconnected peer has reported, because it may return as another process. */
  forget(peer: NodeId): void {
    this.features.forget(peer);
    this.links.forget(peer);
    this.lineage.forget(peer);
    this.#releases.peerDown(peer);
    this.statuses.onDown(peer);
    this.#deps.groups.forget(peer);
    this.health.forget(peer);
  }

  /** Describes the peers with which this node does not replicate, or returns undefined if there are none. */
  describeConflicts(): string | undefined {
    return this.#releases.describeConflicts() ?? this.lineage.describeConflicts();
  }

  /** Warns that a peer has sent a kind of frame or message that only a newer release knows. */
  reportUnknownKind(from: NodeId, of: string, kind: number | undefined): void {
    if (kind !== undefined) this.features.reportUnknown(from, `${of} of kind ${kind}`);
  }

  #createLineageFilter(): LineageFilter {
    return new LineageFilter({
      replica: () => this.#deps.metadata(),
      isGreeting: () => this.#deps.isGreeting(),
      hasOtherMembers: () => this.addressBook.others.length > 0,
      report: (peer) =>
        this.statusReporter.sendTo(peer === undefined ? this.addressBook.others : [peer]),
      log: this.#deps.events.log,
    });
  }

  #createGroupReporter(): GroupReporter {
    return new GroupReporter({
      id: this.#id,
      net: this.net,
      features: this.features,
      table: this.#deps.groups,
      replicaLag: this.replicaLag,
      metadata: () => this.#deps.metadata(),
      replicas: () => this.#deps.replicas().values(),
      stopped: () => this.#deps.replicas().stopped(),
      superseded: () => this.#deps.replicas().superseded(),
      boot: () => this.#deps.storage()?.boot,
      others: () => this.addressBook.others,
      nowMs: () => this.#deps.nowMs(),
    });
  }
}
