/** A message that the user types, to try it against the filters or to publish it. The filters run in the browser. */
import {
  compileFilter,
  describeInvalidContent,
  FilterInput,
  type FilterScope,
  type Subscription,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import { Field } from "../../components/form.tsx";
import { attributesOf, type TextAttribute } from "../../messages/message-attributes.ts";
import { count, plural, sentence } from "../../text/format.ts";

/** The texts of the two fields. */
export interface Sample {
  readonly body: string;
  readonly attributes: string;
}

/** The reasons why each subscription does not match, or why the sample cannot be tried. */
export type Trial = ReadonlyMap<Subscription, readonly string[]> | string;

interface SampleFieldsProps {
  readonly sample: Sample;
  readonly onChange: (sample: Sample) => void;
}

/** Renders the fields for a message's body and attributes. */
export function SampleFields({ sample, onChange }: SampleFieldsProps): ReactNode {
  const input = (name: keyof Sample) => (
    <textarea
      rows={4}
      spellCheck={false}
      className="code"
      value={sample[name]}
      onChange={({ target }) => onChange({ ...sample, [name]: target.value })}
    />
  );
  return (
    <>
      <Field label="Body" hint="A filter on the body needs a JSON object.">
        {input("body")}
      </Field>
      <Field label="Attributes" hint="One per line, such as source: shop or total (Number): 120">
        {input("attributes")}
      </Field>
    </>
  );
}

/** Returns the sample's attributes, or the reason why it cannot be published. */
export function checkSample({ body, attributes: text }: Sample): TextAttribute[] | string {
  const attributes = attributesOf(text);
  if (typeof attributes === "string") return attributes;
  const problem = describeInvalidContent(
    body,
    attributes.map(({ name, type = "String", value }) => ({ name, type, value: value.value })),
  );
  return problem === undefined ? attributes : sentence(problem);
}

/** Matches the sample against the subscriptions that have not ended. */
export function trySample(sample: Sample, subscriptions: readonly Subscription[]): Trial {
  if (sample.body === "" && sample.attributes.trim() === "")
    return "Type a message to see which subscriptions it matches. Nothing is published.";
  const attributes = checkSample(sample);
  if (typeof attributes === "string") return attributes;
  const input = new FilterInput(
    sample.body,
    attributes.map(({ name, type = "String", value }) => ({
      name,
      dataType: type,
      value: value.value,
    })),
  );
  const live = subscriptions.filter(({ isDraining }) => !isDraining);
  return new Map(
    live.map((each) => [
      each,
      compileFilter(each.filter ?? "{}", scopeOf(each.filterScope)).mismatches(input),
    ]),
  );
}

/** Summarises a trial in one sentence. */
export function describeTrial(trial: Trial): string {
  if (typeof trial === "string") return trial;
  const matched = [...trial.values()].filter((reasons) => reasons.length === 0).length;
  return `The message matches ${count(matched)} of ${plural(trial.size, "subscription")}.`;
}

function scopeOf(text: string): FilterScope {
  return text === "attributes" ? "attributes" : "body";
}
