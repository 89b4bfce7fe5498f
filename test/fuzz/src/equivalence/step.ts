/** A step of a program: a few calls with a readable text, and the simpler steps that may replace it in shrinking. */
import { inspect } from "node:util";
import type { Caller } from "./caller.ts";

/** What a step returned, and whether it changed or found anything. */
export interface Outcome {
  readonly result: unknown;
  readonly hasEffect: boolean;
}

/** One step. It draws no random numbers, so it does the same on every deployment. */
export interface Step {
  readonly text: string;
  run(caller: Caller): Promise<Outcome>;
  simpler(): readonly Step[];
}

/** Creates a step. By default, it has an effect unless it throws. */
export function step<Result>(
  text: string,
  run: (caller: Caller) => Promise<Result>,
  hasEffect: (result: Result) => boolean = () => true,
): Step {
  return {
    text,
    simpler: () => [],
    async run(caller) {
      const result = await run(caller);
      return { result, hasEffect: hasEffect(result) };
    },
  };
}

/** Creates the step for an argument, and lets shrinking try the steps for simpler arguments. */
export function shrinkable<T>(
  argument: T,
  simplify: (argument: T) => readonly T[],
  create: (argument: T) => Step,
): Step {
  const simpler = (): Step[] =>
    simplify(argument).map((each) => shrinkable(each, simplify, create));
  return { ...create(argument), simpler };
}

/** Returns the copies of an object that each lack one property, apart from the `required` ones. */
export function withoutOneOption<T extends object>(
  value: T,
  required: readonly string[] = [],
): T[] {
  const optional = Object.keys(value).filter((key) => !required.includes(key));
  return optional.map((key) => {
    const copy = { ...value };
    Reflect.deleteProperty(copy, key);
    return copy;
  });
}

/** Returns the copies of a list that each lack one item, or have a simpler version of one item. */
export function simplerLists<T>(
  items: readonly T[],
  simplify: (item: T) => readonly T[] = () => [],
): (readonly T[])[] {
  return [
    ...(items.length > 1 ? items.map((_, at) => items.toSpliced(at, 1)) : []),
    ...items.flatMap((item, at) => simplify(item).map((each) => items.with(at, each))),
  ];
}

/** Formats a value on one line. */
export function show(value: unknown): string {
  return inspect(value, { depth: null, breakLength: Number.POSITIVE_INFINITY, compact: true });
}

/** Formats a call, as in `send('jobs', { body: 'm1' })`. */
export function callText(name: string, ...args: readonly unknown[]): string {
  return `${name}(${args.map(show).join(", ")})`;
}
