/** The form fields for the job control attributes of a queue. `jobChangesIn` reads them. */
import {
  type DescribeQueueResponse,
  JOB_SCALARS,
  type JobAttributes,
  type Limit,
  RETRY_DEFAULTS,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import { Duration, Field, FieldGroup } from "../components/form.tsx";
import { whyUnavailable } from "./availability.ts";
import { editedJobsOf } from "./job-attributes.ts";
import { overridesText, RATE_HINT, type ReportedLimit, textsOf } from "./limit-text.ts";
import { ScalarField } from "./scalar-attribute.tsx";

/** Renders the fields with the queue's current attributes. An empty field turns its feature off. */
export function JobAttributeFields({
  description,
  overrides = description.attributes?.jobs?.groupOverrides?.groups ?? {},
}: {
  readonly description: DescribeQueueResponse;
  readonly overrides?: Readonly<Record<string, ReportedLimit>>;
}): ReactNode {
  const jobs = editedJobsOf(description.attributes);
  const deadLetter = description.attributes?.deadLetter;
  const limits = whyUnavailable("limits", description);
  return (
    <>
      <RetryFields retry={jobs?.retry} />
      <LimitsFields jobs={jobs} overrides={overrides} whyNoQueueLimit={limits} />
      {JOB_SCALARS.map((row) => {
        const whyNot = row.feature && whyUnavailable(row.feature, description);
        const lacksTarget = row.name === "deadLetterExpired" && deadLetter === undefined;
        return (
          <ScalarField
            key={row.name}
            row={row}
            value={jobs?.[row.name]}
            hint={lacksTarget ? "This needs a number of attempts." : whyNot}
            isDisabled={whyNot !== undefined}
          />
        );
      })}
    </>
  );
}

function RetryFields({ retry }: { readonly retry: JobAttributes["retry"] }): ReactNode {
  return (
    <FieldGroup legend="Retry policy" hint="Each failure multiplies the delay by the factor.">
      <div className="form__row form__row--wide">
        <Field label="First delay">
          <Duration name="retry-initial" ms={retry?.initialMs} />
        </Field>
        <Field label="Longest delay">
          <Duration name="retry-max" ms={retry?.maxMs} />
        </Field>
      </div>
      <div className="form__row">
        <Field label="Factor">
          <input
            name="retry-factor"
            inputMode="decimal"
            placeholder={String(RETRY_DEFAULTS.factor)}
            defaultValue={retry?.factor}
          />
        </Field>
        <Field label="Jitter in percent">
          <input
            name="retry-jitter"
            inputMode="numeric"
            placeholder={String(RETRY_DEFAULTS.jitterPercent)}
            defaultValue={retry?.jitterPercent}
          />
        </Field>
      </div>
    </FieldGroup>
  );
}

interface LimitsFieldsProps {
  readonly jobs: JobAttributes | undefined;
  readonly overrides: Readonly<Record<string, ReportedLimit>>;
  readonly whyNoQueueLimit: string | undefined;
}

function LimitsFields({ jobs, overrides, whyNoQueueLimit }: LimitsFieldsProps): ReactNode {
  return (
    <>
      <FieldGroup
        legend="Queue limit"
        hint={whyNoQueueLimit ?? `For all workers together. ${RATE_HINT}`}
      >
        {whyNoQueueLimit === undefined && <LimitFields name="limit" limit={jobs?.limit} />}
      </FieldGroup>
      <FieldGroup legend="Limit per group" hint="For each message group separately.">
        <LimitFields name="groupLimit" limit={jobs?.groupLimit} />
        <Field
          label="Groups with their own limit"
          hint="One per line, such as acme rate=50/s burst=100 in-flight=5, or acme corp unlimited"
        >
          <textarea
            name="overrides"
            rows={2}
            spellCheck={false}
            className="code"
            defaultValue={overridesText(overrides)}
          />
        </Field>
      </FieldGroup>
    </>
  );
}

interface LimitFieldsProps {
  readonly name: "limit" | "groupLimit" | "own";
  readonly limit: Limit | undefined;
}

/** Renders the parts of one limit. `limitIn` reads them. */
export function LimitFields({ name, limit }: LimitFieldsProps): ReactNode {
  const { rate, burst, inFlight } = textsOf(limit);
  return (
    <div className="form__row form__row--wide">
      <Field label="Rate">
        <input name={`${name}-rate`} defaultValue={rate} spellCheck={false} autoComplete="off" />
      </Field>
      <Field label="Burst">
        <input
          name={`${name}-burst`}
          inputMode="numeric"
          placeholder="automatic"
          defaultValue={burst}
        />
      </Field>
      <Field label="In flight">
        <input name={`${name}-in-flight`} inputMode="numeric" defaultValue={inFlight} />
      </Field>
    </div>
  );
}
