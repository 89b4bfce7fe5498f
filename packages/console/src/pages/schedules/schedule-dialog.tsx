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
import { EditForm } from "../../components/edit-form.tsx";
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
      {schedule === undefined ? (
        <NewSchedule {...rest} />
      ) : (
        <EditSchedule {...rest} schedule={schedule} />
      )}
    </Dialog>
  );
}

type FormProps = Omit<ScheduleDialogProps, "isOpen">;

function NewSchedule(props: FormProps): ReactNode {
  const { description, onClose } = props;
  const put = usePut(props);
  const create = async (form: FormData): Promise<string | undefined> => {
    const name = textIn(form, "name").trim();
    const error = name === "" ? "Enter a schedule name." : await put(form, name);
    if (error === undefined) onClose();
    return error;
  };
  return (
    <Form action="Save" onSubmit={create} onCancel={onClose}>
      <Field label="Name" hint="Up to 80 characters.">
        <input name="name" spellCheck={false} autoComplete="off" autoCapitalize="none" />
      </Field>
      <TimingFields definition={undefined} />
      <MessageFields description={description} definition={undefined} />
    </Form>
  );
}

function EditSchedule(props: FormProps & { readonly schedule: Schedule }): ReactNode {
  const { description, schedule, onClose } = props;
  const { name } = schedule;
  const put = usePut(props);
  const reread = async (): Promise<Schedule | string> => {
    const { schedules } = await jobApi.listSchedules({ queue: description.queue, name });
    return schedules[0] ?? `The schedule ${name} has been deleted. Nothing was saved.`;
  };
  return (
    <EditForm
      value={schedule}
      reread={reread}
      onSave={(form, current) => put(form, name, current)}
      onClose={onClose}
    >
      {({ definition }) => (
        <>
          <TimingFields definition={definition} />
          <MessageFields description={description} definition={definition} />
        </>
      )}
    </EditForm>
  );
}

/** Returns the function that stores a form as a new schedule, or in place of `current`. It may return an error message. */
function usePut({ description, onChange }: FormProps) {
  const toasts = Toast.useToastManager();
  return async (form: FormData, name: string, current?: Schedule): Promise<string | undefined> => {
    const definition = definitionIn(form, current?.definition);
    if (typeof definition === "string") return definition;
    if (isFifoQueueName(description.queue) && !definition.message?.groupId)
      return "Enter a message group.";
    const onlyIfMissing = current === undefined;
    const request = { queue: description.queue, name, definition, onlyIfMissing };
    const { outcome, schedule } = await jobApi.putSchedule(request);
    onChange();
    if (onlyIfMissing && outcome !== "created") return `A schedule named ${name} already exists.`;
    const [nextMs] = schedule?.nextRunsMs ?? [];
    toasts.add({
      title: `Schedule ${name} saved`,
      description: nextMs === undefined ? "" : `It runs next on ${timestamp(Number(nextMs))}.`,
    });
    return undefined;
  };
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
      <Field label="Attributes" hint="One per line, such as source: console or total (Number): 120">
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
