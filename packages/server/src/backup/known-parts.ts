/**
 * An index, by digest, of the parts (content-defined pieces of a snapshot, see `chunker.ts`) that a backup repository
 * already stores. An incremental backup references these parts instead of writing them again.
 */
import { ByteReader, equalBytes } from "@kqueuey/base";
import type { ChunkFile, Part, Recipe } from "./repository-format.ts";

/** A stored part and the chunk file that contains it. */
export interface KnownPart extends Omit<Part, "piece"> {
  readonly piece: ChunkFile;
}

const ROWS_MAX = 2 ** 32;

/** Looks up stored parts by digest. */
export class KnownParts {
  readonly #recipes: Recipe[] = [];
  /** Maps the first 48 bits of a digest to a recipe number and a row in that recipe. */
  readonly #rows = new Map<number, number>();

  /**
   * Adds the parts of a backup's recipe. `isStored` says whether the repository has a chunk file in full.
   *
   * A chunk file is skipped if the recipe uses less than half of it. The next backup then writes those parts again, and
   * the mostly unused file is pruned together with the older backups.
   */
  add(recipe: Recipe, isStored: (piece: ChunkFile) => boolean): void {
    const first = this.#recipes.length * ROWS_MAX;
    this.#recipes.push(recipe);
    const { pieces, parts } = recipe;
    const used = new Float64Array(pieces.length);
    for (let row = 0; row < parts.count; row++) {
      const { piece, length } = parts.at(row);
      used[piece] = (used[piece] ?? 0) + length;
    }
    const isReusable = pieces.map(
      (piece, at) => (used[at] ?? 0) * 2 >= piece.length && isStored(piece),
    );
    for (let row = 0; row < parts.count; row++) {
      const { piece, digest } = parts.at(row);
      if (isReusable[piece] === true) this.#rows.set(keyOf(digest), first + row);
    }
  }

  find(digest: Uint8Array): KnownPart | undefined {
    const row = this.#rows.get(keyOf(digest)) ?? -1;
    const recipe = this.#recipes[Math.floor(row / ROWS_MAX)];
    if (recipe === undefined) return undefined;
    const { piece, ...part } = recipe.parts.at(row % ROWS_MAX);
    const owner = recipe.pieces[piece];
    if (owner === undefined || !equalBytes(part.digest, digest)) return undefined;
    return { ...part, piece: owner };
  }
}

function keyOf(digest: Uint8Array): number {
  return new ByteReader(digest).u48();
}
