/** Builds this node's own status, both for operators and for the report that it sends to its peers twice a second. */
import { logIndex, type NodeId, term } from "@kqueuey/base";
import type { RaftStatus } from "@kqueuey/raft";
import type { MemberAddress } from "@kqueuey/storage";
import type { NodeConfig } from "../api/node-config.ts";
import type { Net } from "../api/ports.ts";
import { advertisedFeatures, withIdentity } from "../wire/features.ts";
import { controlFrame } from "../wire/frame.ts";
import type { DiskSpace } from "./disk-space.ts";
import { type NodeReport, roleOf } from "./peer-status.ts";
import { DISK_FULL } from "./transfer-rules.ts";

/** The collaborators of {@link StatusReporter}. */
export interface StatusReporterDeps {
  readonly net: Net;
  /** Returns the Raft status of group 0, once it is open. */
  status(): RaftStatus | undefined;
  isDead(): boolean;
  isStorageFull(): boolean;
  readonly diskSpace: Pick<DiskSpace, "hasUrgentChange" | "hasReport" | "takeReport">;
  /** Returns the addresses of all known members. */
  members(): readonly MemberAddress[];
  /** Returns the lineage of this node's data. */
  lineage(): string;
  /** Returns the identity that the peers compare with theirs, if there is one. */
  identity(): string | undefined;
  /** Called after the status was sent to `peers`, so that the report on the data groups follows it. */
  sent(peers: readonly NodeId[]): void;
}

type ReportConfig = Pick<
  NodeConfig,
  "id" | "clientUrl" | "conditions" | "pinnedLevel" | "nodeInfo"
>;

/** Sends this node's features, status and conditions to its peers. */
export class StatusReporter {
  readonly #config: ReportConfig;
  readonly #deps: StatusReporterDeps;
  /** Whether the last report said that the disk is full. Undefined if it has never been full. */
  #reportedFull: boolean | undefined;
  #hostReports = "";

  constructor(config: ReportConfig, deps: StatusReporterDeps) {
    this.#config = config;
    this.#deps = deps;
  }

  /** Returns this node's current status. */
  build(): NodeReport {
    return {
      id: this.#config.id,
      healthy: !this.#deps.isDead(),
      conditions: this.#conditions(),
      nodeInfo: this.#config.nodeInfo(),
      ...this.#status(),
    };
  }

  #status(): Pick<NodeReport, "role" | "term" | "applied" | "clientUrl"> {
    const status = this.#deps.status();
    return {
      role: status === undefined ? "unknown" : roleOf(status),
      term: status?.term ?? term(0),
      applied: status?.applied ?? logIndex(0),
      clientUrl: this.#config.clientUrl(),
    };
  }

  /**
   * True if the disk has become full, has free space again, or has considerably more or less room than at the last
   * report. Under load, the leader must learn of that change at once.
   */
  get hasUrgentChange(): boolean {
    return this.#hasFullChanged || this.#deps.diskSpace.hasUrgentChange;
  }

  /** Returns true if disk space or memory is short, or the load or the host's reports are new since the last call. */
  takeNews(load: string): boolean {
    const before = this.#hostReports;
    this.#hostReports = `${load} ${this.#conditions()} ${this.#config.nodeInfo()}`;
    const isShort = this.hasUrgentChange || this.#deps.diskSpace.hasReport;
    return isShort || this.#hostReports !== before;
  }

  get #hasFullChanged(): boolean {
    return this.#deps.isStorageFull() !== (this.#reportedFull ?? false);
  }

  /** Returns the host's conditions with `disk.full` corrected, because the engine notices that before the host does. */
  #conditions(): readonly string[] | undefined {
    const names = this.#config.conditions?.();
    if (this.#reportedFull === undefined) return names;
    const others = names?.filter((name) => name !== DISK_FULL) ?? [];
    return this.#reportedFull ? [DISK_FULL, ...others] : others;
  }

  /** Sends only the status, by which the peers judge that this node is healthy. */
  sendStatusTo(peers: readonly NodeId[]): void {
    const frame = controlFrame({ kind: "status", ...this.#status() });
    for (const peer of peers) this.#deps.net.send(peer, "main", frame);
    this.#deps.sent(peers);
  }

  /** Sends the features, the status and the conditions to `peers`. */
  sendTo(peers: readonly NodeId[]): void {
    if (this.#hasFullChanged) this.#reportedFull = this.#deps.isStorageFull();
    const { net } = this.#deps;
    const { role, term: at, applied, clientUrl, conditions: names, nodeInfo } = this.build();
    const frame = controlFrame({ kind: "status", role, term: at, applied, clientUrl });
    const lineage = this.#deps.lineage();
    const space = this.#deps.diskSpace.takeReport();
    const features = controlFrame({
      kind: "features",
      names: withIdentity(advertisedFeatures(this.#config.pinnedLevel), this.#deps.identity()),
      members: this.#deps.members(),
      nodeInfo,
      ...(lineage === "" ? {} : { lineage }),
      ...(space && { space }),
    });
    for (const peer of peers) {
      net.send(peer, "main", features);
      net.send(peer, "main", frame);
      if (names === undefined) continue;
      net.send(peer, "main", controlFrame({ kind: "conditions", names }));
    }
    this.#deps.sent(peers);
  }
}
