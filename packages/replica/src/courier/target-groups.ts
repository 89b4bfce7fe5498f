/**
 * The state of a courier's work for each target group.
 *
 *     idle -> shipping -> idle -> reading -> delivering -> settling -> idle
 *                                                          settling -> settling-and-shipping -> shipping
 *
 * A read or a delivery that fails returns to idle, and the courier repeats it after a pause. Every state but idle holds
 * the operations whose completion ends it. A group whose operation had ended without a change of state would get no
 * further shipment until the next election, so invariants/courier-invariants.ts checks that none has.
 */
import type { GroupId } from "@kqueuey/base";
import type { LaneResults } from "./subscription-lanes.ts";

/** A proposal, a read or a call, which is outstanding until one of its callbacks is called. */
export class Operation {
  #isOutstanding = true;

  get isOutstanding(): boolean {
    return this.#isOutstanding;
  }

  /** Returns a callback that ends this operation and then calls `done`. */
  endsWith<Values extends unknown[]>(
    done: (...values: Values) => void,
  ): (...values: Values) => void {
    return (...values) => {
      this.#isOutstanding = false;
      done(...values);
    };
  }
}

/** A `ship` command that is proposed but not applied. */
interface PendingShip {
  readonly proposal: Operation;
  /** False if the shipment has only the copies of topics. */
  readonly hasQueueMessages: boolean;
}

/** A `settleShipment` command that is proposed but not applied. */
interface PendingSettlement {
  readonly proposal: Operation;
  /** The results for the shipment's copies, or undefined if the next `ship` must wait for this command. */
  readonly copies: LaneResults | undefined;
}

/** What the courier is doing for one target group. */
export type TargetState =
  | { readonly kind: "idle" }
  | { readonly kind: "shipping"; readonly ship: PendingShip }
  /** The bodies of the shipment in flight are being read, and matched against the filters of topics. */
  | { readonly kind: "reading"; readonly read: Operation }
  | { readonly kind: "delivering"; readonly call: Operation }
  | { readonly kind: "settling"; readonly settlement: PendingSettlement }
  /** The next `ship` follows the settlement in the log. */
  | {
      readonly kind: "settling-and-shipping";
      readonly settlement: PendingSettlement;
      readonly ship: PendingShip;
    };

const IDLE: TargetState = { kind: "idle" };

/** The states of the target groups of one courier. */
export class TargetGroups {
  readonly #busy = new Map<GroupId, TargetState>();

  /** The groups that are not idle. */
  get busy(): ReadonlyMap<GroupId, TargetState> {
    return this.#busy;
  }

  /** Whether a pending `ship` has messages of queues, which still appear to wait in their lanes. */
  get isShippingFromQueues(): boolean {
    for (const state of this.#busy.values())
      if ("ship" in state && state.ship.hasQueueMessages) return true;
    return false;
  }

  stateOf(group: GroupId): TargetState {
    return this.#busy.get(group) ?? IDLE;
  }

  /** Returns the results of a pending settlement that the next `ship` may follow without waiting for its commit. */
  settlingCopies(group: GroupId): LaneResults | undefined {
    const state = this.stateOf(group);
    return state.kind === "settling" ? state.settlement.copies : undefined;
  }

  enter(group: GroupId, state: TargetState): void {
    if (state.kind === "idle") this.#busy.delete(group);
    else this.#busy.set(group, state);
  }

  beginShip(group: GroupId, ship: PendingShip): void {
    const state = this.stateOf(group);
    if (state.kind === "settling")
      this.enter(group, { kind: "settling-and-shipping", settlement: state.settlement, ship });
    else this.enter(group, { kind: "shipping", ship });
  }

  /** A `ship` ends before the settlement that it follows only if Raft refuses it. */
  endShip(group: GroupId): void {
    const state = this.stateOf(group);
    if (state.kind === "settling-and-shipping")
      this.enter(group, { kind: "settling", settlement: state.settlement });
    else this.enter(group, IDLE);
  }

  endSettlement(group: GroupId): void {
    const state = this.stateOf(group);
    if (state.kind === "settling-and-shipping")
      this.enter(group, { kind: "shipping", ship: state.ship });
    else this.enter(group, IDLE);
  }
}
