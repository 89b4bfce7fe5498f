/** Finds out which places of a waiting parent are unfinished and have no holder that can still run. */
import { type ParentAddress, PLACE, type PlaceRange, stateOfPlace } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { findHolders } from "./place-holders.ts";
import { readWaitingParent } from "./waiting-parent.ts";

/** A range of one parent's places. If the parent has stopped waiting, none of them has failed or lacks a holder. */
export interface PlaceSurvey {
  hasFailed(index: number): boolean;
  /** Whether the place is not done, and no message was found that could make it done without a redrive. */
  lacksHolder(index: number): boolean;
}

/** Surveys each parent at most once, and only between the lowest and the highest index that one batch names. */
export class PlaceSurveys {
  readonly #calls: QueueCalls;
  readonly #context: CallContext;
  readonly #ranges = new Map<ParentAddress, { from: number; end: number }>();
  readonly #surveys = new Map<ParentAddress, Promise<PlaceSurvey>>();

  constructor(
    calls: QueueCalls,
    context: CallContext,
    places: readonly { readonly address: ParentAddress; readonly index: number }[],
  ) {
    this.#calls = calls;
    this.#context = context;
    for (const { address, index } of places) {
      const { from = index, end = 0 } = this.#ranges.get(address) ?? {};
      this.#ranges.set(address, { from: Math.min(from, index), end: Math.max(end, index + 1) });
    }
  }

  /** `parent` must be the same object as the address of one of the places. */
  of(parent: ParentAddress): Promise<PlaceSurvey> {
    const survey =
      this.#surveys.get(parent) ??
      surveyPlaces(this.#calls, this.#context, { ...parent, ...this.#ranges.get(parent) });
    this.#surveys.set(parent, survey);
    return survey;
  }
}

/** The states are read second, so that they can include the holders that have ended before the search. */
export async function surveyPlaces(
  calls: QueueCalls,
  context: CallContext,
  range: ParentAddress & Partial<PlaceRange>,
): Promise<PlaceSurvey> {
  const { queues } = await findHolders(calls, context, { parents: [range], listed: "all" });
  const held = new Set(
    queues
      .flatMap(({ holders }) => holders)
      .filter(({ source, isDying }) => source.kind !== "queue" && isDying !== true)
      .map(({ place }) => place.index),
  );
  const places = (await readWaitingParent(calls, context, range))?.places;
  const stateOf = (index: number) => (places ? stateOfPlace(places, index) : PLACE.done);
  return {
    hasFailed: (index) => stateOf(index) === PLACE.failed,
    lacksHolder: (index) => stateOf(index) !== PLACE.done && !held.has(index),
  };
}
