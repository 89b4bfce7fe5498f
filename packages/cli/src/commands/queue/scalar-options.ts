/** The options of `queue create` and `queue set` for the scalar rows of the attribute table. */
import { type Range, rangeWhenOn, type ScalarAttribute } from "@kqueuey/contract";
import { Option } from "commander";
import {
  countParser,
  durationParser,
  OFF,
  orOff,
  parseDuration,
  parseSize,
  sizeParser,
} from "../../args/values.ts";

type Parser = (text: string) => number;

interface NumberAdapter {
  readonly placeholder: string;
  /** Parses an attribute outside `jobs`, if it is the client that reports a value out of range. */
  readonly parseAny?: Parser;
  readonly parserWithin: (range: Range) => Parser;
}

const ADAPTERS: Readonly<Record<Exclude<ScalarAttribute["type"], "flag">, NumberAdapter>> = {
  duration: { placeholder: "<time>", parseAny: parseDuration, parserWithin: durationParser },
  size: { placeholder: "<bytes>", parseAny: parseSize, parserWithin: sizeParser },
  count: { placeholder: "<count>", parserWithin: ({ min, max }) => countParser(min, max) },
};

/** Creates the option that sets an attribute. */
export function scalarOption(row: ScalarAttribute): Option {
  if (row.type === "flag") return new Option(row.flag, row.help);
  const { placeholder, parseAny, parserWithin } = ADAPTERS[row.type];
  const option = new Option(`${row.flag} ${placeholder}`, row.help);
  if (row.off !== undefined) return option.argParser(orOff(parserWithin(rangeWhenOn(row.range))));
  return option.argParser(parseAny ?? parserWithin(row.range));
}

/** Returns the value of an attribute among the parsed options, with `off` as 0, or undefined if it was not given. */
export function scalarIn(options: object, { flag }: ScalarAttribute): number | boolean | undefined {
  const value: unknown = Reflect.get(options, new Option(flag).attributeName());
  if (value === OFF) return 0;
  return typeof value === "number" || typeof value === "boolean" ? value : undefined;
}
