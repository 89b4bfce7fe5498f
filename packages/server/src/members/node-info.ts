/**
 * What people want to know of a node beside its part in the cluster. Nodes tell it to each other, so that one of them
 * can show all: as a text that the engine passes on unread, and in which later versions may say more.
 */
import { nodeClock } from "../host/clock.ts";
import { FreeSpace } from "../host/free-space.ts";

export interface NodeAbout {
  /** Of its program. */
  readonly version?: string | undefined;
  /** Of the disk that has its data. */
  readonly diskFreeBytes?: number | undefined;
  readonly diskBytes?: number | undefined;
  /** When the first of its certificates is over, wall clock. */
  readonly certificateEndsAtMs?: number | undefined;
}

/** Disks fill slowly; who wants it by the second reads the metrics. */
const LOOK_EVERY_MS = 10_000;

export class SelfPortrait {
  readonly #known: () => NodeAbout;
  readonly #space: FreeSpace;
  #disk: NodeAbout = {};
  #nextLookMs = 0;

  /** `known`: what the node knows without asking its disk. */
  constructor(directory: string, known: () => NodeAbout) {
    this.#known = known;
    this.#space = new FreeSpace(directory);
  }

  text(): string {
    this.#lookAtDisk();
    return JSON.stringify({ ...this.#known(), ...this.#disk });
  }

  #lookAtDisk(): void {
    const nowMs = nodeClock.monotonicMs();
    if (nowMs < this.#nextLookMs) return;
    this.#nextLookMs = nowMs + LOOK_EVERY_MS;
    this.#space.read((error, diskFreeBytes, diskBytes) => {
      this.#disk = error === null ? { diskFreeBytes, diskBytes } : {};
    });
  }
}

/** Of a node's text, what this program understands. */
export function readAbout(text: string): NodeAbout {
  const said = parse(text);
  const { version } = said;
  return {
    version: typeof version === "string" ? version : undefined,
    diskFreeBytes: numberIn(said, "diskFreeBytes"),
    diskBytes: numberIn(said, "diskBytes"),
    certificateEndsAtMs: numberIn(said, "certificateEndsAtMs"),
  };
}

function parse(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? { ...value } : {};
  } catch {
    return {};
  }
}

function numberIn(said: Readonly<Record<string, unknown>>, name: string): number | undefined {
  const value = said[name];
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? value : undefined;
}
