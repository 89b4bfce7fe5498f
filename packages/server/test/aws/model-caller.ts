/** Calls SQS and SNS actions with requests that are built from the SDK's model, and records which members they read. */
import { must } from "@kqueuey/base";
import type { Members } from "../../src/api/aws/input.ts";
import { SNS_ACTIONS } from "../../src/api/sns/actions/registry.ts";
import { findAction } from "../../src/api/sqs/actions/registry.ts";
import { SQS_LIMITS } from "../../src/api/sqs/limits.ts";
import { nodeDigests } from "../../src/host/digests.ts";
import { MemoryCluster } from "../../src/testing/memory-cluster.ts";
import { context } from "../partition-bench.ts";
import { SdkModel, type Service } from "./sdk-model.ts";

export const MODELS: Readonly<Record<Service, SdkModel>> = {
  sqs: new SdkModel("sqs"),
  sns: new SdkModel("sns"),
};
export const QUEUE_ARN = "arn:aws:sqs:us-east-1:000000000000:q";
export const TOPIC_ARN = "arn:aws:sns:us-east-1:000000000000:t";

/** The members that every request has if its structure permits. Any other required member is the text "q". */
const SAMPLES: Members = {
  AWSAccountId: ["123456789012"],
  AWSAccountIds: ["123456789012"],
  ActionName: ["Publish"],
  Actions: ["SendMessage"],
  Attributes: {},
  DataType: "String",
  Endpoint: QUEUE_ARN,
  Name: "t",
  Protocol: "sqs",
  ResourceArn: TOPIC_ARN,
  SourceArn: QUEUE_ARN,
  StringValue: "v",
  SubscriptionArn: `${TOPIC_ARN}:12345678-1234-4234-8234-123456789012`,
  TagKeys: ["a"],
  TopicArn: TOPIC_ARN,
  VisibilityTimeout: 30,
};

/** The Query protocol passes the entries of an SNS batch under the name that SQS uses. */
const RENAMED: Readonly<Record<string, string>> = { PublishBatchRequestEntries: "Entries" };

export class ModelCaller {
  /** The members, as `Structure.Member`, that the latest action has not looked at. */
  readonly unread: Set<string> = new Set();
  readonly #cluster = new MemoryCluster();

  /** Calls an action with a sample request, in which `changes` replace the members of the same names at any depth. */
  async call(service: Service, action: string, changes: Members = {}): Promise<Members> {
    const model = MODELS[service];
    this.unread.clear();
    const input = this.#build(model, must(model.operations.get(action), action).input, changes);
    const call = {
      broker: this.#cluster.node.broker,
      context: context(),
      digests: nodeDigests,
      identity: { account: "000000000000", region: "us-east-1", publicUrl: undefined },
      limits: SQS_LIMITS.aws,
      origin: "http://sqs.test",
      traceHeader: undefined,
      protocol: "query",
    } as const;
    if (service === "sns") return (await must(SNS_ACTIONS.get(action), action)(call, input)) ?? {};
    const { output = {}, delivery } = await findAction(action)(call, input);
    delivery?.written();
    return output;
  }

  #build(model: SdkModel, structure: string, changes: Members): Members {
    const built = {};
    for (const member of model.membersOf(structure)) {
      const { name, type, isRequired } = member;
      const inner = model.structureOf(member);
      let value: unknown = SAMPLES[name] ?? (isRequired ? "q" : undefined);
      if (name in changes) value = changes[name];
      else if (inner !== undefined) {
        const element = this.#build(model, inner, changes);
        value = type.includes("[]") ? [element] : { AWSTraceHeader: element };
      }
      this.unread.add(`${structure}.${name}`);
      const get = (): unknown => {
        this.unread.delete(`${structure}.${name}`);
        return value;
      };
      Object.defineProperty(built, RENAMED[name] ?? name, { get });
    }
    return built;
  }
}
