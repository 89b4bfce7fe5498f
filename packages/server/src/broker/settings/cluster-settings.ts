/**
 * A small replicated key-value store for data that every node needs, such as access keys, paused queues and membership
 * records. Values are replicated like queues and are read from the local node's memory.
 */
import type { SettingPage } from "@kqueuey/queue";

/** One named value. */
export interface Setting {
  readonly name: string;
  readonly value: string;
}

/** Reads and writes the replicated settings. */
export interface ClusterSettings {
  /** Returns the value from the local replica, or undefined if it is not set. */
  get(name: string): string | undefined;
  /** Returns the settings whose names start with `prefix`, sorted by name. */
  list(prefix: string, page?: SettingPage): readonly Setting[];
  /** Waits briefly for the local replica to catch up with the leader. It never fails, so it works without a quorum. */
  tryCatchUp(): Promise<void>;
  /** Resolves once the local replica has every change confirmed so far. Rejects if that cannot be established. */
  requireCurrent(): Promise<void>;
  /**
   * Sets a value cluster-wide and resolves once the local replica has applied it. With `only`, this is a
   * compare-and-set that returns false unless the current value is `only.from` (undefined means unset). Rejects with a
   * KQueueyError if no leader is reachable.
   */
  put(name: string, value: string, only?: { readonly from: string | undefined }): Promise<boolean>;
  /** Removes a value. Returns false if it was not set. */
  delete(name: string): Promise<boolean>;
  /**
   * Calls `listener` after each change applied on this node, whichever node made it. Returns a function that
   * unsubscribes.
   */
  onChange(listener: () => void): () => void;
}

/** Maximum length of a name in bytes. Names consist of letters, digits and `/ . _ -`. */
export const SETTING_NAME_BYTES_MAX = 200;
/** Maximum length of a value in UTF-8 bytes. */
export const SETTING_VALUE_BYTES_MAX: number = 16 * 1024;

/** Creates unreplicated in-memory settings, for tests. */
export function memorySettings(): ClusterSettings {
  const values = new Map<string, string>();
  const listeners = new Set<() => void>();
  const notify = (): void => {
    for (const listener of listeners) listener();
  };
  return {
    get: (name) => values.get(name),
    list: (prefix, page) =>
      [...values.keys()]
        .filter((name) => name.startsWith(prefix) && name > (page?.after ?? ""))
        .sort()
        .slice(0, page?.limit)
        .map((name) => ({ name, value: values.get(name) ?? "" })),
    tryCatchUp: () => Promise.resolve(),
    requireCurrent: () => Promise.resolve(),
    put(name, value, only) {
      if (only !== undefined && values.get(name) !== only.from) return Promise.resolve(false);
      values.set(name, value);
      notify();
      return Promise.resolve(true);
    },
    delete(name) {
      const had = values.delete(name);
      if (had) notify();
      return Promise.resolve(had);
    },
    onChange(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
}
