/**
 * The replicated implementation of `ClusterSettings`. Each setting is stored as a hidden queue in Raft group 0, so
 * settings are replicated, checkpointed and backed up like queues.
 */
import { encodeUtf8 } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { type QueueMachine, SETTING_PREFIX, SETTING_TEXT, type SettingPage } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import type { CallContext } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { requireCurrentMetadata, tryCatchUp } from "../calls/current-metadata.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import {
  type ClusterSettings,
  SETTING_NAME_BYTES_MAX,
  SETTING_VALUE_BYTES_MAX,
  type Setting,
} from "../settings/cluster-settings.ts";
import { awaitLocalApply } from "../settings/local-apply.ts";
import { QueueAdmin } from "./queue-admin.ts";

const NAME = /^[A-Za-z0-9/._-]+$/;

/** Reads settings from the local replica and writes them through the leader. */
export class ReplicatedSettings implements ClusterSettings {
  readonly #calls: QueueCalls;
  readonly #admin: QueueAdmin;
  readonly #listeners = new Set<() => void>();
  #seen: { readonly machine: QueueMachine; readonly changes: number } | undefined;
  #hasNotified = true;

  constructor(engine: NodeEngine, host: Host) {
    this.#calls = new QueueCalls(engine, host);
    this.#admin = new QueueAdmin(this.#calls);
  }

  get(name: string): string | undefined {
    return this.#machine?.setting(name);
  }

  list(prefix: string, page?: SettingPage): readonly Setting[] {
    return this.#machine?.settings(prefix, page) ?? [];
  }

  tryCatchUp(): Promise<void> {
    return tryCatchUp(this.#calls.engine);
  }

  requireCurrent(): Promise<void> {
    return requireCurrentMetadata(this.#calls.engine);
  }

  async put(
    name: string,
    value: string,
    only?: { readonly from: string | undefined },
  ): Promise<boolean> {
    validate(name, value);
    const isSet =
      only === undefined ? await this.#set(name, value) : await this.#replace(name, value, only);
    if (isSet) await awaitLocalApply(this.#calls, this, () => this.get(name) === value);
    return isSet;
  }

  async delete(name: string): Promise<boolean> {
    validate(name, "-");
    try {
      await this.#admin.delete(context(), SETTING_PREFIX + name);
    } catch (error) {
      if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return false;
      throw error;
    }
    await awaitLocalApply(this.#calls, this, () => this.get(name) === undefined);
    return true;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Must be called after each applied entry. Listeners are notified later, never during the apply. */
  applied(machine: QueueMachine): void {
    if (machine !== this.#machine) return; // The entry belongs to a data group.
    const { queueChanges: changes } = machine;
    if (this.#seen?.machine === machine && this.#seen.changes === changes) return;
    this.#seen = { machine, changes };
    if (!this.#hasNotified) return;
    this.#hasNotified = false;
    this.#calls.host.yield(() => {
      this.#hasNotified = true;
      for (const listener of this.#listeners) listener();
    });
  }

  get #machine(): QueueMachine | undefined {
    return this.#calls.engine.replica(METADATA_GROUP)?.machine;
  }

  async #set(name: string, value: string): Promise<boolean> {
    if (await this.#create(name, value)) return true;
    const changes = { attributes: {}, extra: { [SETTING_TEXT]: value } };
    await this.#admin.set(context(), SETTING_PREFIX + name, changes);
    return true;
  }

  async #replace(
    name: string,
    value: string,
    { from }: { readonly from: string | undefined },
  ): Promise<boolean> {
    if (from === undefined) return this.#create(name, value);
    const change = { name: SETTING_TEXT, from, to: value };
    try {
      return await this.#admin.replaceText(context(), SETTING_PREFIX + name, change);
    } catch (error) {
      if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return false;
      throw error;
    }
  }

  /** Returns false if the setting already exists. */
  async #create(name: string, value: string): Promise<boolean> {
    const options = { attributes: {}, extra: { [SETTING_TEXT]: value }, tags: {} };
    try {
      return (await this.#admin.create(context(), SETTING_PREFIX + name, options)).created;
    } catch (error) {
      if (KQueueyError.is(error) && error.code === "QUEUE_EXISTS") return false;
      throw error;
    }
  }
}

function context(): CallContext {
  return { principal: "cluster", signal: new CallAborter() };
}

function validate(name: string, value: string): void {
  if (!NAME.test(name) || name.length > SETTING_NAME_BYTES_MAX) {
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      `"${name}" is not a valid setting name: use 1 to ${SETTING_NAME_BYTES_MAX} letters, digits and / . _ -`,
    );
  }
  const bytes = encodeUtf8(value).length;
  if (bytes > 0 && bytes <= SETTING_VALUE_BYTES_MAX) return;
  const text = `the value of ${name} has ${bytes} bytes; it must have 1 to ${SETTING_VALUE_BYTES_MAX}`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}
