/** Compile-time tests that the recommended types are complete, and work together with the deprecated ones. */
import { expectTypeOf, test } from "vitest";
import type * as Api from "../index.ts";
import { createAdminClient, createClient } from "../index.ts";
import { type InProcessCluster, type LocalCluster, startTestCluster } from "../testing/index.ts";

/** The names of the functions that may be missing in any member of the union `Types`. */
type OptionalMethods<Types> = Types extends unknown
  ? {
      [Name in keyof Types]-?: undefined extends Types[Name]
        ? NonNullable<Types[Name]> extends (...args: never) => unknown
          ? Name
          : never
        : never;
    }[keyof Types]
  : never;

test("no recommended type has an optional method", () => {
  type Recommended =
    | Api.ClusterClient
    | Api.ClusterAdmin
    | Api.QueueHandle
    | Api.TopicHandle
    | Api.WorkerHandle
    | Api.ReceivedMessage
    | Api.MessageContext
    | Api.BatchContext
    | Api.BackupStream
    | InProcessCluster;
  expectTypeOf<OptionalMethods<Recommended>>().toBeNever();
  expectTypeOf<OptionalMethods<Recommended | Api.Worker>>().toEqualTypeOf<"pause" | "resume">();
});

test("a program without annotations gets the recommended types", () => {
  const endpoints = ["127.0.0.1:9324"];
  expectTypeOf(() => createClient({ endpoints })).returns.toExtend<Api.ClusterClient>();
  expectTypeOf(() => createAdminClient({ endpoints })).returns.toExtend<Api.ClusterAdmin>();
  expectTypeOf(() => startTestCluster()).returns.resolves.toExtend<InProcessCluster>();
  const work = (client: Api.ClusterClient) =>
    client
      .queue("q")
      .work(({ attempt }) => attempt + 1, { retryDelayMs: ({ attempt }) => attempt });
  expectTypeOf(work).returns.toExtend<Api.WorkerHandle>();
});

test("real objects fit the deprecated types, and deprecated handlers and options fit real queues", () => {
  expectTypeOf<Api.ClusterClient>().toExtend<Required<Api.JobClient> & Api.KQueueyClient>();
  expectTypeOf<Api.ClusterAdmin>().toExtend<Required<Api.AdminClient>>();
  expectTypeOf<InProcessCluster>().toExtend<LocalCluster<Required<Api.JobClient>>>();
  expectTypeOf<Api.JobHandler<string, number>>().toExtend<Api.MessageHandler<string, number>>();
  expectTypeOf<Api.Handler<string>>().toExtend<Api.MessageHandler<string>>();
  expectTypeOf<Api.WorkOptions>().toExtend<Api.WorkerOptions>();
});

test("a double that is typed with ReturnType needs only the frozen members", () => {
  expectTypeOf<Api.JobClient>().toExtend<ReturnType<typeof createClient>>();
  expectTypeOf<Required<Api.AdminClient>>().toExtend<ReturnType<typeof createAdminClient>>();
  expectTypeOf<Promise<LocalCluster>>().toExtend<ReturnType<typeof startTestCluster>>();
});

test("a follow-up message must have the data type of its target, whether the target's type is deprecated or not", () => {
  interface Targets {
    readonly queue: Api.QueueHandle<number, string, never, boolean>;
    readonly topic: Api.TopicHandle<number, never>;
    readonly oldQueue: Api.Queue<number, number, never>;
    readonly oldTopic: Api.Topic<number, never>;
  }
  type Expected = Api.NewMessage<number, never>;
  const use = (
    { send }: Api.MessageContext,
    old: Api.JobContext,
    to: Targets,
    message: Expected,
  ) => {
    send(to.queue, message);
    send(to.topic, message);
    send(to.oldQueue, message);
    send(to.oldTopic, message);
    old.send(to.queue, message);
    old.send(to.topic, message);
    expectTypeOf<{ data: string }>().not.toExtend<Parameters<typeof send<number>>[1]>();
  };
  expectTypeOf(use).toBeFunction();
});
