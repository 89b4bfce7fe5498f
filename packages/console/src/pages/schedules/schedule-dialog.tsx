/** The dialog that creates or edits a schedule. */
import { Toast } from "@base-ui/react/toast";
import {
  type DescribeQueueResponse,
  isFifoQueueName,
  type Schedule,
  type ScheduleDefinition,
} from "@kqueuey/contract";
import { type ReactNode, useId, useState } from "react";
import { jobApi } from "../../api/clients.ts";
import { Dialog } from "../../components/dialog.tsx";
import { Check, Duration, Field, Form, textIn } from "../../components/form.tsx";
import { JobOptionFields } from "../../messages/job-options.tsx";
import { timestamp } from "../../text/format.ts";
import { attributesText, bodyText, definitionIn } from "./schedule-form.ts";

interface ScheduleDialogProps {
  readonly description: DescribeQueueResponse;
  /** The schedule to edit. Without one, the dialog creates a schedule. */
  readonly schedule?: Schedule;
  readonly isOpen: boolean;
  readonly onClose: () => void;
  readonly onChange: () => void;
}

/** Saves a schedule. A new schedule never replaces one with the same name. */
export function ScheduleDialog({ isOpen, ...rest }: ScheduleDialogProps): ReactNode {
  const { schedule, onClose } = rest;
  const title = schedule === undefined ? "New schedule" : `Edit ${schedule.name}`;
  const isHidden = schedule !== undefined && schedule.definition?.message === undefined;
  const text = isHidden
    ? "Your key lacks the inspect right, so the current message is hidden. Saving replaces it, with its attributes and options."
    : undefined;
  return (
    <Dialog isOpen={isOpen} onClose={onClose} title={title} text={text}>
      <ScheduleForm {...rest} />
    </Dialog>
  );
}

function ScheduleForm(props: Omit<ScheduleDialogProps, "isOpen">): ReactNode {
  const { description, onClose, onChange } = props;
  const toasts = Toast.useToastManager();
  // The list keeps refreshing behind the dialog, which must not change the fields.
  const [before] = useState(props.schedule);
  const save = async (form: FormData): Promise<string | undefined> => {
    const name = before?.name ?? textIn(form, "name").trim();
    if (name === "") return "Enter a schedule name.";
    const definition = definitionIn(form, before?.definition);
    if (typeof definition === "string") return definition;
    const onlyIfMissing = before === undefined;
    const request = { queue: description.queue, name, definition, onlyIfMissing };
    const { outcome, schedule } = await jobApi.putSchedule(request);
    onChange();
    if (onlyIfMissing && outcome !== "created") return `A schedule named ${name} already exists.`;
    const [nextMs] = schedule?.nextRunsMs ?? [];
    toasts.add({
      title: `Schedule ${name} saved`,
      description: nextMs === undefined ? "" : `It runs next on ${timestamp(Number(nextMs))}.`,
    });
    onClose();
    return undefined;
  };
  return (
    <Form action="Save" onSubmit={save} onCancel={onClose}>
      {before === undefined && (
        <Field label="Name" hint="Up to 80 characters.">
          <input name="name" spellCheck={false} autoComplete="off" autoCapitalize="none" />
        </Field>
      )}
      <TimingFields definition={before?.definition} />
      <MessageFields description={description} definition={before?.definition} />
    </Form>
  );
}

interface FieldsProps {
  readonly definition: ScheduleDefinition | undefined;
}

function TimingFields({ definition }: FieldsProps): ReactNode {
  const timing = definition?.timing;
  const [kind, setKind] = useState<string>(timing?.case ?? "cron");
  const zones = useId();
  return (
    <>
      <Field label="Runs">
        <select name="timing" value={kind} onChange={({ target }) => setKind(target.value)}>
          <option value="cron">At calendar times (cron)</option>
          <option value="everyMs">At a fixed interval</option>
        </select>
      </Field>
      {kind === "cron" ? (
        <div className="form__row form__row--wide">
          <Field label="Cron expression" hint="Minute, hour, day, month, weekday">
            <input
              name="cron"
              className="code"
              placeholder="0 3 * * *"
              defaultValue={timing?.case === "cron" ? timing.value : ""}
              spellCheck={false}
              autoComplete="off"
            />
          </Field>
          <Field label="Time zone">
            <input
              name="time-zone"
              list={zones}
              defaultValue={definition?.timeZone || "UTC"}
              spellCheck={false}
              autoComplete="off"
            />
          </Field>
          <datalist id={zones}>
            {Intl.supportedValuesOf("timeZone").map((zone) => (
              <option key={zone} value={zone} />
            ))}
          </datalist>
        </div>
      ) : (
        <Field label="Interval">
          <Duration name="every" ms={timing?.case === "everyMs" ? timing.value : 3_600_000} />
        </Field>
      )}
    </>
  );
}

function MessageFields({
  description,
  definition,
}: FieldsProps & Pick<ScheduleDialogProps, "description">): ReactNode {
  const message = definition?.message;
  const code = { spellCheck: false, className: "code" };
  return (
    <>
      <Field label="Body">
        <textarea name="body" rows={3} defaultValue={bodyText(message)} {...code} />
      </Field>
      {isFifoQueueName(description.queue) && (
        <Field label="Message group" hint="Messages of one group are delivered in order.">
          <input name="group" defaultValue={message?.groupId} spellCheck={false} />
        </Field>
      )}
      <Field label="Attributes" hint="One per line, such as source: console">
        <textarea name="attributes" rows={2} defaultValue={attributesText(message)} {...code} />
      </Field>
      <Check
        name="skip-overlap"
        label="Skip overlapping runs"
        hint="Sends nothing while the previous message is still in the queue."
        isChecked={definition?.overlap === "skip"}
      />
      <Check
        name="skip-missed"
        label="Skip missed runs"
        hint="Otherwise one message is sent for all runs that are over a minute late."
        isChecked={definition?.missed === "skip"}
      />
      <JobOptionFields description={description} message={message} />
    </>
  );
}
