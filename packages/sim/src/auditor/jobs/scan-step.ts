/** Decodes one step of a cancellation by filter, independently of the state machine's decoders. */
import { type ByteReader, toHex } from "@kqueuey/base";
import type { Address } from "../../history/event.ts";
import { readSource } from "../redrive-plan.ts";
import { readAddress } from "./fan-in-commands.ts";

/** Cancels the messages from `from` up to, but not including, `end` that match all terms of the filter. */
export interface ScanStep {
  readonly step: "cancelMatching";
  readonly includesRunning: boolean;
  readonly from: number;
  readonly end: number;
  /** The hashes of message group ids. */
  readonly groups: readonly string[];
  /** Lists of the names that `sourceOf` gives to sources. */
  readonly sources: readonly (readonly string[])[];
  /** A message must hold a place in one parent of each list. */
  readonly parents: readonly (readonly Address[])[];
  /** Whether the messages that were sent as parents are left out. */
  readonly skipsParents: boolean;
}

const KEY_BYTES = 16;

/** Decodes the fields of a `cancelMatching`. */
export function readScanStep(reader: ByteReader): ScanStep {
  const [action, from, end] = [reader.u8(), reader.u48(), reader.u48()];
  const groups: string[] = [];
  const sources: string[][] = [];
  const parents: Address[][] = [];
  let skipsParents = false;
  for (let left = reader.u8(); left > 0 && reader.ok; left--) {
    const tag = reader.u8();
    if (tag === 1) groups.push(toHex(reader.raw(KEY_BYTES)));
    else if (tag === 2)
      sources.push(Array.from({ length: reader.u16() }, () => readSource(reader)));
    else if (tag === 3)
      parents.push(Array.from({ length: reader.u16() }, () => readAddress(reader)));
    else if (tag === 4) skipsParents = true;
    else reader.fail();
  }
  const filter = { groups, sources, parents, skipsParents };
  return { step: "cancelMatching", includesRunning: action === 1, from, end, ...filter };
}
