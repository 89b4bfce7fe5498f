/** The result of running cost cases, in the form in which `--save` writes it. */

/** Amounts by name. */
export type Amounts = Readonly<Record<string, number>>;

/** The figures of one case or program. Those of a case are divided by the number of units. */
export interface Measurement {
  readonly unit: "job" | "second" | "run";
  /** The figures that are committed: the calls of each package, peer frames, log entries and so on. */
  readonly figures: Amounts;
  /** The calls of each shipped function, with keys such as "replica/node/node.ts run". A program has none. */
  readonly functions: Amounts;
}

/** The measurements by the name of their case. */
export type Run = Readonly<Record<string, Measurement>>;

/** Adds up the amounts whose names have the same key. */
export function sumBy(amounts: Amounts, keyOf: (name: string) => string): Amounts {
  const sums: Record<string, number> = {};
  for (const [name, amount] of Object.entries(amounts)) {
    const key = keyOf(name);
    sums[key] = (sums[key] ?? 0) + amount;
  }
  return sums;
}

/** Returns a record with the same keys and converted values. */
export function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  convert: (value: From, key: string) => To,
): Record<string, To> {
  return Object.fromEntries(
    Object.entries(record).map(([key, value]) => [key, convert(value, key)]),
  );
}
