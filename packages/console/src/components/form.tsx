/** Form components, and functions that read their values. */
import type { Range } from "@kqueuey/contract";
import {
  cloneElement,
  type FormEvent,
  type ReactElement,
  type ReactNode,
  useEffect,
  useId,
  useRef,
  useState,
} from "react";
import { errorToastOf, problemOf } from "../api/problem.ts";
import { count, duration, exactDuration } from "../text/format.ts";
import { toastManager } from "./toasts.tsx";

interface FormProps {
  /** The label of the submit button. */
  readonly action: string;
  readonly isDangerous?: boolean;
  readonly isReady?: boolean;
  /** Submits the form. A returned string or a thrown error is shown as the error message. */
  readonly onSubmit: (form: FormData) => Promise<string | undefined>;
  /** Undefined if the form cannot be cancelled. */
  readonly onCancel?: () => void;
  readonly cancelLabel?: string;
  readonly children?: ReactNode;
}

/** A form that is disabled while it submits and shows the error if submission fails. */
export function Form(props: FormProps): ReactNode {
  const { action, isDangerous = false, isReady = true, onSubmit, onCancel, children } = props;
  const [errorText, setErrorText] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const alert = useRef<HTMLParagraphElement>(null);
  // The Enter key can submit a long form while its error message is out of view.
  useEffect(() => {
    if (errorText !== undefined && !isBusy) alert.current?.scrollIntoView({ block: "nearest" });
  }, [errorText, isBusy]);
  const reportFailure = (error: unknown): string => {
    // The user may have closed the dialog while the call was in flight.
    if (alert.current === null) toastManager.add(errorToastOf(error, "The action failed"));
    return problemOf(error).message;
  };
  const submit = async (event: FormEvent<HTMLFormElement>): Promise<void> => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    setBusy(true);
    setErrorText(await onSubmit(form).catch(reportFailure));
    setBusy(false);
  };
  return (
    <form className="form" onSubmit={(event) => void submit(event)} noValidate>
      <div className="form__fields">{children}</div>
      <p className="field__error" role="alert" ref={alert}>
        {errorText}
      </p>
      <div className="form__actions">
        {onCancel !== undefined && (
          <button type="button" className="button" onClick={onCancel}>
            {props.cancelLabel ?? "Cancel"}
          </button>
        )}
        <button
          type="submit"
          className={`button ${isDangerous ? "button--danger" : "button--main"}`}
          disabled={isBusy || !isReady}
          // The second click of a double click must not answer a conflict that the first one has brought up.
          onClick={(event) => event.detail > 1 && event.preventDefault()}
        >
          {action}
        </button>
      </div>
    </form>
  );
}

/** The props that link an input to its label and hint. */
interface LabelledProps {
  readonly id?: string;
  readonly "aria-describedby"?: string;
}

interface FieldProps {
  readonly label: string;
  readonly hint?: ReactNode;
  readonly children: ReactElement<LabelledProps>;
}

/** An input with a label and an optional hint. */
export function Field({ label, hint, children }: FieldProps): ReactNode {
  const id = useId();
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {cloneElement(children, {
        id,
        ...(hint === undefined ? {} : { "aria-describedby": `${id}-hint` }),
      })}
      {hint !== undefined && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

interface FieldGroupProps {
  readonly legend: string;
  readonly hint: string;
  readonly children?: ReactNode;
}

/** Related fields under one heading. */
export function FieldGroup({ legend, hint, children }: FieldGroupProps): ReactNode {
  return (
    <fieldset className="form__group">
      <legend>{legend}</legend>
      <small>{hint}</small>
      {children}
    </fieldset>
  );
}

interface CheckProps {
  readonly name: string;
  readonly label: string;
  readonly hint: string;
  readonly isChecked: boolean;
  readonly isDisabled?: boolean;
}

/** A checkbox with a label and a hint. `isChecked` is its initial state. */
export function Check({ name, label, hint, isChecked, isDisabled }: CheckProps): ReactNode {
  return (
    <label className="check">
      <input type="checkbox" name={name} defaultChecked={isChecked} disabled={isDisabled} />
      <span>
        {label}
        <small>{hint}</small>
      </span>
    </label>
  );
}

const UNITS = [
  ["d", "days", 86_400_000],
  ["h", "hours", 3_600_000],
  ["min", "minutes", 60_000],
  ["s", "seconds", 1_000],
] as const;

interface DurationProps extends LabelledProps {
  readonly name: string;
  /** Undefined leaves the input empty. */
  readonly ms: number | undefined;
}

/** A duration input with a unit selector, for use inside a `Field`. */
export function Duration({ name, ms: given, ...labelled }: DurationProps): ReactNode {
  // Freeze the initial value: a browser applies a changed default to an untouched input, but not to the unit selector.
  const [ms] = useState(given);
  const [unit, , length] = UNITS.find(([, , one]) => ms && ms % one === 0) ?? UNITS[3];
  return (
    <span className="field__pair">
      <input {...labelled} name={name} inputMode="decimal" defaultValue={ms && ms / length} />
      <select name={`${name}-unit`} defaultValue={unit} aria-label="Unit">
        {UNITS.map(([key, words]) => (
          <option key={key} value={key}>
            {words}
          </option>
        ))}
      </select>
    </span>
  );
}

/** Reads a `Duration` input in milliseconds. Returns NaN if it is not a number. */
export function durationIn(form: FormData, name: string): number {
  const unit = form.get(`${name}-unit`);
  const length = UNITS.find(([key]) => key === unit)?.[2] ?? 1_000;
  return Math.round(numberIn(form, name) * length);
}

/** Reads a `Duration` input that may be empty. Returns an error message if the duration is not within `range`. */
export function optionalDurationIn(
  form: FormData,
  name: string,
  label: string,
  { min, max }: Range,
): number | string | undefined {
  if (textIn(form, name).trim() === "") return undefined;
  const ms = durationIn(form, name);
  if (Number.isNaN(ms)) return `${label} must be a number, such as 30.`;
  if (ms >= min && ms <= max) return ms;
  return `${label} must be from ${exactDuration(min)} to ${duration(max)}.`;
}

/** Matches a number with commas as thousands separators, as the console prints them. `0,500` does not match. */
const GROUPED = /^[1-9]\d{0,2}(,\d{3})+(\.\d*)?$/;

/** Reads a number. A comma may separate thousands (`1,000`) or decimals (`1,5`). */
export function numberIn(form: FormData, name: string): number {
  return numberOf(textIn(form, name));
}

/** Parses a whole number that may be empty. Returns an error message if the number is not within `range`. */
export function wholeNumberOf(
  text: string,
  label: string,
  { min, max }: Range,
): number | string | undefined {
  if (text.trim() === "") return undefined;
  const value = numberOf(text);
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  return `${label} must be a whole number from ${count(min)} to ${count(max)}.`;
}

function numberOf(typed: string): number {
  const text = typed.trim();
  if (text === "") return Number.NaN;
  return Number(GROUPED.test(text) ? text.replaceAll(",", "") : text.replace(",", "."));
}

/** Reads a text field. Returns "" if it is missing. */
export function textIn(form: FormData, name: string): string {
  const value = form.get(name);
  return typeof value === "string" ? value : "";
}
