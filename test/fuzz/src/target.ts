/**
 * Defines a fuzz target: a component that accepts external input, and a property that must hold for any input.
 *
 * Every input is a byte string. A target that needs structured input, such as disk corruptions or a series of commands,
 * interprets the bytes as choices (see `Decisions`). One runner can therefore mutate, minimise and replay all inputs.
 */
import type { Prng } from "@kqueuey/base";
import type { Mutator } from "./mutate.ts";

/** A component to fuzz and the property to check. */
export interface Target {
  readonly name: string;
  /** One sentence that names the input and the property that must hold. */
  readonly property: string;
  /** The number of inputs in the smoke run, chosen to take about a second. */
  readonly smokeInputs: number;
  /** Whether the target has a planted bug, which proves that the fuzzer detects failures. */
  readonly canary?: boolean;
  /** Creates the system under test. All of its randomness must come from `random`. */
  open(random: Prng): Session | Promise<Session>;
}

/** One instance of a target's system under test. */
export interface Session {
  /** Valid inputs that seed the corpus. There must be at least one. */
  readonly samples: readonly Uint8Array[];
  /** Mutates an input with knowledge of its structure. By default, inputs are mutated as plain bytes. */
  mutate?(input: Uint8Array, mutator: Mutator): Uint8Array;
  /** Runs one input and throws if the property is violated. The session may keep or modify the bytes. */
  run(input: Uint8Array): void | Promise<void>;
  /** Runs the final checks and releases all resources. */
  close?(): void | Promise<void>;
}

/** The error thrown when a target's property does not hold. */
export class PropertyViolation extends Error {
  override readonly name = "PropertyViolation";
}

/** Throws a `PropertyViolation` with the given message unless `holds` is true. */
export function ensure(holds: boolean, message: string): asserts holds {
  if (!holds) throw new PropertyViolation(message);
}
