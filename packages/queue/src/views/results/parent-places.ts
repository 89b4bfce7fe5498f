/** The view of a waiting parent's places. */

import { findWaitingParent } from "../../apply/fan-in/parents.ts";
import type { ParentAddress } from "../../format/fan-in/place.ts";
import { BLOCK_BYTES, type PlaceState, stateAt } from "../../format/fan-in/place-block.ts";
import type { Core } from "../../state/core.ts";

/** What a waiting parent shows beyond its counts, from feature level 11. */
export interface ParentPlaces {
  /** A closed parent refuses claims, and is never released. */
  readonly isClosed: boolean;
  readonly allowFailures: boolean;
  /** The total with which the parent was sent. The places from this index on were added by claims. */
  readonly sentTotal: number;
  /** The states of all places, for `stateOfPlace`. It has two bits for each place, and so at most 25,000 bytes. */
  readonly states: Uint8Array;
}

/** Returns the state of the place with this index. An index beyond the total reads as pending. */
export function stateOfPlace({ states }: ParentPlaces, index: number): PlaceState {
  return stateAt(states, index);
}

/** Returns the places of the parent that waits at this address. Below feature level 11, it returns undefined. */
export function viewPlaces(core: Core, address: ParentAddress): ParentPlaces | undefined {
  // Nodes of 2.0.0 could not decode a reply with this view.
  const found = core.rules.hasFlows ? findWaitingParent(core, address) : undefined;
  if (found === undefined) return undefined;
  const { progress, parents } = found;
  const states = new Uint8Array(Math.ceil(progress.total / 4));
  for (let at = 0; at < states.length; at += BLOCK_BYTES) {
    const bits = parents.bitsOf(address.sequence, at / BLOCK_BYTES);
    if (bits !== undefined) states.set(bits.subarray(0, states.length - at), at);
  }
  return {
    isClosed: progress.isClosed === true,
    allowFailures: progress.allowFailures,
    sentTotal: parents.sentTotal(address.sequence, progress),
    states,
  };
}
