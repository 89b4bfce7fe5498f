/** Selects the mutants to test: a uniform random sample of all possible mutants, determined by a seed. */
import { Prng } from "@kqueuey/base";
import { type Mutant, mutantsOf } from "./mutate.ts";

/** The folders that are mutated: consensus, the queue state machine, storage, replication and the broker. */
export const FOLDERS: readonly string[] = [
  "packages/raft/src",
  "packages/queue/src",
  "packages/storage/src",
  "packages/replica/src",
  "packages/server/src/broker",
];

const NOT_PRODUCT = /\.test\.ts$|\/testing\/|\/index\.ts$|\/describe\.ts$/;

/** Draws up to `count` mutants of the product code in `files`, without replacement. */
export function drawMutants(
  files: readonly string[],
  read: (file: string) => string,
  { seed, count }: { readonly seed: number; readonly count: number },
): Mutant[] {
  const all = files
    .filter((file) => !NOT_PRODUCT.test(file))
    .flatMap((file) => mutantsOf(file, read(file)));
  const random = new Prng(seed);
  const drawn: Mutant[] = [];
  while (drawn.length < count && all.length > 0) {
    const [mutant] = all.splice(random.between(0, all.length - 1), 1);
    if (mutant !== undefined) drawn.push(mutant);
  }
  return drawn;
}
