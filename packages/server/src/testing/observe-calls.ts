/** Lets a test see the calls that the APIs make on a broker. */
import type { Broker } from "../broker/broker.ts";

/** Called when an operation starts, with its queue or topic. The returned function is called when it has ended. */
export type CallObserver = (operation: string, subject: string | undefined) => () => void;

/** Returns a broker that reports its calls to `onCall`, if there is one. */
export function observeCalls(broker: Broker, onCall: CallObserver | undefined): Broker {
  if (onCall === undefined) return broker;
  return new Proxy(broker, {
    get: (target, name): unknown => {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      return async (...args: unknown[]): Promise<unknown> => {
        const onEnd = onCall(String(name), typeof args[1] === "string" ? args[1] : undefined);
        try {
          return await Reflect.apply(member, target, args);
        } finally {
          onEnd();
        }
      };
    },
  });
}
