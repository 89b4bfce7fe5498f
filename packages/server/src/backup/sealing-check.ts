/**
 * Checks that a restored node will be able to decrypt the access keys in its backup. A problem does not fail the
 * restore, because the restored data does not depend on the sealing key, which may be installed later or may be lost.
 */
import { errorMessage } from "@kqueuey/contract";
import { hasQueueCounts, readQueueCounts, SETTING_PREFIX } from "@kqueuey/queue";
import { type SnapshotChunkLocation, UnitExtractor } from "@kqueuey/storage";
import {
  GENERATED_SEALING_KEY,
  KEY_PREFIX,
  sealingFingerprintOf,
} from "../broker/settings/key-settings.ts";
import { readSealingKeys } from "../config/sealing-keys.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { SealingKey } from "../host/sealing-key.ts";

/** Collects the sealing keys that a backup needs while the snapshot of group 0 streams past. */
export class SealingCheck {
  /** Maps the fingerprint of each needed sealing key to the id of one access key that it has encrypted. */
  readonly #needed = new Map<string, string>();
  readonly #generated: string[] = [];
  readonly #units = new UnitExtractor(nodeCrc32, hasQueueCounts, ({ key, bytes }) => {
    const unit = readQueueCounts(key, bytes);
    if (unit?.settingValue === undefined) return;
    const name = unit.name.slice(SETTING_PREFIX.length);
    if (name === GENERATED_SEALING_KEY) this.#generated.push(unit.settingValue);
    if (!name.startsWith(KEY_PREFIX)) return;
    const fingerprint = sealingFingerprintOf(unit.settingValue);
    if (fingerprint !== undefined) this.#needed.set(fingerprint, name.slice(KEY_PREFIX.length));
  });

  add(location: SnapshotChunkLocation, bytes: Uint8Array): void {
    this.#units.feed(location, bytes);
  }

  /** Returns why a node with this `sealingKeyFile` would reject access keys of the backup, if it would. */
  findProblem(path: string | undefined): string | undefined {
    const texts = [...this.#generated];
    let cause =
      path === undefined
        ? "no sealingKeyFile is set"
        : `sealingKeyFile ${path} lacks their sealing key`;
    try {
      texts.push(...readSealingKeys(path));
    } catch (error) {
      cause = errorMessage(error);
    }
    const known = texts.map((text) => new SealingKey(text).fingerprint);
    const [, id] = [...this.#needed].find(([fingerprint]) => !known.includes(fingerprint)) ?? [];
    if (id === undefined) return undefined;
    return `access keys in the backup, such as ${id}, will not work, because ${cause}: give every node the original cluster's sealingKeyFile before you start it; you need not restore again. If that file is lost, start the nodes with a new one, authenticate with a key from accessKeysFile, and run \`kqueuey key rotate NAME --keep-old 0\` for each access key`;
  }
}
