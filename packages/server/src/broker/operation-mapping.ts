/**
 * Builds parts of a `Broker` from the operation table. TypeScript cannot relate each name to its own signature inside a
 * loop, so the necessary casts are confined to this file.
 */
import type { Broker, CallContext } from "./broker.ts";
import { type ControlOperation, MESSAGE_OPERATIONS, OPERATIONS } from "./operations.ts";

/** A method that serves any operation, because it passes the arguments and the result on unchanged. */
type Forwarder = (context: CallContext, ...args: never[]) => Promise<unknown>;

const NAMES = Object.keys(OPERATIONS).filter((name): name is keyof Broker => name in OPERATIONS);

/** Returns the method that `methodFor` creates for each operation off the hot path. */
export function mapControlOperations(
  methodFor: (name: ControlOperation) => Forwarder,
): Pick<Broker, ControlOperation> {
  const entries = NAMES.filter(isControlOperation).map((name) => [name, methodFor(name)]);
  return Object.fromEntries(entries) as Pick<Broker, ControlOperation>;
}

/** Calls an operation by its name. `args` are the arguments that follow the context. */
export function callOperation(
  broker: Broker,
  name: ControlOperation,
  context: CallContext,
  args: readonly unknown[],
): Promise<unknown> {
  return Reflect.apply(broker[name], broker, [context, ...args]);
}

/** Returns the methods of `subject` that are named after an operation, bound to `subject`. */
export function operationsOf<Subject extends Partial<Broker>>(
  subject: Subject,
): Pick<Broker, keyof Subject & keyof Broker> {
  const entries = NAMES.filter((name) => name in subject).map((name) => [
    name,
    subject[name]?.bind(subject),
  ]);
  return Object.fromEntries(entries) as Pick<Broker, keyof Subject & keyof Broker>;
}

function isControlOperation(name: keyof Broker): name is ControlOperation {
  return MESSAGE_OPERATIONS.every((each) => each !== name);
}
