/**
 * Stores when the next pass of erasure (see eraser.ts) is due, so that restarts cannot postpone it. The file `erasure`
 * holds a wall-clock time as a u53, and its CRC-32. Earlier releases ignore the file.
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import type { StoragePorts } from "../api/store-types.ts";
import { readWholeFile, writeWholeFile } from "../io/files.ts";

const PATH = "erasure";
const RETRY_MS = 10_000;

/** The time of the next pass, and its copy on disk. */
export class ErasureSchedule {
  /** It is infinite until the file has been read, and if the file is missing or corrupt. */
  dueMs: number = Number.POSITIVE_INFINITY;
  readonly #ports: Pick<StoragePorts, "disk" | "crc32">;
  #storedMs: number | undefined;
  #nextAccessMs = 0;

  constructor(ports: Pick<StoragePorts, "disk" | "crc32">) {
    this.#ports = ports;
  }

  /** Reads the file on the first call, and afterwards writes it when `dueMs` has changed. */
  sync(nowMs: number): void {
    if (nowMs < this.#nextAccessMs || this.dueMs === this.#storedMs) return;
    this.#nextAccessMs = Number.POSITIVE_INFINITY;
    if (this.#storedMs === undefined) this.#read();
    else this.#write(nowMs);
  }

  #read(): void {
    readWholeFile(this.#ports.disk, PATH, (read) => {
      const reader = new ByteReader((read.ok && read.value) || new Uint8Array(0));
      const dueMs = reader.u53();
      const crc = this.#ports.crc32(reader.bytes.subarray(0, reader.position));
      this.#storedMs = reader.u32() === crc && reader.ok ? dueMs : Number.POSITIVE_INFINITY;
      this.dueMs = Math.min(this.dueMs, this.#storedMs);
      this.#nextAccessMs = 0;
    });
  }

  #write(nowMs: number): void {
    const { dueMs } = this;
    const writer = new ByteWriter();
    writer.u53(Math.floor(dueMs));
    writer.u32(this.#ports.crc32(writer.view()));
    writeWholeFile(this.#ports.disk, { path: PATH, bytes: writer.take() }, (failure) => {
      if (failure === undefined) this.#storedMs = dueMs;
      this.#nextAccessMs = failure === undefined ? 0 : nowMs + RETRY_MS;
    });
  }
}
