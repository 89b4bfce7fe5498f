/**
 * Keeps the `members` file, the data directory's list of cluster nodes, up to date as the membership changes. One write
 * runs at a time, and the latest value wins.
 */

import type { ScrubbedFile } from "../api/store-types.ts";
import type { StoreFailure } from "../io/store-result.ts";
import {
  decodeMembers,
  type KnownMembers,
  MEMBERS_PATH,
  type MemberAddress,
  type MemberPorts,
  sameIds,
  sameMembers,
  writeMembers,
} from "./members-file.ts";

/** Holds the known membership and persists it when it changes. */
export class MembersFileWriter {
  readonly #ports: MemberPorts;
  readonly #failed: (failure: StoreFailure) => void;
  #known: KnownMembers | undefined;
  #isWritten: boolean;
  #isWriting = false;

  /** If `found.members` is undefined, no members were configured and nothing is ever written. */
  constructor(
    ports: MemberPorts,
    found: { readonly members: KnownMembers | undefined; readonly isWritten: boolean },
    failed: (failure: StoreFailure) => void,
  ) {
    this.#ports = ports;
    this.#known = found.members;
    this.#isWritten = found.isWritten;
    this.#failed = failed;
  }

  get known(): KnownMembers | undefined {
    return this.#known;
  }

  /** Whether the file on disk matches `known`. */
  get isWritten(): boolean {
    return this.#isWritten;
  }

  /** Lists the file for the scrub, unless it is still to be written. */
  scrubbedFiles(): readonly ScrubbedFile[] {
    const file: ScrubbedFile = {
      path: MEMBERS_PATH,
      isIntact: (bytes) =>
        bytes !== undefined && decodeMembers(bytes, this.#ports.crc32) !== undefined,
      rewrite: () => {
        this.#isWritten = false;
        this.write();
      },
    };
    return this.#isWritten ? [file] : [];
  }

  /** Records a membership or address change from the log entry at `index`. */
  update(members: readonly MemberAddress[], index: number): void {
    if (this.#known === undefined) return;
    const { initialMembers, index: before } = this.#known;
    // Readmitting the bootstrap members does not count as a membership change.
    const isBootstrapMembership =
      before === 0 &&
      sameIds(
        members,
        initialMembers.map((id) => ({ id })),
      );
    const next = {
      ...this.#known,
      members,
      index: isBootstrapMembership ? 0 : Math.max(index, before),
    };
    if (sameMembers(next, this.#known, this.#ports.crc32)) return;
    this.#known = next;
    this.#isWritten = false;
    this.write();
  }

  /** Writes the file if it is out of date. After a full disk, the next call retries. */
  write(): void {
    const known = this.#known;
    if (known === undefined || this.#isWritten || this.#isWriting) return;
    this.#isWriting = true;
    writeMembers(this.#ports, known, (failure) => {
      this.#isWriting = false;
      if (failure === undefined) {
        this.#isWritten = known === this.#known;
        this.write();
      } else if (failure.code !== "no-space") this.#failed(failure);
    });
  }
}
