/** Public types of `fanOut`, which sends a parent and its children. */

import type { FanInOptions, NewMessage } from "./new-message.ts";
import type { Uninferred } from "./uninferred.ts";

/** A queue handle, whose data type then applies to the message, or the name of a queue. */
export type FanOutTarget = string | { readonly name: string; send(message: never): unknown };

/** A message for the queue `Target`, with the options `Options` in place of those that `fanOut` sets itself. */
export type FanOutMessage<Target, Options> = Target extends {
  send(message: infer Message): unknown;
}
  ? { readonly queue: Target } & WithOptions<Message, Options>
  : { readonly queue: Target } & WithOptions<NewMessage, Options>;

type WithOptions<Message, Options> = Message extends string | Uint8Array
  ? never
  : Omit<Message, keyof FanInOptions> & Options;

/** The argument of {@link ClusterClient.fanOut}. */
export interface FanOut<
  ParentQueue extends FanOutTarget = FanOutTarget,
  ChildQueues extends readonly FanOutTarget[] = readonly FanOutTarget[],
> {
  /** The message that waits, with its `queue`. Its `key` is required, because it makes the call safe to repeat. */
  readonly parent: { readonly queue: ParentQueue } & Uninferred<
    FanOutMessage<
      ParentQueue,
      { readonly key: string } & Pick<FanInOptions, "allowFailures" | "parent" | "joins">
    >
  >;
  /**
   * Up to 100,000 messages, each with its `queue`. The position in this array is the child's index. A child that is
   * itself a parent has the options `children` and `key`. No other child may have a `key`.
   */
  readonly children: {
    readonly [Index in keyof ChildQueues]: { readonly queue: ChildQueues[Index] } & Uninferred<
      FanOutMessage<ChildQueues[Index], Pick<FanInOptions, "children" | "allowFailures">>
    >;
  };
}

/** The argument with which {@link ClusterClient.fanOut} repairs a waiting parent. */
export interface FanOutRepair<
  ChildQueues extends readonly FanOutTarget[] = readonly FanOutTarget[],
> {
  /** The queue and the message id of the parent. */
  readonly parent: { readonly queue: FanOutTarget; readonly id: string };
  /** All children with which the parent was sent, in the same order. */
  readonly children: FanOut<FanOutTarget, ChildQueues>["children"];
}

/** The result of {@link ClusterClient.fanOut}. */
export interface FanOutResult {
  /** The id of the parent. It is the nil UUID if the parent was not stored, because its own parent no longer waits. */
  readonly messageId: string;
  /** Present and `true` if an earlier call had stored the parent, as it always has for a nested parent. */
  readonly duplicate?: boolean;
  /**
   * The indexes of the places that have failed, and for which this repeat could not send a child, in ascending order.
   * Absent if there are none. Redrive those children, or repair the parent by its id.
   */
  readonly unrepaired?: readonly number[];
}
