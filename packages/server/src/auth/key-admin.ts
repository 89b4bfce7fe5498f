/**
 * Creates, rotates and revokes the access keys that the cluster stores. A secret is returned only once, by the call
 * that generates it.
 */
import { randomBytes } from "node:crypto";
import { isAccessKeyId, KQueueyError } from "@kqueuey/contract";
import type { ClusterSettings } from "../broker/cluster-settings.ts";
import type { ClusterKeys } from "./cluster-keys.ts";
import { goodSecrets, hasSecret, type KeyBook } from "./held-key.ts";
import { KEY_PREFIX, type KeyRecord, readKeyRecord } from "./key-record.ts";
import { ALL, checkRights } from "./rights.ts";
import { checkLimits, type KeyLimits } from "./throttle.ts";

/**
 * The setting that exists once the cluster has been secured. All nodes then require a key, regardless of their
 * configuration.
 */
export const CLOSED = "access/closed";

/** The public description of an access key. */
export interface KeyFacts {
  readonly id: string;
  readonly allow: readonly string[];
  readonly limits?: KeyLimits;
  readonly createdAt: string;
  readonly createdBy: string;
  readonly rotatedAt?: string;
  /** The time until which the previous secret also works. */
  readonly oldSecretUntil?: string;
}

/** A key description with its new secret, which cannot be retrieved again. */
export interface NewKey extends KeyFacts {
  readonly secret: string;
  /** Whether the secret is encrypted with the operator's sealing key rather than one stored next to it. */
  readonly sealed: boolean;
}

/** The longest grace period for an old secret. */
const KEEP_MS_MAX = 90 * 86_400_000;
/**
 * A second rotation within this time is assumed to be a retry after a lost response, so no client has the secret of the
 * first.
 */
const LOST_MS = 60_000;
/** The format of a secret that the caller supplies. It must be at least as long as a generated one. */
const OWN_SECRET = /^[\w-]{40,128}$/;
/** The maximum number of compare-and-set attempts when concurrent changes conflict. */
const TRIES_MAX = 10;

/** The dependencies of `KeyAdmin`. */
export interface KeyAdminOptions {
  readonly settings: ClusterSettings;
  readonly keys: ClusterKeys;
  /** The keys in this node's key file. A cluster key may not reuse one of their ids. */
  readonly fileKeys: KeyBook;
  /** The wall clock. */
  readonly wallMs: () => number;
}

/** The administrative operations on the cluster's access keys. */
export class KeyAdmin {
  readonly #options: KeyAdminOptions;

  constructor(options: KeyAdminOptions) {
    this.#options = options;
  }

  list(): readonly KeyFacts[] {
    return this.#options.settings.list(KEY_PREFIX).flatMap(({ name, value }) => {
      const record = readKeyRecord(value);
      return record === undefined ? [] : [this.#factsOf(name.slice(KEY_PREFIX.length), record)];
    });
  }

  show(id: string): KeyFacts {
    return this.#factsOf(id, this.#find(id).record);
  }

  create(id: string, allow: readonly string[], by: string, limits?: KeyLimits): Promise<NewKey> {
    return this.#create(id, { allow, createdBy: by, ...(limits && { limits }) }, newSecret());
  }

  async #create(
    id: string,
    about: Pick<KeyRecord, "allow" | "createdBy" | "limits">,
    secret: string,
  ): Promise<NewKey> {
    const { settings, fileKeys, wallMs } = this.#options;
    if (!isAccessKeyId(id) || id === "anonymous") {
      const form = "a name of 3 to 128 letters, digits and _, such as shop_eu";
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        `"${id}" can't name an access key: give it ${form}`,
      );
    }
    checkRights(about.allow);
    checkLimits(about.limits ?? {});
    if (fileKeys.get(id) !== undefined) throw exists(id, "in the node's accessKeysFile");
    const { sealed, text } = await this.#seal(id, secret);
    const record: KeyRecord = { ...about, secret: text, createdAtMs: wallMs() };
    const isNew = await settings.put(KEY_PREFIX + id, JSON.stringify(record), { from: undefined });
    if (!isNew) throw exists(id, "already");
    return { ...this.#factsOf(id, record), secret, sealed };
  }

  /** Gives a key a new secret. The old one keeps working for `keepMs`. */
  async rotate(id: string, keepMs: number): Promise<NewKey> {
    if (!(Number.isSafeInteger(keepMs) && keepMs >= 0 && keepMs <= KEEP_MS_MAX)) {
      throw new KQueueyError("INVALID_ARGUMENT", "an old secret may be kept for 0 to 90 days");
    }
    const secret = newSecret();
    const { sealed, text } = await this.#seal(id, secret);
    const record = await this.#change(id, ({ before: former, ...old }) => {
      const nowMs = this.#options.wallMs();
      const isLost = Math.abs(nowMs - (old.rotatedAtMs ?? Number.NEGATIVE_INFINITY)) < LOST_MS;
      // If the last rotation's response was lost, clients still use the secret from before it.
      const used = isLost && former !== undefined && former.untilMs > nowMs ? former : old;
      const before = { secret: used.secret, untilMs: nowMs + keepMs };
      const rotated = { ...old, secret: text, rotatedAtMs: nowMs };
      return keepMs === 0 ? rotated : { ...rotated, before };
    });
    return { ...this.#factsOf(id, record), secret, sealed };
  }

  async revoke(id: string): Promise<void> {
    const { record } = this.#find(id);
    if (mayAdminister(record.allow)) await this.#announce(id);
    if (!(await this.#options.settings.delete(KEY_PREFIX + id))) throw this.#unknown(id);
  }

  /**
   * Records in the replicated settings that an administrator key is about to be revoked, or throws if it is the last
   * one. Concurrent revocations, also on other nodes, then count this key as gone, so one administrator always remains
   * and no failure needs a rollback.
   */
  async #announce(id: string): Promise<void> {
    const { settings } = this.#options;
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const closed = settings.get(CLOSED);
      if (closed === undefined) return;
      const { going, ...rest } = readClosed(closed);
      const keys = this.list().filter(({ allow }) => mayAdminister(allow));
      const others = keys.filter((key) => key.id !== id);
      if (others.every((key) => going.includes(nameOnce(key)))) throw lastOne(id);
      const leaving = keys.filter((key) => key.id === id || going.includes(nameOnce(key)));
      const value = JSON.stringify({ ...rest, going: leaving.map(nameOnce) });
      if (await settings.put(CLOSED, value, { from: closed })) return;
    }
    throw new KQueueyError("UNAVAILABLE", "others revoke access keys, too: try again");
  }

  /** Re-encrypts every secret with the current first sealing key, and returns the number of access keys. */
  async reseal(): Promise<number> {
    const { settings, keys } = this.#options;
    const sealer = await keys.sealer();
    const resealed = (id: string, sealed: string): string => {
      const secret = keys.open(id, sealed);
      if (secret !== undefined) return sealer.seal(secret, id);
      const text = `no sealing key of this node opens the secret of ${id}: add the line that sealed it to sealingKeyFile`;
      throw new KQueueyError("CONFIG_INVALID", text);
    };
    let count = 0;
    for (const { name } of settings.list(KEY_PREFIX)) {
      const id = name.slice(KEY_PREFIX.length);
      await this.#change(id, (record) => {
        const { before } = record;
        return {
          ...record,
          secret: resealed(id, record.secret),
          ...(before && { before: { ...before, secret: resealed(id, before.secret) } }),
        };
      });
      count += 1;
    }
    return count;
  }

  /**
   * Creates the administrator's key and makes every node require a key from now on. A caller that supplies its own
   * secret is not locked out if the response is lost, and can repeat the call with the same result.
   */
  async secure(id: string, by: string, own?: string): Promise<NewKey> {
    const { settings, wallMs } = this.#options;
    if (own !== undefined && !OWN_SECRET.test(own)) {
      const form = "40 to 128 letters, digits, - and _, drawn at random";
      throw new KQueueyError("INVALID_ARGUMENT", `the secret must be ${form}`);
    }
    const former = own === undefined ? undefined : this.#administratorWith(id, own);
    if (former === undefined && settings.get(CLOSED) !== undefined) {
      throw new KQueueyError("INVALID_ARGUMENT", "this cluster asks for access keys already");
    }
    const about = { allow: [ALL], createdBy: by };
    const key = former ?? (await this.#create(id, about, own ?? newSecret()));
    // Write only if absent: a concurrent call may have set it, and revocations may have been recorded in it since.
    await settings.put(CLOSED, JSON.stringify({ sinceMs: wallMs(), by }), { from: undefined });
    return key;
  }

  /** The administrator key that an earlier attempt created with this secret, if any. */
  #administratorWith(id: string, secret: string): NewKey | undefined {
    const { settings, keys, wallMs } = this.#options;
    const record = readKeyRecord(settings.get(KEY_PREFIX + id));
    if (record === undefined || !mayAdminister(record.allow)) return undefined;
    if (!hasSecret(goodSecrets(keys.get(id), wallMs()), secret)) return undefined;
    return { ...this.#factsOf(id, record), secret, sealed: keys.isSealedByOperator };
  }

  async #seal(
    id: string,
    secret: string,
  ): Promise<{ readonly sealed: boolean; readonly text: string }> {
    const { keys } = this.#options;
    const sealer = await keys.sealer();
    return { sealed: keys.isSealedByOperator, text: sealer.seal(secret, id) };
  }

  async #change(id: string, edit: (record: KeyRecord) => KeyRecord): Promise<KeyRecord> {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const { record, text } = this.#find(id);
      const changed = edit(record);
      const value = JSON.stringify(changed);
      if (await this.#options.settings.put(KEY_PREFIX + id, value, { from: text })) return changed;
    }
    throw new KQueueyError("UNAVAILABLE", `others change the access key ${id}, too: try again`);
  }

  #find(id: string): { readonly record: KeyRecord; readonly text: string } {
    const text = isAccessKeyId(id) ? this.#options.settings.get(KEY_PREFIX + id) : undefined;
    const record = readKeyRecord(text);
    if (record === undefined || text === undefined) throw this.#unknown(id);
    return { record, text };
  }

  #unknown(id: string): KQueueyError {
    const isOfFile = this.#options.fileKeys.get(id) !== undefined;
    return new KQueueyError(
      "INVALID_ARGUMENT",
      isOfFile
        ? `the access key ${id} is the configuration's: change it in the nodes' accessKeysFile`
        : `the cluster has no access key ${id}: \`kqueuey key list\` names those it has`,
    );
  }

  #factsOf(id: string, record: KeyRecord): KeyFacts {
    const { allow, limits, createdAtMs, createdBy, rotatedAtMs, before } = record;
    const isKept = before !== undefined && before.untilMs > this.#options.wallMs();
    return {
      id,
      allow,
      ...(limits && { limits }),
      createdAt: new Date(createdAtMs).toISOString(),
      createdBy,
      ...(rotatedAtMs === undefined ? {} : { rotatedAt: new Date(rotatedAtMs).toISOString() }),
      ...(isKept ? { oldSecretUntil: new Date(before.untilMs).toISOString() } : {}),
    };
  }
}

function newSecret(): string {
  return randomBytes(30).toString("base64url");
}

/** Parses the `SECURED_SETTING`. `going` lists the administrator keys whose revocation has started. */
function readClosed(text: string): { readonly going: readonly unknown[] } {
  const value: unknown = JSON.parse(text);
  if (typeof value !== "object" || value === null) return { going: [] };
  const going = "going" in value && Array.isArray(value.going) ? value.going : [];
  return { ...value, going };
}

/** Identifies one incarnation of a key, because its id can be reused after a revocation. */
function nameOnce({ id, createdAt }: KeyFacts): string {
  return `${id} ${createdAt}`;
}

function mayAdminister(allow: readonly string[]): boolean {
  return allow.includes(ALL) || allow.includes("admin");
}

function lastOne(id: string): KQueueyError {
  const text = `${id} is the last access key with the right admin, and nobody could make another: make that one first`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}

function exists(id: string, where: string): KQueueyError {
  const text = `there is an access key ${id} ${where}: choose another name, or rotate that key`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}
