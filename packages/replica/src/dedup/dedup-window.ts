/**
 * Chooses the deduplication window, the number of request ids that replicas remember, for the entries that this leader
 * writes. A version without the `WIDE_WINDOW` feature remembers a quarter as many ids, and would execute a retry that
 * the other replicas deduplicate. Entries therefore specify the narrow window while any member runs such a version or
 * has not reported its features.
 */
import type { NodeId } from "@kqueuey/base";
import { WIDE_WINDOW } from "../wire/features.ts";

/** The interval between checks of the members' features. */
const CHECK_INTERVAL_MS = 100;

/** Provides the members and their features. */
export interface DedupWindowDeps {
  members(): readonly { readonly id: NodeId }[];
  understands(peer: NodeId, feature: string): boolean;
}

/** Tracks whether all members support the wide deduplication window. */
export class DedupWindow {
  readonly #deps: DedupWindowDeps;
  #isNarrow = true;
  #nextCheckMs = 0;

  constructor(deps: DedupWindowDeps) {
    this.#deps = deps;
  }

  /** Returns true if an entry written now must use the narrow window. */
  isNarrow(nowMs: number): boolean {
    if (nowMs < this.#nextCheckMs) return this.#isNarrow;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    this.#isNarrow = !this.allSupport(WIDE_WINDOW);
    return this.#isNarrow;
  }

  /** Returns true if all members currently report the named feature. */
  allSupport(feature: string): boolean {
    return this.#deps.members().every(({ id }) => this.#deps.understands(id, feature));
  }
}
