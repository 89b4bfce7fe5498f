/** An in-memory cluster for the tests of publishing. */
import { decodeUtf8, must } from "@kqueuey/base";
import type { SendResult } from "../src/broker/broker.ts";
import type { PublishedMessage } from "../src/broker/publish-api.ts";
import { context } from "./partition-bench.ts";
import { TopicBench } from "./topic-bench.ts";

/** The settings of a subscription that gets the messages whose body has `"kind": "a"`. */
export const ONLY_A = { filter: '{"kind":["a"]}', filterScope: "body" } as const;
/** A body that matches `ONLY_A`, and one that does not. */
export const A = '{"kind":"a"}';
export const B = '{"kind":"b"}';

/** Parses the envelope of a message. */
export function envelopeOf(message: { readonly body: Uint8Array } | undefined): unknown {
  return JSON.parse(decodeUtf8(must(message, "a message").body) ?? "");
}

/** Adds publishing. */
export class PublishBench extends TopicBench {
  /** Publishes a batch. Throws if any message fails. */
  async publish(
    topic: string,
    messages: readonly PublishedMessage[],
    requestId?: string,
  ): Promise<readonly Extract<SendResult, { ok: true }>[]> {
    const results = await this.run((broker) => broker.publish(context(requestId), topic, messages));
    return results.map((result) => {
      if (!result.ok) throw result.error;
      return result;
    });
  }
}
