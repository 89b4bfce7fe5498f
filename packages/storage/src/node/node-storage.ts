/**
 * The entry point to a node's storage: its identity, the WAL that all groups share, and each group's store. Opening it
 * validates that this node may use the data directory, and runs recovery.
 */
import { assert, type GroupId, type MonotonicMs, must, type NodeId } from "@kqueuey/base";
import { DEFAULT_LIMITS, type GroupStoreLimits } from "../api/group-deps.ts";
import type { GroupStore } from "../api/group-store.ts";
import type { RepairPeers } from "../api/repair-peers.ts";
import type { BodyFraming, StoragePorts } from "../api/store-types.ts";
import { writeCorruptionMarker } from "../group/corruption-reset.ts";
import type { GroupEngine } from "../group/group-engine.ts";
import { type GroupFolders, listGroupFolders } from "../group/group-folders.ts";
import { DrainingDisk } from "../io/draining-disk.ts";
import { runSteps, type StepDone } from "../io/files.ts";
import { Pacer } from "../io/pacer.ts";
import { ReserveFile } from "../io/reserve-file.ts";
import {
  corruptionFailure,
  newerFailure,
  type StoreDone,
  type StoreFailure,
} from "../io/store-result.ts";
import { Scrubber, type ScrubStats } from "../repair/scrubber.ts";
import { LOG_START } from "../wal/group-log.ts";
import { openWal, quarantineWal, withDraftSpace } from "../wal/open.ts";
import type { RecoveredGroup, Wal, WalConfig, WalFailure, WalStats } from "../wal/types.ts";
import type { DiskRoom } from "./disk-room.ts";
import { Eraser, type ErasureContext, type ErasureStats } from "./eraser.ts";
import { GroupStores } from "./group-stores.ts";
import type { KnownMembers, MemberAddress } from "./members-file.ts";
import { MembersFileWriter } from "./members-file-writer.ts";
import {
  GROUPS_FORMAT,
  type Identity,
  type NodeMeta,
  type OpenRejection,
  openIdentity,
  scrubbedNodeMeta,
  writeIdentity,
} from "./node-meta.ts";
import { Reclaimer } from "./reclaimer.ts";
import { SpaceMeter } from "./space-meter.ts";

/** Settings and callbacks of `openNodeStorage`. */
export interface NodeStorageConfig {
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  readonly nodeId: NodeId;
  /** The bootstrap members. If given, they must match the directory's, unless the membership has changed since. */
  readonly members?: readonly MemberAddress[] | undefined;
  /** If the directory is empty, this node joins the existing members instead of bootstrapping with them. */
  readonly joins?: boolean | undefined;
  /** The groups to host. Any other groups in the directory are opened too. */
  readonly groups: readonly GroupId[];
  readonly framing: BodyFraming;
  readonly limits?: Partial<GroupStoreLimits>;
  readonly wal?: Partial<WalConfig>;
  /** Called with the directory's members before the WAL is read, because recovery may need repairs from them. */
  readonly onMembers?: (members: KnownMembers | undefined) => void;
  /** Returns a group's peers for repairing corrupt data. Offline tools omit it, and nothing is fetched or scrubbed. */
  readonly repairPeers?: (group: GroupId) => RepairPeers;
  /** Called for corruption that the node repairs from memory while it keeps running. */
  readonly onRewrite?: (corruption: StoreFailure) => void;
  /**
   * Called on a fatal failure (`io` or `damaged`). The process must stop. After corruption, the node restarts in
   * probation and cannot vote until it is readmitted. Also called with `no-space` each time that background work starts
   * waiting for disk space.
   */
  readonly onFailure: (failure: StoreFailure) => void;
}

/** The result of `openNodeStorage`. */
export type OpenNodeResult =
  | { readonly ok: true; readonly storage: NodeStorage }
  | { readonly ok: false; readonly rejection: OpenRejection };

/** A node's open data directory. */
export interface NodeStorage {
  /** The directory's format, which follows the cluster's feature level. */
  readonly format: number;
  /** True if this directory has never held cluster data. */
  readonly fresh: boolean;
  /**
   * The boot number, 1 … 2^53 - 1. Every open durably increases it by a step of 1 … 2^32. The step is random, so that
   * starts from two copies of a directory differ.
   */
  readonly boot: number;
  /** Set if the shared WAL was corrupt or missing. A corrupt WAL is quarantined, and every group starts empty. */
  readonly corruption: StoreFailure | undefined;
  /** The groups that are open, ascending. */
  readonly groups: readonly GroupId[];
  group(id: GroupId): GroupStore;
  /** Returns true if the directory has no such group, and its format on disk allows more groups. */
  canAddGroup(id: GroupId): boolean;
  /** Creates an empty store for a group. `canAddGroup` must be true. */
  addGroup(id: GroupId, done: StoreDone<GroupStore>): void;
  /**
   * Stops the store of a data group immediately, and deletes its data in the background. After a crash the group is
   * either intact or gone.
   */
  dropGroup(id: GroupId): void;
  /** Whether the `members` file on disk is up to date. */
  readonly isMembershipPersisted: boolean;
  /** The cluster's members as the directory knows them, or undefined if none were ever configured. */
  readonly members: KnownMembers | undefined;
  /** Persists the configured members, once a quorum is known to be operating with them. */
  confirmMembers(): void;
  /** Records a membership or address change from the log entry at `index`. */
  updateMembers(members: readonly MemberAddress[], index: number): void;
  /** Raises the directory's format, because the state now needs it. The next tick persists the change. */
  requireFormat(format: number): void;
  /** Whether the disk is too full for another WAL segment. */
  readonly isLogFull: boolean;
  /** How much more the node can write, or undefined while its disk space is ample. */
  readonly room: DiskRoom | undefined;
  /** The size of the message bodies that a snapshot may have if it is to fit on the disk. */
  readonly snapshotRoomBytes: number;
  /** Whether a pass of erasure has used up the time for which it waits for lagging peers. */
  readonly isErasureUrgent: boolean;
  /** The number of requests so far that modify the directory. */
  readonly diskChanges: number;
  /** Whether any group has work in progress that advances with each tick. */
  readonly hasBackgroundWork: boolean;
  /** Whether the disk is short of space, or the log grows so fast that ticks must follow at their shortest interval. */
  readonly needsTicks: boolean;
  /** See `Wal.confirmDueMs`. */
  readonly confirmDueMs: number;
  walStats(): WalStats;
  scrubStats(): ScrubStats;
  readonly erasure: ErasureStats;
  /** Drives all timers and background work. Call it every 10 to 100 ms. Offline tools omit `node`, and erase nothing. */
  tick(nowMs: MonotonicMs, node?: ErasureContext): void;
  /** See `Wal.setTime`. */
  setTime(nowMs: MonotonicMs): void;
  /**
   * Finishes the accepted writes, then closes every file. Later requests fail with `closed`. After completion the
   * directory is no longer modified, and another process may open it.
   */
  close(done: StoreDone<undefined>): void;
}

/** Ticks allocate segments and measure the free space, so the log must not grow by much more between two of them. */
const BYTES_PER_TICK = 256 * 1024;

/** State that is passed between the steps of opening. */
interface Opening {
  readonly config: NodeStorageConfig;
  readonly ports: StoragePorts & { readonly disk: DrainingDisk };
  readonly limits: GroupStoreLimits;
  readonly reserve: ReserveFile;
  readonly identity: Identity;
  readonly folders: GroupFolders;
  readonly done: (result: OpenNodeResult) => void;
}

interface OpenedLog {
  readonly wal: Wal;
  readonly listener: WalFailureListener;
  readonly fresh: boolean;
  readonly groups: ReadonlyMap<GroupId, RecoveredGroup>;
  readonly corruption: StoreFailure | undefined;
}

/** Receives a WAL failure even if no append is pending. Unset until opening has finished. */
interface WalFailureListener {
  onFailure: ((failure: StoreFailure) => void) | undefined;
}

/** After `close`, failures are not reported through `onFailure`; the result of `close` reports them. */
interface Lifecycle {
  isClosed: boolean;
}

/** Opens the storage in the data directory, or initialises it if the directory is empty. */
export function openNodeStorage(
  config: NodeStorageConfig,
  hostPorts: StoragePorts,
  done: (result: OpenNodeResult) => void,
): void {
  const ports = { ...hostPorts, disk: new DrainingDisk(hostPorts.disk) };
  const limits = { ...DEFAULT_LIMITS, ...config.limits };
  const reserve = new ReserveFile(ports.disk, limits.reserveBytes);
  const startReserve = withDraftSpace(reserve, ports.disk, config.wal);
  openIdentity({ ...ports, reserve: startReserve }, config, (identity) => {
    if (!identity.ok) {
      done(identity);
      return;
    }
    config.onMembers?.(identity.value.members);
    const open = (folders: GroupFolders): void => {
      const opening = { config, ports, limits, reserve, identity: identity.value, folders, done };
      openLog(opening, undefined, (log) => openGroups(opening, log));
    };
    if (identity.value.meta.format < GROUPS_FORMAT) open({ hosted: [], dropped: [] });
    else {
      listGroupFolders(ports.disk, (listed) => {
        if (listed.ok) open(listed.value);
        else done({ ok: false, rejection: { kind: "disk", failure: listed.failure } });
      });
    }
  });
}

function reject(opening: Opening, failure: StoreFailure): void {
  const { newer } = failure;
  const rejection: OpenRejection =
    newer === undefined ? { kind: "disk", failure } : { kind: "newer-format", ...newer };
  opening.done({ ok: false, rejection });
}

/** Opens the WAL. A corrupt WAL is quarantined, at most once, and a new WAL is created. */
function openLog(
  opening: Opening,
  before: Pick<OpenedLog, "corruption" | "groups"> | undefined,
  done: (log: OpenedLog) => void,
): void {
  const { config } = opening;
  const { meta } = opening.identity;
  const walConfig = config.wal ?? {};
  const listener: WalFailureListener = { onFailure: undefined };
  const ports = {
    ...opening.ports,
    reserveDeficitBytes: () => opening.reserve.reserveDeficitBytes,
    failed: (failure: WalFailure): void => listener.onFailure?.({ ...failure }),
  };
  openWal(ports, walConfig, (result) => {
    if (result.kind === "open") {
      const { wal, recovered } = result;
      const missing = recovered.fresh && meta.used && before === undefined;
      const lost = missing
        ? corruptionFailure(
            "wal",
            "the write-ahead log is missing, but node.meta records that it held data",
          )
        : before?.corruption;
      const groups = before === undefined ? recovered.groups : hardStatesOf(before.groups);
      const log = { wal, listener, fresh: recovered.fresh, groups, corruption: lost };
      if (lost === undefined || !missing) done(log);
      else
        markAllGroupsCorrupt(opening, { reason: lost, groups: idsOf(opening, groups) }, () =>
          done(log),
        );
    } else if (result.kind === "newer-format") {
      reject(opening, newerFailure(result.newer));
    } else if (result.kind === "failed") {
      reject(opening, { ...result.failure });
    } else if (before !== undefined) {
      reject(opening, {
        code: "io",
        message: "the WAL created to replace a corrupt WAL is also corrupt: check the disk",
      });
    } else {
      const { segment, position, message } = result.corruption;
      const failure = corruptionFailure(`WAL segment ${segment} at offset ${position}`, message);
      const { groups } = result.recovered;
      markAllGroupsCorrupt(opening, { reason: failure, groups: idsOf(opening, groups) }, () =>
        quarantineWal(opening.ports, walConfig, (moved) => {
          if (!moved.ok) reject(opening, { ...moved.failure });
          else openLog(opening, { corruption: failure, groups }, done);
        }),
      );
    }
  });
}

/**
 * Writes the corruption marker of every group. All groups lose their state with the WAL, so all markers are written
 * before any group is opened.
 */
function markAllGroupsCorrupt(
  opening: Opening,
  mark: { readonly reason: StoreFailure; readonly groups: readonly GroupId[] },
  done: () => void,
): void {
  const { reason, groups } = mark;
  const steps = groups.map(
    (group) =>
      (next: StepDone): void =>
        writeCorruptionMarker(
          opening.ports.disk,
          { group, reason, reserve: opening.reserve },
          next,
        ),
  );
  runSteps(steps, (failure) => {
    if (failure === undefined) done();
    else reject(opening, failure);
  });
}

/** Returns the configured groups and those found in the WAL or in a folder, ascending, except the dropped ones. */
function idsOf(
  { config, folders }: Opening,
  logged: ReadonlyMap<GroupId, RecoveredGroup>,
): GroupId[] {
  const ids = new Set([...config.groups, ...logged.keys(), ...folders.hosted]);
  return [...ids].filter((id) => !folders.dropped.includes(id)).sort((a, b) => a - b);
}

/**
 * Keeps only the hard states that were read from a corrupt WAL. They may be stale, and serve only to carry the last
 * known term and vote into probation.
 */
function hardStatesOf(
  groups: ReadonlyMap<GroupId, RecoveredGroup>,
): ReadonlyMap<GroupId, RecoveredGroup> {
  const hints = new Map<GroupId, RecoveredGroup>();
  for (const [id, group] of groups) {
    hints.set(id, {
      group: id,
      hardState: group.hardState,
      snapshotMarker: undefined,
      compacted: LOG_START,
      last: LOG_START,
      termRuns: [],
      placements: [],
      corruptEntries: [],
    });
  }
  return hints;
}

function openGroups(opening: Opening, log: OpenedLog): void {
  const { config, ports, limits, reserve } = opening;
  const pacer = new Pacer(limits.backgroundBytesPerSecond);
  const { disk, crc32, digest, buffers } = ports;
  const { framing, repairPeers } = config;
  const lifecycle: Lifecycle = { isClosed: false };
  const failed = (failure: StoreFailure): void => {
    if (!lifecycle.isClosed) config.onFailure(failure);
  };
  const ids = idsOf(opening, log.groups);
  const shared = { disk, crc32, digest, framing, limits, reserve, pacer, repairPeers, failed };
  let storage: OpenStorage | undefined;
  const rewriting = (corruption: StoreFailure): void => storage?.rewriting(corruption);
  const snapshotInstalled = (): void => storage?.eraser.snapshotInstalled();
  const stores = new GroupStores(
    { wal: log.wal, buffers, rewriting, snapshotInstalled, ...shared },
    opening.folders.dropped,
  );
  const next = (at: number): void => {
    const group = ids[at];
    if (group === undefined) {
      storage = new OpenStorage(opening, { log, stores, pacer, lifecycle, failed });
      opening.done({ ok: true, storage });
      return;
    }
    stores.open(group, { log: log.groups.get(group), corruption: log.corruption }, (opened) => {
      if (opened.ok) next(at + 1);
      else reject(opening, opened.failure);
    });
  };
  next(0);
}

class OpenStorage implements NodeStorage {
  readonly fresh: boolean;
  readonly boot: number;
  readonly corruption: StoreFailure | undefined;
  /** Counts and reports corruption that the node repairs from memory. */
  readonly rewriting: (corruption: StoreFailure) => void;
  readonly eraser: Eraser;
  readonly #ports: Opening["ports"];
  readonly #wal: Wal;
  readonly #stores: GroupStores;
  readonly #engines: ReadonlyMap<GroupId, GroupEngine>;
  readonly #reserve: ReserveFile;
  readonly #pacer: Pacer;
  readonly #meter: SpaceMeter;
  readonly #reclaimer: Reclaimer;
  readonly #scrubber: Scrubber;
  readonly #failed: (failure: StoreFailure) => void;
  readonly #members: MembersFileWriter;
  readonly #lifecycle: Lifecycle;
  #meta: NodeMeta;
  #format: number;
  #isWritingMeta = false;
  #isMetaCorrupt = false;

  constructor(
    opening: Opening,
    parts: {
      readonly log: OpenedLog;
      readonly stores: GroupStores;
      readonly pacer: Pacer;
      readonly lifecycle: Lifecycle;
      readonly failed: (failure: StoreFailure) => void;
    },
  ) {
    const { meta } = opening.identity;
    const { log, stores, failed } = parts;
    const { engines } = stores;
    this.#members = new MembersFileWriter(opening.ports, opening.identity, failed);
    this.fresh = !meta.used && log.fresh && log.corruption === undefined;
    this.boot = meta.boot;
    this.corruption = log.corruption;
    this.#ports = opening.ports;
    this.#wal = log.wal;
    this.#stores = stores;
    this.#engines = engines;
    this.#reserve = opening.reserve;
    this.#pacer = parts.pacer;
    const { reserveBytes, sparseObservationMs } = opening.limits;
    this.#meter = new SpaceMeter({
      disk: opening.ports.disk,
      wal: log.wal,
      reserve: opening.reserve,
      reserveBytes,
      bodySegmentBytes: () =>
        [...engines.values()].reduce((sum, engine) => sum + engine.stats().bodySegmentBytes, 0),
    });
    this.#reclaimer = new Reclaimer(log.wal, engines, sparseObservationMs, this.#meter);
    const { ports, limits, config } = opening;
    this.eraser = new Eraser({
      wal: log.wal,
      engines,
      intervalMs: limits.erasureIntervalMs,
      nodeId: config.nodeId,
      ...ports,
    });
    this.rewriting = (corruption) => {
      this.#scrubber.foundCorruption();
      config.onRewrite?.(corruption);
    };
    const metaFile = scrubbedNodeMeta(ports.crc32, () => {
      this.#isMetaCorrupt = true;
    });
    this.#scrubber = new Scrubber({
      stores: engines,
      wal: log.wal,
      disk: ports.disk,
      crc32: ports.crc32,
      limits,
      nodeFiles: () => [metaFile, ...this.#members.scrubbedFiles()],
      isStopped: () => this.#lifecycle.isClosed,
      rewriting: this.rewriting,
    });
    if (config.repairPeers === undefined) this.#scrubber.stop();
    this.#failed = failed;
    this.#lifecycle = parts.lifecycle;
    this.#meta = meta;
    this.#format = meta.format;
    log.listener.onFailure = failed;
  }

  get groups(): readonly GroupId[] {
    return [...this.#engines.keys()].filter((id) => this.#stores.isOpen(id)).sort((a, b) => a - b);
  }

  group(id: GroupId): GroupStore {
    return must(this.#engines.get(id), "the group is open");
  }

  canAddGroup(id: GroupId): boolean {
    return !this.#lifecycle.isClosed && this.#meta.format >= GROUPS_FORMAT && !this.#stores.has(id);
  }

  addGroup(id: GroupId, done: StoreDone<GroupStore>): void {
    assert(this.canAddGroup(id), "the group can be added");
    this.#stores.open(id, { log: undefined, corruption: undefined }, done);
  }

  dropGroup(id: GroupId): void {
    if (!this.#lifecycle.isClosed) this.#stores.drop(id);
  }

  get isMembershipPersisted(): boolean {
    return this.#members.isWritten;
  }

  get members(): KnownMembers | undefined {
    return this.#members.known;
  }

  confirmMembers(): void {
    if (!this.#lifecycle.isClosed) this.#members.write();
  }

  updateMembers(members: readonly MemberAddress[], index: number): void {
    if (!this.#lifecycle.isClosed) this.#members.update(members, index);
  }

  get format(): number {
    return this.#format;
  }

  requireFormat(format: number): void {
    this.#format = Math.max(this.#format, format);
  }

  get isLogFull(): boolean {
    return this.#wal.isFull;
  }

  get room(): DiskRoom | undefined {
    return this.#meter.room;
  }

  get snapshotRoomBytes(): number {
    return this.#meter.snapshotBytes;
  }

  get isErasureUrgent(): boolean {
    return this.eraser.isGraceOver;
  }

  get hasBackgroundWork(): boolean {
    for (const engine of this.#engines.values()) if (engine.hasBackgroundWork) return true;
    return this.#scrubber.isRunning || this.eraser.isRunning;
  }

  get needsTicks(): boolean {
    const wal = this.#wal;
    return wal.bytesSinceTick >= BYTES_PER_TICK || wal.isFull || this.room !== undefined;
  }

  get confirmDueMs(): number {
    return this.#wal.confirmDueMs;
  }

  get diskChanges(): number {
    return this.#ports.disk.changesStarted;
  }

  walStats(): WalStats {
    return this.#wal.stats();
  }

  scrubStats(): ScrubStats {
    return this.#scrubber.stats();
  }

  get erasure(): ErasureStats {
    return { ...this.eraser.stats };
  }

  setTime(nowMs: MonotonicMs): void {
    this.#wal.setTime(nowMs);
  }

  tick(nowMs: MonotonicMs, node?: ErasureContext): void {
    if (this.#lifecycle.isClosed) return;
    this.#pacer.tick(nowMs);
    this.#reserve.tick(nowMs);
    this.#wal.tick(nowMs);
    this.#meter.tick(nowMs);
    for (const engine of this.#engines.values()) engine.tick(nowMs, this.room !== undefined);
    this.#stores.tick(nowMs);
    if (node !== undefined) this.eraser.tick(nowMs, node, this.room !== undefined);
    this.#reclaimer.tick(nowMs);
    this.#scrubber.tick(nowMs);
    this.#updateMeta();
  }

  close(done: StoreDone<undefined>): void {
    this.#lifecycle.isClosed = true;
    this.#scrubber.stop();
    this.#wal.close((result) => {
      this.#stores.stop();
      this.#ports.disk.drained(() => {
        if (result.ok) done({ ok: true, value: undefined });
        else done({ ok: false, failure: { ...result.failure } });
      });
    });
  }

  /**
   * Updates `node.meta` when the directory format is raised, or when the first cluster data has become durable. Once
   * the file records that, a missing WAL is treated as data loss. A corrupt file is written again too.
   */
  #updateMeta(): void {
    if (this.#isWritingMeta || this.#lifecycle.isClosed) return;
    const used = this.#meta.used || this.#holdsSomething;
    const format = this.#format;
    if (used === this.#meta.used && format === this.#meta.format && !this.#isMetaCorrupt) return;
    this.#isWritingMeta = true;
    const meta = { ...this.#meta, used, format };
    writeIdentity({ ...this.#ports, reserve: this.#reserve }, meta, (failure) => {
      this.#isWritingMeta = false;
      if (failure === undefined) {
        this.#meta = meta;
        this.#isMetaCorrupt = false;
      } else if (failure.code !== "no-space") this.#failed(failure);
    });
  }

  get #holdsSomething(): boolean {
    return [...this.#engines.values()].some((engine) => engine.holdsSomething);
  }
}
