/** Which mutants are tried: drawn from all there are, each as likely as the next, the same for a seed. */
import { Prng } from "@kqueuey/base";
import { type Mutant, mutantsOf } from "./mutate.ts";

/** Where consensus, queues and what keeps them are decided. */
export const FOLDERS: readonly string[] = [
  "packages/raft/src",
  "packages/queue/src",
  "packages/storage/src",
  "packages/replica/src",
  "packages/server/src/broker",
];

const NOT_PRODUCT = /\.test\.ts$|\/testing\/|\/index\.ts$|\/describe\.ts$/;

export function draw(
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
