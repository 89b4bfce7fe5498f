/** Generates the native calls and the scenarios of topic programs. */
import type { Choices, Generator } from "../generators/choices.ts";
import { repartition } from "../generators/queues.ts";
import { callText, type Step, step } from "../step.ts";
import { ROUND_MS } from "../timing.ts";
import {
  anyPublications,
  anyRoute,
  anySettings,
  BOUNDED,
  FIFO_TOPIC,
  plainPublication,
  QUEUES,
  type Route,
  SOURCE,
  withAnyOptions,
} from "./draws.ts";
import {
  createTopic,
  deleteTopic,
  describeTopic,
  discardBacklog,
  publish,
  publishAsFollowUp,
  repartitionTopic,
  subscribe,
  unsubscribe,
  withTopicCounts,
} from "./native-steps.ts";
import { consume, createQueue, deleteQueue, fill, send } from "./subscribers.ts";

/** A topic has at most four generations of partitions at a time. */
const REPARTITIONS_MAX = 3;

const RECREATE_TOPIC = onRoute(1, (choices, route) => [
  anyPublish(choices, route),
  deleteTopic(route.topic),
  anyPublish(choices, route),
  // Without this step, subscribing creates the topic.
  ...(choices.random.chance(2, 3) ? [createTopic(route.topic)] : []),
  subscribe(route, anySettings(choices, route)),
]);

/** The generators of the operations that TopicService calls. */
export const NATIVE_GENERATORS = {
  publish: onRoute(20, (choices, route) => [
    anyPublish(choices, route),
    ...(choices.random.chance(1, 2) ? [consume(route.queue)] : []),
  ]),
  subscribe: onRoute(8, (choices, route) => [
    subscribe(route, anySettings(choices, route)),
    anyPublish(choices, route),
  ]),
  unsubscribe: onRoute(3, (choices, route) => [unsubscribe(route), anyPublish(choices, route)]),
  createTopic: RECREATE_TOPIC,
  deleteTopic: RECREATE_TOPIC,
  describeTopic: onRoute(6, (_, { topic }) => [describeTopic(topic)]),
  listTopics: onRoute(2, ({ random }) => {
    const options = { prefix: random.pick(["", "", "e"]), limit: random.between(1, 4) };
    return [
      withTopicCounts(callText("listTopics", options), ({ client }) => client.listTopics(options)),
    ];
  }),
  setTopicAttributes: onRoute(1, ({ random }, { topic }) => {
    const changes = { tags: { team: random.pick(["shop", null]) } };
    const text = callText("updateTopic", topic, changes);
    return [step(text, ({ client }) => client.updateTopic(topic, changes)), describeTopic(topic)];
  }),
  describeSubscription: onRoute(1, (_, route) => [listSubscriptions(route)]),
  listTopicSubscriptions: onRoute(1, (_, { topic }) => [listSubscriptions({ topic })]),
  listSubscriptions: onRoute(1, (_, { queue }) => [listSubscriptions({ queue })]),
  discardBacklog: withBacklog(1, (_, route) => [discardBacklog(route)]),
} satisfies Record<string, Generator>;

/** The generators of the steps that belong to no single operation. */
export const SCENARIO_GENERATORS = {
  nextRound: onRoute(4, () => [waitRounds(1)]),
  repartitionTopic: onRoute(6, (choices, route) => [
    ...changePartitions(choices, route),
    anyPublish(choices, route),
  ]),
  repartitionSubscriber: onRoute(5, (choices, route) => {
    const name = choices.random.pick([route.queue, choices.random.pick([SOURCE, ...QUEUES])]);
    const kind = BOUNDED.includes(name) ? "bounded" : "unordered";
    return [...repartition(choices, { name, kind }), anyPublish(choices, route)];
  }),
  publishAsFollowUp: {
    needs: ["follow-ups"],
    ...onRoute(6, (choices, { topic, queue }) => [
      publishAsFollowUp(
        topic,
        choices.several(3, () => withAnyOptions(choices, topic, plainPublication(choices, topic))),
      ),
      choices.random.pick([consume(queue), describeTopic(topic), unsubscribe({ topic, queue })]),
    ]),
  },
  sendAfterPublish: onRoute(3, (choices) => {
    const route = { topic: FIFO_TOPIC, queue: "ledger.fifo" };
    return [anyPublish(choices, route), send(route.queue, plainPublication(choices, FIFO_TOPIC))];
  }),
  recreateSubscriber: {
    needs: ["removal"],
    ...onRoute(4, (choices, route) => {
      const queues = choices.random.chance(1, 4) ? [route.queue, "undelivered"] : [route.queue];
      return [
        ...queues.map(deleteQueue),
        anyPublish(choices, route),
        ...(choices.random.chance(1, 2) ? [describeTopic(route.topic)] : []),
        ...queues.map(createQueue),
        anyPublish(choices, route),
      ];
    }),
  },
  fullSubscriber: withBacklog(4, ({ random }, route) => {
    const { topic, queue } = route;
    return random.pick([
      [
        withTopicCounts(callText("describeQueue", queue), ({ client }) =>
          client.describeQueue(queue),
        ),
      ],
      [consume(queue)],
      [unsubscribe(route)],
      [deleteQueue(queue), createQueue(queue)],
      [deleteTopic(topic), createTopic(topic)],
    ]);
  }),
} satisfies Record<string, Generator>;

/** Creates a generator whose steps concern one topic and one queue. */
export function onRoute(
  weight: number,
  generate: (choices: Choices, route: Route) => readonly Step[],
): Generator {
  return { weight, generate: (choices) => generate(choices, anyRoute(choices)) };
}

/** A step that waits for the start of a later round. */
export function waitRounds(rounds: number): Step {
  const ms = rounds * ROUND_MS;
  return step(`wait(${ms / 1_000} s)`, (caller) => caller.sleepUntil(ms));
}

/** Creates a generator whose steps follow some publishes to a full subscriber. */
function withBacklog(
  weight: number,
  generate: (choices: Choices, route: Route) => readonly Step[],
): Generator {
  return {
    weight,
    needs: ["max-length"],
    generate(choices) {
      const route = anyRoute(choices, BOUNDED);
      return [
        subscribe(route, anySettings(choices, route)),
        fill(route.queue, plainPublication(choices, route.topic)),
        anyPublish(choices, route),
        ...(choices.random.chance(1, 2) ? changePartitions(choices, route) : []),
        anyPublish(choices, route),
        ...generate(choices, route),
        describeTopic(route.topic),
      ];
    },
  };
}

function anyPublish(choices: Choices, { topic }: Route): Step {
  return publish(
    topic,
    anyPublications(choices, topic).map((each) => withAnyOptions(choices, topic, each)),
  );
}

function changePartitions({ random, repartitions }: Choices, { topic }: Route): Step[] {
  const count = repartitions.get(`topic ${topic}`) ?? 0;
  if (count === REPARTITIONS_MAX) return [];
  repartitions.set(`topic ${topic}`, count + 1);
  return [repartitionTopic(topic, random.between(count === 0 ? 2 : 1, 4))];
}

function listSubscriptions(options: Partial<Route>): Step {
  return step(
    callText("listSubscriptions", options),
    ({ client }) => client.listSubscriptions(options),
    ({ subscriptions }) => subscriptions.length > 0,
  );
}
