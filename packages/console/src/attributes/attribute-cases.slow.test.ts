/** Replays the recorded results of the forms for queue attributes. */
import { create } from "@bufbuild/protobuf";
import { DescribeQueueResponseSchema, QUEUE_ATTRIBUTE_DEFAULTS } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { submittedForm } from "../testing/form-data.ts";
import { AttributeFields, attributesIn } from "./attributes.tsx";
import { JobAttributeFields } from "./job-attribute-fields.tsx";
import { jobChangesIn } from "./job-attributes.ts";

/** Each line has a form and the user's input, and after "=>" the error or the changes. */
const CASES = `
new => {"visibilityTimeoutMs":30000,"delayMs":0,"receiveWaitMs":0}
edit => {}
edit visibilityTimeoutMs=-0.001&visibilityTimeoutMs-unit=s => "Visibility timeout must be from 0 s to 12 h."
edit visibilityTimeoutMs=0&visibilityTimeoutMs-unit=s => {"visibilityTimeoutMs":0}
edit visibilityTimeoutMs=43200&visibilityTimeoutMs-unit=s => {"visibilityTimeoutMs":43200000}
edit visibilityTimeoutMs=43200.001&visibilityTimeoutMs-unit=s => "Visibility timeout must be from 0 s to 12 h."
edit visibilityTimeoutMs=&visibilityTimeoutMs-unit=s => "Visibility timeout must be a number, such as 30."
edit visibilityTimeoutMs=x&visibilityTimeoutMs-unit=s => "Visibility timeout must be a number, such as 30."
edit delayMs=-0.001&delayMs-unit=s => "Delay must be from 0 s to 15 min."
edit delayMs=0&delayMs-unit=s => {}
edit delayMs=900&delayMs-unit=s => {"delayMs":900000}
edit delayMs=900.001&delayMs-unit=s => "Delay must be from 0 s to 15 min."
edit delayMs=&delayMs-unit=s => "Delay must be a number, such as 30."
edit delayMs=x&delayMs-unit=s => "Delay must be a number, such as 30."
edit retentionMs=59.999&retentionMs-unit=s => "Retention must be from 1 min to 49 d 17 h."
edit retentionMs=60&retentionMs-unit=s => {"retentionMs":60000}
edit retentionMs=4294967.295&retentionMs-unit=s => {"retentionMs":4294967295}
edit retentionMs=4294967.296&retentionMs-unit=s => "Retention must be from 1 min to 49 d 17 h."
edit retentionMs=&retentionMs-unit=s => {}
edit retentionMs=x&retentionMs-unit=s => "Retention must be a number, such as 30."
edit receiveWaitMs=-0.001&receiveWaitMs-unit=s => "Receive wait must be from 0 s to 20 s."
edit receiveWaitMs=0&receiveWaitMs-unit=s => {}
edit receiveWaitMs=20&receiveWaitMs-unit=s => {"receiveWaitMs":20000}
edit receiveWaitMs=20.001&receiveWaitMs-unit=s => "Receive wait must be from 0 s to 20 s."
edit receiveWaitMs=&receiveWaitMs-unit=s => "Receive wait must be a number, such as 30."
edit receiveWaitMs=x&receiveWaitMs-unit=s => "Receive wait must be a number, such as 30."
edit partitions=0 => "Partitions must be a whole number from 1 to 64."
edit partitions=1 => {}
edit partitions=64 => {"partitions":64}
edit partitions=65 => "Partitions must be a whole number from 1 to 64."
edit partitions= => "Partitions must be a whole number from 1 to 64."
edit partitions=x => "Partitions must be a whole number from 1 to 64."
edit dead-queue=dead&attempts=0 => "A dead-letter queue needs a number of attempts."
edit dead-queue=dead&attempts=1 => {"deadLetter":{"queue":"dead","maximumReceives":1}}
edit dead-queue=dead&attempts=1000 => {"deadLetter":{"queue":"dead","maximumReceives":1000}}
edit dead-queue=dead&attempts=1001 => "Attempts must be a whole number from 1 to 1,000."
edit dead-queue=dead&attempts= => "A dead-letter queue needs a number of attempts."
edit dead-queue=dead&attempts=x => "Attempts must be a whole number from 1 to 1,000."
jobs-off => {}
jobs-on => {}
jobs-on maxMessages=-1 => "Maximum length must be a whole number from 0 to 4,294,967,295."
jobs-on maxMessages=0 => {"maxMessages":0}
jobs-on maxMessages=4294967295 => {"maxMessages":4294967295}
jobs-on maxMessages=4294967296 => "Maximum length must be a whole number from 0 to 4,294,967,295."
jobs-on maxMessages= => {"maxMessages":0}
jobs-on maxMessages=x => "Maximum length must be a whole number from 0 to 4,294,967,295."
jobs-on limit-in-flight=-1 => "Queue limit: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on limit-in-flight=0 => "Queue limit: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on limit-in-flight=1000000 => {"limit":{"inFlight":1000000}}
jobs-on limit-in-flight=1000001 => "Queue limit: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on limit-in-flight= => {"limit":{"inFlight":0}}
jobs-on limit-in-flight=x => "Queue limit: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on groupLimit-in-flight=-1 => "Limit per group: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on groupLimit-in-flight=0 => "Limit per group: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on groupLimit-in-flight=1000000 => {"groupLimit":{"inFlight":1000000}}
jobs-on groupLimit-in-flight=1000001 => "Limit per group: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on groupLimit-in-flight= => {"groupLimit":{"inFlight":0}}
jobs-on groupLimit-in-flight=x => "Limit per group: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on retry-max=&retry-initial=-1 => "First delay must be from 0 s to 30 d."
jobs-on retry-max=&retry-initial=0 => {"retry":{"initialMs":0}}
jobs-on retry-max=&retry-initial=2592000 => {"retry":{"initialMs":2592000000,"maxMs":0,"jitterPercent":20,"factor":2}}
jobs-on retry-max=&retry-initial=2592001 => "First delay must be from 0 s to 30 d."
jobs-on retry-max=&retry-initial= => {"retry":{"initialMs":0}}
jobs-on retry-max=&retry-initial=x => "First delay must be a number, such as 30."
jobs-on overrides=a+in-flight=-1 => "Group a: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on overrides=a+in-flight=0 => "Group a: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on overrides=a+in-flight=1000000 => {"groupOverrides":{"groups":{"a":{"inFlight":1000000}}}}
jobs-on overrides=a+in-flight=1000001 => "Group a: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on overrides=a+in-flight= => "Group a: Write rate=10/s, burst=20 or in-flight=5 after the id, each once, or unlimited."
jobs-on overrides=a+in-flight=x => "Group a: The in-flight limit must be a whole number from 1 to 1,000,000."
jobs-on overrides= => {"groupOverrides":{"groups":{}}}
jobs-off deadLetterExpired=on => {"deadLetterExpired":true}
jobs-on deadLetterExpired=unchecked => {"deadLetterExpired":false}
jobs-off strictPriority=on => {"strictPriority":true}
jobs-on strictPriority=unchecked => {"strictPriority":false}
`;
const JOBS = {
  retry: { initialMs: 5_000, maxMs: 3_600_000, factor: 2, jitterPercent: 20 },
  limit: { inFlight: 5 },
  groupLimit: { inFlight: 5 },
  groupOverrides: { groups: { a: { inFlight: 5 } } },
  maxMessages: 5,
  deadLetterExpired: true,
  strictPriority: true,
};

function submit(input: string): unknown {
  const [dialog, query] = input.split(" ");
  const typed = Object.fromEntries(new URLSearchParams(query));
  const description = create(DescribeQueueResponseSchema, {
    queue: "q",
    attributes: { ...QUEUE_ATTRIBUTE_DEFAULTS, jobs: dialog === "jobs-on" ? JOBS : undefined },
  });
  const now = dialog === "new" ? undefined : description.attributes;
  if (dialog === "new" || dialog === "edit") {
    return attributesIn(submittedForm(AttributeFields, { now }, typed), now);
  }
  const form = submittedForm(JobAttributeFields, { description }, typed);
  for (const [name, value] of Object.entries(typed)) if (value === "unchecked") form.delete(name);
  return jobChangesIn(form, now);
}

test("the forms give the recorded result for each attribute value", () => {
  const lines = CASES.trim().split("\n");
  const inputs = lines.map((line) => line.replace(/ => .*/, ""));
  expect(inputs.map((input) => `${input} => ${JSON.stringify(submit(input))}`)).toEqual(lines);
});
