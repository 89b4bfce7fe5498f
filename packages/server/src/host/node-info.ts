/**
 * A node's version, disk usage and certificate expiry. Nodes exchange this information, so any node can show it for the
 * whole cluster. It travels as JSON that the engine forwards without parsing, and later versions may add fields.
 */
import { nodeClock } from "./clock.ts";
import { FreeSpace } from "./free-space.ts";

/** The information that a node reports about itself. */
export interface NodeInfo {
  /** The program version. */
  readonly version?: string | undefined;
  /** The free bytes of the disk that holds the data directory. `diskBytes` is its total size. */
  readonly diskFreeBytes?: number | undefined;
  readonly diskBytes?: number | undefined;
  /** The wall-clock time at which the earliest of the node's certificates expires. */
  readonly certificateEndsAtMs?: number | undefined;
  /** Decides which node takes the next automatic backup (see `backup-scheduler.ts`). Only the nodes read it. */
  readonly backupPriority?: number | undefined;
  /** True if the node would have to exit once its cluster is secured (see `peer-port-guard.ts`). Only the nodes read it. */
  readonly lacksPeerAuth?: true | undefined;
}

/** How long a disk reading is cached. Disks fill slowly, and the metrics endpoint gives up-to-date values. */
const DISK_REFRESH_MS = 10_000;

/** Serialises this node's information, with a cached disk reading. */
export class NodeInfoReporter {
  readonly #known: () => NodeInfo;
  readonly #space: FreeSpace;
  #disk: NodeInfo = {};
  #nextRefreshMs = 0;

  /** `known` supplies the fields that need no disk access. */
  constructor(directory: string, known: () => NodeInfo) {
    this.#known = known;
    this.#space = new FreeSpace(directory);
  }

  text(): string {
    this.#refreshDisk();
    return JSON.stringify({ ...this.#known(), ...this.#disk });
  }

  #refreshDisk(): void {
    const nowMs = nodeClock.monotonicMs();
    if (nowMs < this.#nextRefreshMs) return;
    this.#nextRefreshMs = nowMs + DISK_REFRESH_MS;
    this.#space.read((error, diskFreeBytes, diskBytes) => {
      this.#disk = error === null ? { diskFreeBytes, diskBytes } : {};
    });
  }
}

/** Parses a node's report, ignoring unknown and invalid fields. */
export function parseNodeInfo(text: string): NodeInfo {
  const fields = parse(text);
  const { version } = fields;
  return {
    version: typeof version === "string" ? version : undefined,
    diskFreeBytes: numberIn(fields, "diskFreeBytes"),
    diskBytes: numberIn(fields, "diskBytes"),
    certificateEndsAtMs: numberIn(fields, "certificateEndsAtMs"),
  };
}

/** Returns the backup priority in a node's report, or undefined if the node takes no backup at present. */
export function parseBackupPriority(text: string): number | undefined {
  const { backupPriority } = parse(text);
  return typeof backupPriority === "number" ? backupPriority : undefined;
}

/** Returns true if a node reports that its peer port is unprotected although its operator has not chosen that. */
export function parseLacksPeerAuth(text: string): boolean {
  return parse(text)["lacksPeerAuth"] === true;
}

function parse(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? { ...value } : {};
  } catch {
    return {};
  }
}

function numberIn(fields: Readonly<Record<string, unknown>>, name: string): number | undefined {
  const value = fields[name];
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? value : undefined;
}
