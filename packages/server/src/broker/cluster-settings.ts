/**
 * Small things that every node has to know: access keys, paused queues, who belongs to the cluster. Named values,
 * replicated like queues; reading them is a look into this node's own memory.
 */

export interface Setting {
  readonly name: string;
  readonly value: string;
}

export interface ClusterSettings {
  /** As this node knows it now; undefined when it is not set. */
  get(name: string): string | undefined;
  /** Those whose names begin with `prefix`, in the order of their names. */
  list(prefix: string): readonly Setting[];
  /**
   * Sets a value on all nodes; done when this node has it, too. With `from` only while it has that value now
   * (undefined: none); false when it has another. Rejects with a KQueueyError when no leader can be asked.
   */
  put(name: string, value: string, only?: { readonly from: string | undefined }): Promise<boolean>;
  /** Removes a value; false when there was none. */
  delete(name: string): Promise<boolean>;
  /** Calls back after each change that this node learns of, whoever made it, until the function it gives is called. */
  onChange(listener: () => void): () => void;
}

/** Bytes of a name in UTF-8: letters, digits, and `/ . _ -`. */
export const SETTING_NAME_BYTES_MAX = 200;
/** Bytes of a value in UTF-8. */
export const SETTING_VALUE_BYTES_MAX: number = 16 * 1024;

/** Settings of nobody else: for tests of what uses them. */
export function memorySettings(): ClusterSettings {
  const values = new Map<string, string>();
  const listeners = new Set<() => void>();
  const tell = (): void => {
    for (const listener of listeners) listener();
  };
  return {
    get: (name) => values.get(name),
    list: (prefix) =>
      [...values.keys()]
        .filter((name) => name.startsWith(prefix))
        .sort()
        .map((name) => ({ name, value: values.get(name) ?? "" })),
    put(name, value, only) {
      if (only !== undefined && values.get(name) !== only.from) return Promise.resolve(false);
      values.set(name, value);
      tell();
      return Promise.resolve(true);
    },
    delete(name) {
      const had = values.delete(name);
      if (had) tell();
      return Promise.resolve(had);
    },
    onChange(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
}
