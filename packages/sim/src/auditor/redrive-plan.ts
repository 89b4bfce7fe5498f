/** Decodes the plan with which a `startMove` of feature level 11 ends. It shares no code with the product's codec. */
import type { ByteReader } from "@kqueuey/base";

/** The id of the queue to which a message goes, or the reason why the message stays. */
export type Route = number | string;

/** Says where the messages of each source go. */
export interface RedrivePlan {
  /** The task covers only lower sequence numbers. */
  readonly before: number;
  /** The routes by the names that `sourceOf` gives to sources. */
  readonly routes: ReadonlyMap<string, Route>;
  /** The route of all other sources. Without one, the task neither moves nor reports their messages. */
  readonly rest: Route | undefined;
}

const SOURCE_KINDS = ["none", "queue", "raw-copy", "enveloped-copy"];
const REASONS = ["not-dead-letter", "source-deleted", "not-allowed"];

/** Reads the fields that follow the number of shares. Returns undefined if there are none. */
export function readRedrivePlan(reader: ByteReader): RedrivePlan | undefined {
  if (reader.remaining === 0) return undefined;
  // The workloads send neither the source nor the list of subscriptions that a plan replaces.
  if (reader.u48() !== 0 || reader.u16() !== 0) reader.fail();
  const before = reader.u48();
  const routes = new Map<string, Route>();
  for (let left = reader.u16(); left > 0 && reader.ok; left--)
    routes.set(readSource(reader), readRoute(reader));
  return { before, routes, rest: reader.u8() === 0 ? undefined : readRoute(reader) };
}

/** Decodes a recorded source into the name that `sourceOf` gives it. */
export function readSource(reader: ByteReader): string {
  return `${SOURCE_KINDS[reader.u8()]} ${reader.u48()}`;
}

function readRoute(reader: ByteReader): Route {
  const tag = reader.u8();
  return tag === 0 ? reader.u48() : (REASONS[tag - 1] ?? "an unknown reason");
}
