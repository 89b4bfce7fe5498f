/** One schedule in the list, with its next runs and its actions. */
import { Toast } from "@base-ui/react/toast";
import type {
  DescribeQueueResponse,
  NewMessage,
  Schedule,
  ScheduleDefinition,
} from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { jobApi, queueApi } from "../../api/clients.ts";
import { errorToastOf } from "../../api/problem.ts";
import { Confirm } from "../../components/confirm.tsx";
import { Fact } from "../../components/fact.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { AttributeFacts } from "../../messages/attribute-facts.tsx";
import { bodyOf } from "../../messages/body-views.ts";
import { MessageBody } from "../../messages/message-body.tsx";
import { goTo } from "../../routes.ts";
import { duration, exactDuration, excerpt, timestamp } from "../../text/format.ts";
import { ScheduleDialog } from "./schedule-dialog.tsx";
import { bodyText } from "./schedule-form.ts";

interface ActionsProps {
  readonly queue: string;
  readonly schedule: Schedule;
  readonly onChange: () => void;
}

const MESSAGE_HIDDEN = "Hidden: your key lacks the inspect right.";

/** Shows when a schedule runs and what it sends. All times are in the user's time zone. */
export function ScheduleRow({ nowMs, ...props }: ActionsProps & { nowMs: number }): ReactNode {
  const { queue, name, definition, isPaused, nextRunsMs, lastRunMs } = props.schedule;
  const [nextMs, ...laterMs] = nextRunsMs.map(Number);
  return (
    <article className="schedule" aria-label={name}>
      <div className="panel__head">
        <h2>
          {queue !== undefined && (
            <>
              <Link className="schedule__queue" to={{ page: "queue", queue, tab: "schedules" }}>
                {queue}
              </Link>
              <span className="quiet"> / </span>
            </>
          )}
          {name} {isPaused && <span className="tag tag--warn">paused</span>}
        </h2>
        <IfMayChange>
          <Actions {...props} />
        </IfMayChange>
      </div>
      <dl className="facts">
        <Fact name="Runs">
          <Timing definition={definition} />
        </Fact>
        <Fact name="Next run">
          {nextMs === undefined ? "none" : timestamp(nextMs)}
          {nextMs !== undefined && <p className="quiet">in {duration(nextMs - nowMs)}</p>}
          {laterMs.length > 0 && (
            <details className="more">
              <summary>Later runs</summary>
              <ol>
                {laterMs.map((ms) => (
                  <li key={ms}>{timestamp(ms)}</li>
                ))}
              </ol>
            </details>
          )}
        </Fact>
        <Fact name="Last run">
          {lastRunMs === undefined ? "never" : timestamp(Number(lastRunMs))}
        </Fact>
        <Fact name="Body">
          {definition?.message === undefined ? (
            <span className="quiet">{MESSAGE_HIDDEN}</span>
          ) : (
            <code className="schedule__body">{excerpt(bodyText(definition.message))}</code>
          )}
        </Fact>
      </dl>
      {definition?.message && <WholeMessage name={name} message={definition.message} />}
    </article>
  );
}

/** A body can be large, so it is rendered only while the section is expanded. */
function WholeMessage({ name, message }: { name: string; message: NewMessage }): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const { body, attributes } = message;
  return (
    <details
      className="more schedule__message"
      onToggle={({ currentTarget }) => setOpen(currentTarget.open)}
    >
      <summary>Whole message</summary>
      {isOpen && (
        <>
          <dl className="facts facts--close">
            <AttributeFacts attributes={attributes} />
          </dl>
          <MessageBody
            name={name}
            message={{ body, bodyLength: bodyOf(body).bytes.length, isLost: false }}
          />
        </>
      )}
    </details>
  );
}

function Timing({ definition }: { definition: ScheduleDefinition | undefined }): ReactNode {
  if (definition === undefined) return null;
  const { timing, timeZone, missed, overlap } = definition;
  const skipped = [overlap === "skip" && "overlapping", missed === "skip" && "missed"].filter(
    Boolean,
  );
  return (
    <>
      {timing.case === "everyMs" ? (
        `every ${exactDuration(timing.value)}`
      ) : (
        <>
          <code>{timing.value}</code> in {timeZone || "UTC"}
        </>
      )}
      {skipped.length > 0 && <p className="quiet">Skips {skipped.join(" and ")} runs</p>}
    </>
  );
}

function Actions(props: ActionsProps): ReactNode {
  const { queue, schedule, onChange } = props;
  const { name, isPaused } = schedule;
  const request = { queue, name };
  const toasts = Toast.useToastManager();
  const [open, setOpen] = useState<"edit" | "delete">();
  const [description, setDescription] = useState<DescribeQueueResponse>();
  const [isBusy, setBusy] = useState(false);
  const close = (): void => setOpen(undefined);
  const attempt = async (action: () => Promise<void>, rejectedTitle: string): Promise<void> => {
    // The buttons stay enabled meanwhile, because a disabled button loses the keyboard focus.
    if (isBusy) return;
    setBusy(true);
    await action().catch((error: unknown) => toasts.add(errorToastOf(error, rejectedTitle)));
    setBusy(false);
    onChange();
  };
  const run = async (): Promise<void> => {
    const { messageId: id } = await jobApi.runSchedule(request);
    const view = (): void => goTo({ page: "message", queue: request.queue, id });
    toasts.add({
      title: `Message of ${name} sent`,
      actionProps: { children: "View", onClick: view },
    });
  };
  const togglePause = async (): Promise<void> => {
    await (isPaused ? jobApi.resumeSchedule(request) : jobApi.pauseSchedule(request));
    toasts.add({ title: `Schedule ${name} ${isPaused ? "resumed" : "paused"}` });
  };
  const edit = async (): Promise<void> => {
    setDescription(await queueApi.describeQueue({ queue }));
    setOpen("edit");
  };
  const button = (label: string, onClick: () => void): ReactNode => (
    <button type="button" className="button button--small" onClick={onClick}>
      {label}
    </button>
  );
  return (
    <div className="buttons">
      {button("Run now", () => void attempt(run, "No message was sent"))}
      {button(
        isPaused ? "Resume" : "Pause",
        () => void attempt(togglePause, "Schedule not changed"),
      )}
      {button("Edit …", () => void attempt(edit, "Schedule not loaded"))}
      {button("Delete …", () => setOpen("delete"))}
      {description && (
        <ScheduleDialog
          {...props}
          description={description}
          isOpen={open === "edit"}
          onClose={close}
        />
      )}
      <Confirm
        isOpen={open === "delete"}
        onClose={close}
        title={`Delete ${name}`}
        text="The messages that the schedule has already sent stay in the queue."
        action="Delete schedule"
        onConfirm={async () => {
          await jobApi.deleteSchedule(request);
          toasts.add({ title: `Schedule ${name} deleted` });
          onChange();
          return undefined;
        }}
      />
    </div>
  );
}
