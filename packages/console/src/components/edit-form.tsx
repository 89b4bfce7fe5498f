/**
 * The form that edits a stored value. It writes only what its user has changed: before it saves, it reads the value
 * again, renders its fields for that value outside the page, and merges the user's changes into them. A form therefore
 * needs no merge logic of its own. A change within the round trip between the read and the write is not detected.
 */
import { type ReactNode, useState } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";
import { excerpt } from "../text/format.ts";
import { fieldOf, mergeFields, type RenderedField, type RenderedForm } from "./field-merge.ts";
import { Form } from "./form.tsx";

interface EditFormProps<Value> {
  /** The value when the form opens. Later values are ignored, because they must not change the fields. */
  readonly value: Value;
  /** Reads the value that is stored now, or returns why it can no longer be edited. */
  readonly reread: () => Promise<Value | string>;
  /** Renders the fields of a value. They must not need a React context. */
  readonly children: (value: Value) => ReactNode;
  /** Asks the user whether to save. The form rereads again afterwards, because an answer takes time. */
  readonly confirm?: (form: FormData, current: Value) => Promise<boolean>;
  /** Writes the merged form. A returned string or a thrown error is shown, and keeps the form open. */
  readonly onSave: (form: FormData, current: Value) => Promise<string | undefined>;
  readonly onClose: () => void;
}

/** Edits a value. After a conflict, the user can submit again to overwrite the fields that the conflict has named. */
export function EditForm<Value extends object>(props: EditFormProps<Value>): ReactNode {
  const { reread, children: fieldsOf, confirm, onSave, onClose } = props;
  const [opened] = useState(props.value);
  const [baseAfterConflict, setBaseAfterConflict] = useState<RenderedForm>();
  const submit = async (typed: FormData, ask = confirm ?? null): Promise<string | undefined> => {
    const current = await reread();
    if (typeof current === "string") return current;
    const base = baseAfterConflict ?? renderForm(fieldsOf(opened));
    const merge = mergeFields(base, typed, renderForm(fieldsOf(current)));
    if (merge.kind === "conflict") setBaseAfterConflict(merge.base);
    if (merge.kind === "conflict" || merge.kind === "obsolete") return merge.text;
    if (merge.kind === "merged") {
      if (ask !== null) return (await ask(merge.values, current)) ? submit(typed, null) : undefined;
      const error = await onSave(merge.values, current);
      if (error !== undefined) return error;
    }
    onClose();
    return undefined;
  };
  const action = baseAfterConflict === undefined ? "Save" : "Overwrite";
  return (
    <Form action={action} onSubmit={(typed) => submit(typed)} onCancel={onClose}>
      {fieldsOf(opened)}
    </Form>
  );
}

type Control = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement;

/** Renders fields into a form that is not on the page, and reads them. */
function renderForm(content: ReactNode): RenderedForm {
  const form = document.createElement("form");
  const root = createRoot(form);
  flushSync(() => root.render(content));
  const fields = new Map<string, RenderedField>();
  for (const control of form.querySelectorAll<Control>("[name]:enabled")) {
    const name = fieldOf(control.name);
    const number = fields.get(name);
    const text = textOf(control);
    if (number === undefined) fields.set(name, { label: labelOf(control), text });
    else if (number.text !== "") fields.set(name, { ...number, text: `${number.text} ${text}` });
  }
  const values = new FormData(form);
  root.unmount();
  return { values, fields };
}

/** Returns the label of a `Field` or `Check`, after the legend of its `FieldGroup`. */
function labelOf(control: Control): string {
  const legend = control.closest("fieldset")?.querySelector("legend");
  const label = control.closest(".field, .check")?.querySelector("label, span")?.firstChild;
  return [legend?.textContent, label?.textContent].filter(Boolean).join(": ");
}

function textOf(control: Control): string {
  if (control instanceof HTMLSelectElement) return control.selectedOptions[0]?.text ?? "";
  if (control instanceof HTMLInputElement && control.type === "checkbox")
    return control.checked ? "on" : "off";
  return excerpt(control.value);
}
