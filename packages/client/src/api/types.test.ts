/** Compile-time tests of the public types. */
import { describe, expectTypeOf, test } from "vitest";
import type {
  ClientOptions,
  ClusterClient,
  ErrorCode,
  KQueueyError,
  Message,
  MessageContext,
  NewMessage,
  QueueAttributeChanges,
  QueueHandle,
  Sent,
  WorkerHandle,
} from "../index.ts";

describe("the public types", () => {
  test("a new message is a string, bytes or an object with a body", () => {
    expectTypeOf<string>().toExtend<NewMessage>();
    expectTypeOf<Uint8Array>().toExtend<NewMessage>();
    expectTypeOf<Buffer>().toExtend<NewMessage>();
    expectTypeOf<{ body: string; delayMs: number }>().toExtend<NewMessage>();
    expectTypeOf<{ text: string }>().not.toExtend<NewMessage>();
    expectTypeOf<number>().not.toExtend<NewMessage>();
  });

  test("queue and message methods have their documented return types", () => {
    expectTypeOf<QueueHandle["send"]>().returns.resolves.toEqualTypeOf<Sent>();
    expectTypeOf<QueueHandle["receive"]>().returns.resolves.toEqualTypeOf<Message[]>();
    expectTypeOf<QueueHandle["work"]>().returns.toEqualTypeOf<WorkerHandle>();
    expectTypeOf<QueueHandle["messages"]>().returns.toExtend<AsyncIterable<Message>>();
    expectTypeOf<Message["ack"]>().returns.resolves.toBeBoolean();
    expectTypeOf<Message["json"]>().returns.toBeUnknown();
  });

  test("handlers may be sync or async", () => {
    type Handler = Parameters<QueueHandle["work"]>[0];
    expectTypeOf<(message: Message) => void>().toExtend<Handler>();
    expectTypeOf<(message: Message) => Promise<void>>().toExtend<Handler>();
  });

  test("a queue's result type applies to its handlers, to call and to result", () => {
    const use = async (
      client: ClusterClient,
      context: MessageContext,
    ): Promise<QueueHandle<string>> => {
      const lengths = client.queue<string, number>("lengths");
      lengths.work(async ({ data }) => data.length);
      expectTypeOf<() => string>().not.toExtend<Parameters<typeof lengths.work>[0]>();
      expectTypeOf((await lengths.call({ data: "a" })).data).toEqualTypeOf<number>();
      expectTypeOf((await lengths.result("id")).data).toEqualTypeOf<number | undefined>();
      expectTypeOf((await client.queue("any").call("a")).data).toBeUnknown();
      context.send(lengths, { data: "b" });
      return lengths;
    };
    expectTypeOf(use).toBeFunction();
  });

  test("a test double gets a NewMessage, which cannot have a numeric priority", () => {
    const sent: NewMessage[] = [];
    const queue: Pick<QueueHandle, "send"> = {
      send: async (message) => ({ messageId: "id", sequence: sent.push(message) }),
    };
    expectTypeOf({ body: "ticket", priority: 5 }).not.toExtend<NewMessage>();
    expectTypeOf(queue.send({ body: "ticket" })).resolves.toEqualTypeOf<Sent>();
  });

  test("a follow-up message must have the data type of its queue handle", () => {
    const chain = (context: MessageContext, numbers: QueueHandle<number>): void => {
      context.send(numbers, { data: 7 });
      context.send("texts", { data: "seven" });
      type ForNumbers = Parameters<typeof context.send<number>>[1];
      expectTypeOf<{ data: string }>().not.toExtend<ForNumbers>();
    };
    expectTypeOf(chain).returns.toBeVoid();
  });

  test("endpoints is the only required client option", () => {
    expectTypeOf<{ endpoints: string[] }>().toExtend<ClientOptions>();
    expectTypeOf<Record<never, never>>().not.toExtend<ClientOptions>();
  });

  test("a dead-letter queue is removed by null, not by undefined", () => {
    expectTypeOf<{ deadLetter: null }>().toExtend<QueueAttributeChanges>();
    expectTypeOf<{ deadLetter: undefined }>().not.toExtend<QueueAttributeChanges>();
  });

  test("clients and workers are async-disposable, and error codes have the ErrorCode type", () => {
    expectTypeOf<ClusterClient>().toExtend<AsyncDisposable>();
    expectTypeOf<WorkerHandle>().toExtend<AsyncDisposable>();
    expectTypeOf<KQueueyError["code"]>().toEqualTypeOf<ErrorCode>();
  });
});
