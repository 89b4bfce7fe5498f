/** An in-memory `BackupStore` for tests. Its clock advances only when the test sets it. */
import type { BackupStore, StoredFile, StoreFolder } from "../backup-store.ts";

interface StoredBytes {
  readonly bytes: Uint8Array;
  readonly changedAtMs: number;
}

/** Keeps the repository's files in a map. */
export class MemoryStore implements BackupStore {
  readonly where: string = "memory";
  readonly files: Map<string, StoredBytes> = new Map();
  nowMs: number = Date.UTC(2026, 1, 1);

  async isEmpty(): Promise<boolean> {
    return this.files.size === 0;
  }
  async list(folder: StoreFolder): Promise<readonly StoredFile[]> {
    return [...this.files]
      .filter(([name]) => name.startsWith(`${folder}/`))
      .map(([name, { bytes, changedAtMs }]) => ({
        name: name.slice(folder.length + 1),
        bytes: bytes.length,
        changedAtMs,
      }));
  }
  async read(name: string): Promise<Uint8Array | undefined> {
    return this.files.get(name)?.bytes;
  }
  async write(name: string, bytes: Uint8Array): Promise<void> {
    this.files.set(name, { bytes, changedAtMs: this.nowMs });
  }
  async remove(name: string): Promise<void> {
    this.files.delete(name);
  }
  get pieces(): number {
    return [...this.files.keys()].filter((name) => name.startsWith("pieces/")).length;
  }
}
