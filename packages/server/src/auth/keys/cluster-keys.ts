/**
 * Looks up the access keys that are stored in the cluster's replicated settings. Lookups read this node's replica, so a
 * new or revoked key takes effect as soon as the node applies the change. Secrets are stored encrypted; the encryption
 * key is called the sealing key (see host/sealing-key.ts).
 */

import { NODE_CAPS } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { ClusterSettings } from "../../broker/settings/cluster-settings.ts";
import {
  GENERATED_SEALING_KEY,
  KEY_PREFIX,
  sealingFingerprintOf,
} from "../../broker/settings/key-settings.ts";
import type { Host } from "../../host/host-port.ts";
import { SealingKey } from "../../host/sealing-key.ts";
import { Rights } from "../key-rights.ts";
import { type KeyRecord, readKeyRecord } from "./key-record.ts";
import { type KeySource, type LoadedKey, loadSecret } from "./loaded-key.ts";

interface CacheEntry {
  /** The value of `changes` when this entry was last validated. */
  at: number | undefined;
  /** The stored record that the key was decrypted from. The entry is stale if the record differs. */
  readonly text: string;
  readonly sealingKeys: readonly SealingKey[];
  readonly key: LoadedKey | undefined;
}

/** The dependencies of `ClusterKeys`. */
export interface ClusterKeysDeps {
  readonly settings: ClusterSettings;
  /**
   * The operator's sealing keys. The first key encrypts. If the list is empty, the cluster generates its own sealing
   * key.
   */
  readonly sealingKeys: readonly SealingKey[];
  /** Called when none of this node's sealing keys can decrypt the secret of the access key `id`. */
  readonly onUndecryptable: (id: string) => void;
  /** Returns a counter that changes whenever a setting may have changed. */
  readonly changes: () => number;
}

/** Looks up, decrypts and caches the cluster's access keys. */
export class ClusterKeys implements KeySource {
  readonly #settings: ClusterSettings;
  readonly #onUndecryptable: (id: string) => void;
  readonly #changes: () => number;
  readonly #cache = new Map<string, CacheEntry>();
  #sealingKeys: readonly SealingKey[];
  #generated: { readonly text: string; readonly keys: readonly SealingKey[] } | undefined;
  /** The cached result of `#usedFingerprints`, until a setting changes. */
  #used: Map<string, string> | undefined;

  constructor(options: ClusterKeysDeps) {
    this.#settings = options.settings;
    this.#sealingKeys = options.sealingKeys;
    this.#onUndecryptable = options.onUndecryptable;
    this.#changes = options.changes;
    options.settings.onChange(() => {
      this.#used = undefined;
    });
  }

  /** Replaces the operator's sealing keys and clears the cache. */
  setSealingKeys(sealingKeys: readonly SealingKey[]): void {
    this.#sealingKeys = sealingKeys;
    this.#generated = undefined;
    this.#cache.clear();
  }

  get(id: string): LoadedKey | undefined {
    const found = this.#find(id);
    if (found !== undefined && found.key === undefined) this.#onUndecryptable(id);
    return found?.key;
  }

  #find(id: string): CacheEntry | undefined {
    const at = this.#changes();
    const cached = this.#cache.get(id);
    if (cached?.at === at) return cached;
    const text = this.#settings.get(KEY_PREFIX + id);
    if (text === undefined) {
      this.#cache.delete(id);
      return undefined;
    }
    const sealingKeys = this.#decryptionKeys();
    if (cached?.text === text && cached.sealingKeys === sealingKeys) {
      cached.at = at;
      return cached;
    }
    const record = readKeyRecord(text);
    const key = record && decryptRecord(id, record, sealingKeys);
    if (NODE_CAPS.accessKeys(this.#cache.size)) this.#cache.clear();
    const found = { at, text, sealingKeys, key };
    this.#cache.set(id, found);
    return found;
  }

  /**
   * Whether secrets are encrypted with the operator's sealing key, rather than with a generated key that is stored next
   * to them.
   */
  get isSealedByOperator(): boolean {
    return this.#sealingKeys.length > 0;
  }

  /** The fingerprints of the operator's sealing keys that another node needs: the first one, and those in use. */
  get requiredFingerprints(): readonly string[] {
    const used = this.#usedFingerprints();
    const own = this.#sealingKeys.map(({ fingerprint }) => fingerprint);
    return own.filter((fingerprint, index) => index === 0 || used.has(fingerprint));
  }

  /** Returns an access key whose sealing key this node lacks, and whether that is true of all stored keys. */
  findUndecryptable(): { readonly id: string; readonly isAll: boolean } | undefined {
    const used = this.#usedFingerprints();
    const own = this.#decryptionKeys().map(({ fingerprint }) => fingerprint);
    const missing = [...used].filter(([fingerprint]) => !own.includes(fingerprint));
    const [first] = missing;
    return first && { id: first[1], isAll: missing.length === used.size };
  }

  /** Maps the fingerprint of each sealing key that encrypted a stored secret to the id of one such access key. */
  #usedFingerprints(): ReadonlyMap<string, string> {
    if (this.#used !== undefined) return this.#used;
    this.#used = new Map();
    for (const { name, value } of this.#settings.list(KEY_PREFIX)) {
      const fingerprint = sealingFingerprintOf(value);
      if (fingerprint !== undefined) this.#used.set(fingerprint, name.slice(KEY_PREFIX.length));
    }
    return this.#used;
  }

  /** The sealing key that encrypts new secrets. Generates the cluster's own key if necessary. */
  async encryptionKey(host: Host): Promise<SealingKey> {
    const [first] = this.#sealingKeys;
    if (first !== undefined) return first;
    const fresh = Buffer.from(host.randomBytes(32)).toString("base64");
    await this.#settings.put(GENERATED_SEALING_KEY, fresh, { from: undefined });
    const text = this.#settings.get(GENERATED_SEALING_KEY);
    if (text !== undefined) return new SealingKey(text);
    throw new KQueueyError(
      "UNAVAILABLE",
      "this node has not caught up with the cluster: retry later",
    );
  }

  /** Decrypts a secret. Returns undefined if none of this node's sealing keys can decrypt it. */
  decrypt(id: string, sealed: string): string | undefined {
    return decryptWith(this.#decryptionKeys(), sealed, id);
  }

  /** All sealing keys that can decrypt. The array keeps its identity until a key changes, which the cache relies on. */
  #decryptionKeys(): readonly SealingKey[] {
    const text = this.#settings.get(GENERATED_SEALING_KEY);
    if (text === undefined) return this.#sealingKeys;
    if (this.#generated?.text !== text) {
      this.#generated = { text, keys: [...this.#sealingKeys, new SealingKey(text)] };
    }
    return this.#generated.keys;
  }
}

/** Decrypts a stored key. Returns undefined if none of the sealing keys can decrypt its secret. */
function decryptRecord(
  id: string,
  { secret: sealed, before, allow, limits, expiresAtMs }: KeyRecord,
  sealingKeys: readonly SealingKey[],
): LoadedKey | undefined {
  const secret = decryptWith(sealingKeys, sealed, id);
  if (secret === undefined) return undefined;
  const old = before === undefined ? undefined : decryptWith(sealingKeys, before.secret, id);
  const previous = old === undefined ? [] : [loadSecret(old, before?.untilMs)];
  return {
    id,
    secrets: [loadSecret(secret, expiresAtMs), ...previous],
    rights: new Rights(allow),
    limits,
  };
}

function decryptWith(
  sealingKeys: readonly SealingKey[],
  sealed: string,
  keyId: string,
): string | undefined {
  for (const sealingKey of sealingKeys) {
    const text = sealingKey.decrypt(sealed, keyId);
    if (text !== undefined) return text;
  }
  return undefined;
}
