/** Finds out which places of a waiting parent are unfinished and have no holder that can still run. */
import type { GroupId } from "@kqueuey/base";
import {
  BLOCK_PLACES,
  type ParentAddress,
  PLACE,
  type PlaceHolder,
  type PlaceRange,
  type PlaceState,
  placeState,
  stateOfPlace,
} from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { findHolders } from "./place-holders.ts";
import { readWaitingParent } from "./waiting-parent.ts";

/** A range of one parent's places. If the parent has stopped waiting, none of them has failed or lacks a holder. */
export interface PlaceSurvey {
  hasFailed(index: number): boolean;
  /** Whether the place is not done, and no message was found that could make it done without a redrive. */
  lacksHolder(index: number): boolean;
  /** The Raft groups whose holders and endings are missing. */
  readonly unavailable: readonly GroupId[];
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

/**
 * The ending of a holder stays in its Raft group until the parent has it. The parent is read last, so the survey
 * includes every ending before the search, however late the reports are.
 */
export async function surveyPlaces(
  calls: QueueCalls,
  context: CallContext,
  range: ParentAddress & Partial<PlaceRange>,
): Promise<PlaceSurvey> {
  const search = { parents: [range], listed: "with-endings" } as const;
  const { queues, endings, unavailable } = await findHolders(calls, context, search);
  const held = new Set(
    queues
      .flatMap(({ holders }) => holders)
      .filter(isLive)
      .map(({ place }) => place.index),
  );
  const places = (await readWaitingParent(calls, context, range))?.places;
  const shows = (state: PlaceState, index: number): boolean =>
    (places ? stateOfPlace(places, index) : PLACE.done) === state ||
    endings.some(
      ({ number, bits }) =>
        number === Math.floor(index / BLOCK_PLACES) && placeState(bits, index) === state,
    );
  return {
    hasFailed: (index) => shows(PLACE.failed, index) && !shows(PLACE.done, index),
    lacksHolder: (index) => !shows(PLACE.done, index) && !held.has(index),
    unavailable,
  };
}

/** A dead letter that is being redriven keeps its source until it has left the outbox. */
function isLive({ state, source, isDying }: PlaceHolder): boolean {
  return state === "moving" ? isDying !== true : source.kind !== "queue";
}
