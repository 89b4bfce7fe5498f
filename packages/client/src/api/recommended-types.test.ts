/** Compile-time tests that the recommended types are complete, and work together with the deprecated ones. */
import { expectTypeOf, test, vi } from "vitest";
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
    | Api.Message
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
  const work = () =>
    createClient({ endpoints })
      .queue("q")
      .work((_, { attempt }) => attempt + 1);
  expectTypeOf(work).returns.toExtend<Api.WorkerHandle>();
});

test("real objects fit the deprecated types, and deprecated handlers fit real queues", () => {
  expectTypeOf<Api.ClusterClient>().toExtend<Required<Api.JobClient> & Api.KQueueyClient>();
  expectTypeOf<Api.ClusterAdmin>().toExtend<Required<Api.AdminClient>>();
  expectTypeOf<InProcessCluster>().toExtend<LocalCluster<Required<Api.JobClient>>>();
  expectTypeOf<Api.JobHandler<string, number>>().toExtend<Api.MessageHandler<string, number>>();
  expectTypeOf<Api.Handler<string>>().toExtend<Api.MessageHandler<string>>();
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

test("spies on real objects accept doubles of the deprecated types", () => {
  interface Doubles {
    readonly client: Required<Api.JobClient>;
    readonly queue: Api.JobQueue;
    readonly topic: Api.Topic;
    readonly worker: Api.Worker;
    readonly message: Omit<Api.Message, "attempt">;
    readonly context: Api.JobContext;
  }
  const use = async (doubles: Doubles) => {
    const kq = await startTestCluster();
    const client = createClient(kq);
    const queue = kq.client().queue("q");
    vi.spyOn(kq, "client").mockReturnValue(doubles.client);
    vi.spyOn(client, "queue").mockReturnValue(doubles.queue);
    vi.spyOn(client, "topic").mockReturnValue(doubles.topic);
    vi.spyOn(client, "createQueue").mockImplementation(doubles.client.createQueue);
    vi.spyOn(queue, "receive").mockResolvedValue([doubles.message]);
    vi.spyOn(queue, "work").mockImplementation((handler) => {
      void handler(doubles.message, doubles.context);
      return doubles.worker;
    });
    expectTypeOf<Api.ClusterClient>().toExtend<typeof client>();
    expectTypeOf<InProcessCluster>().toExtend<typeof kq>();
  };
  expectTypeOf(use).toBeFunction();
});
