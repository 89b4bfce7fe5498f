/** Lets tests that know nothing of partitions run against partitioned queues. */
import type { Broker } from "../../src/broker/broker.ts";

/**
 * Returns a broker that creates every queue with several partitions, and omits them from descriptions. A FIFO queue
 * gets the deduplication scope `messageGroup`, while SQS displays the scope that was requested.
 */
export function withPartitions(broker: Broker, partitions: number): Broker {
  const replaced: Pick<Broker, "createQueue" | "describeQueue"> = {
    createQueue: (context, name, options) => {
      const { fifo } = options.attributes;
      const attributes = {
        ...options.attributes,
        partitions,
        fifo: fifo && ({ ...fifo, deduplicationScope: "messageGroup" } as const),
      };
      const displayed = fifo && { DeduplicationScope: fifo.deduplicationScope };
      const extra = { ...options.extra, ...displayed };
      return broker.createQueue(context, name, { ...options, attributes, extra });
    },
    describeQueue: async (...args) => {
      const { partitions: _, ...description } = await broker.describeQueue(...args);
      const { partitions: found, ...attributes } = description.attributes;
      if (found !== partitions) throw new Error(`queue ${description.name} is not partitioned`);
      return { ...description, attributes };
    },
  };
  return new Proxy(broker, {
    get: (target, name): unknown =>
      Reflect.get(Object.hasOwn(replaced, name) ? replaced : target, name),
  });
}
