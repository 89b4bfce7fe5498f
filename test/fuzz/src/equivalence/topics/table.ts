/** The generators of topic programs, and the steps with which those programs start and end. */
import { SNS_ACTIONS } from "../../../../../packages/server/src/api/sns/actions/registry.ts";
import type { Generator, ProgramKind } from "../generators/choices.ts";
import { findCopies } from "../generators/find.ts";
import { DRAIN_ROUNDS } from "../timing.ts";
import { anyPublications, anyRoute, anySettings, QUEUES, SOURCE, TOPICS } from "./draws.ts";
import { NATIVE_GENERATORS, SCENARIO_GENERATORS, waitRounds } from "./native-generators.ts";
import { createTopic, describeTopic, publish, subscribe } from "./native-steps.ts";
import { CHANGE_SUBSCRIPTION, PERMISSIONS, SNS_GENERATORS } from "./sns-generators.ts";
import { consume, createQueue } from "./subscribers.ts";

const INITIAL_SUBSCRIPTIONS = 8;

/** The generators of the broker's operations on topics. */
export const TOPIC_OPERATIONS = {
  ...NATIVE_GENERATORS,
  changeSubscription: CHANGE_SUBSCRIPTION,
  replaceTopicText: PERMISSIONS,
} satisfies Record<string, Generator>;

/** Programs that publish to topics. Their queues never expire or redeliver a message, so a ledger can predict them. */
export const TOPIC_PROGRAMS: ProgramKind = {
  name: "topics",
  generators: { ...TOPIC_OPERATIONS, ...SNS_GENERATORS, ...SCENARIO_GENERATORS },
  required: [
    ...Object.keys(TOPIC_OPERATIONS),
    ...[...SNS_ACTIONS.keys()].map((name) => `sns:${name}`),
  ],
  openingSteps: (choices) => [
    // The order of creation decides which topics and queues share a Raft group.
    ...choices.random.shuffle([
      ...[SOURCE, ...QUEUES].map(createQueue),
      ...TOPICS.map(createTopic),
    ]),
    ...Array.from({ length: INITIAL_SUBSCRIPTIONS }, () => anyRoute(choices)).map((route) =>
      subscribe(route, anySettings(choices, route)),
    ),
  ],
  closingSteps: (choices) => [
    waitRounds(choices.random.chance(1, 6) ? DRAIN_ROUNDS : 1),
    ...TOPICS.map((topic) => publish(topic, anyPublications(choices, topic))),
    findCopies(),
    ...QUEUES.map(consume),
    ...TOPICS.map(describeTopic),
  ],
};
