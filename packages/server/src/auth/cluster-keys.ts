/**
 * The access keys that the cluster keeps for all its nodes. Each lookup reads this node's copy of the settings, so a
 * key is good, and no longer good, as soon as the node hears of it.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { ClusterSettings } from "../broker/cluster-settings.ts";
import { type HeldKey, holdSecret, type KeyBook } from "./held-key.ts";
import { KEY_PREFIX, type KeyRecord, readKeyRecord } from "./key-record.ts";
import { Rights } from "./rights.ts";
import { SealingKey } from "./sealing.ts";

/** The sealing key that the cluster made itself, for want of the operator's. */
const OWN_SEALING_KEY = "access/sealing";
/** Read keys remembered. */
const REMEMBERED_MAX = 20_000;

interface Remembered {
  /** What `changes` gave when it was looked at last. */
  at: number | undefined;
  /** What the key was read from: another text is another key. */
  readonly text: string;
  readonly sealingKeys: readonly SealingKey[];
  readonly key: HeldKey | undefined;
}

export interface ClusterKeysOptions {
  readonly settings: ClusterSettings;
  /** The operator's, the one that seals first; none: the cluster's own. */
  readonly sealingKeys: readonly SealingKey[];
  /** This node has no sealing key that opens the secret of the key `id`. */
  readonly onSealed: (id: string) => void;
  /** Gives another number once a setting may have changed. Absent: each lookup looks. */
  readonly changes?: () => number;
}

export class ClusterKeys implements KeyBook {
  readonly #settings: ClusterSettings;
  readonly #onSealed: (id: string) => void;
  readonly #changes: (() => number) | undefined;
  readonly #remembered = new Map<string, Remembered>();
  #sealingKeys: readonly SealingKey[];
  #own: { readonly text: string; readonly keys: readonly SealingKey[] } | undefined;

  constructor(options: ClusterKeysOptions) {
    this.#settings = options.settings;
    this.#sealingKeys = options.sealingKeys;
    this.#onSealed = options.onSealed;
    this.#changes = options.changes;
  }

  /** Takes other sealing keys of the operator. */
  renew(sealingKeys: readonly SealingKey[]): void {
    this.#sealingKeys = sealingKeys;
    this.#own = undefined;
    this.#remembered.clear();
  }

  get(id: string): HeldKey | undefined {
    const found = this.#find(id);
    if (found !== undefined && found.key === undefined) this.#onSealed(id);
    return found?.key;
  }

  #find(id: string): Remembered | undefined {
    const at = this.#changes?.();
    const known = this.#remembered.get(id);
    if (at !== undefined && known?.at === at) return known;
    const text = this.#settings.get(KEY_PREFIX + id);
    if (text === undefined) {
      this.#remembered.delete(id);
      return undefined;
    }
    const sealingKeys = this.#openers();
    if (known?.text === text && known.sealingKeys === sealingKeys) {
      known.at = at;
      return known;
    }
    const record = readKeyRecord(text);
    const key = record && holdRecord(id, record, sealingKeys);
    if (this.#remembered.size >= REMEMBERED_MAX) this.#remembered.clear();
    const found = { at, text, sealingKeys, key };
    this.#remembered.set(id, found);
    return found;
  }

  /** Whether the operator's sealing key seals, and not one that lies beside the secrets. */
  get isSealedByOperator(): boolean {
    return this.#sealingKeys.length > 0;
  }

  /** What seals new secrets. */
  async sealer(): Promise<SealingKey> {
    const [first] = this.#sealingKeys;
    if (first !== undefined) return first;
    const fresh = Buffer.from(crypto.getRandomValues(new Uint8Array(32))).toString("base64");
    await this.#settings.put(OWN_SEALING_KEY, fresh, { from: undefined });
    const text = this.#settings.get(OWN_SEALING_KEY);
    if (text !== undefined) return new SealingKey(text);
    throw new KQueueyError("UNAVAILABLE", "this node is behind the others: try again");
  }

  /** The secret in clear; undefined when no sealing key here opens it. */
  open(id: string, sealed: string): string | undefined {
    return openWith(this.#openers(), sealed, id);
  }

  /** The same list until something changed. */
  #openers(): readonly SealingKey[] {
    const text = this.#settings.get(OWN_SEALING_KEY);
    if (text === undefined) return this.#sealingKeys;
    if (this.#own?.text !== text) {
      this.#own = { text, keys: [...this.#sealingKeys, new SealingKey(text)] };
    }
    return this.#own.keys;
  }
}

/** Undefined when none of the sealing keys opens its secret. */
function holdRecord(
  id: string,
  { secret: sealed, before, allow, limits }: KeyRecord,
  sealingKeys: readonly SealingKey[],
): HeldKey | undefined {
  const secret = openWith(sealingKeys, sealed, id);
  if (secret === undefined) return undefined;
  const old = before === undefined ? undefined : openWith(sealingKeys, before.secret, id);
  const olds = old === undefined ? [] : [holdSecret(old, before?.untilMs)];
  return { id, secrets: [holdSecret(secret), ...olds], rights: new Rights(allow), limits };
}

function openWith(
  sealingKeys: readonly SealingKey[],
  sealed: string,
  about: string,
): string | undefined {
  for (const sealingKey of sealingKeys) {
    const text = sealingKey.open(sealed, about);
    if (text !== undefined) return text;
  }
  return undefined;
}
