/** The dialog that publishes a message to a topic. */
import { isFifoQueueName, type SendResult } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { newRequestId } from "../../api/changes.ts";
import { topicApi } from "../../api/clients.ts";
import { Dialog } from "../../components/dialog.tsx";
import { Field, Form, textIn } from "../../components/form.tsx";
import { Link } from "../../components/link.tsx";
import { plural, sentence } from "../../text/format.ts";
import { checkSample, type Sample, SampleFields } from "./sample.tsx";

interface PublishDialogProps {
  readonly topic: string;
  readonly initial: Sample;
  readonly onClose: () => void;
}

/** Publishes one message. All attempts share a request id, so a retry after a lost response is not stored twice. */
export function PublishDialog({ topic, initial, onClose }: PublishDialogProps): ReactNode {
  const [published, setPublished] = useState<SendResult>();
  const [sample, setSample] = useState(initial);
  const [requestId] = useState(newRequestId);
  const publish = async (form: FormData): Promise<string | undefined> => {
    const attributes = checkSample(sample);
    if (typeof attributes === "string") return attributes;
    const groupId = textIn(form, "group").trim();
    const message = {
      body: { case: "text", value: sample.body },
      attributes,
      ...(groupId !== "" && { groupId }),
    } as const;
    const { results } = await topicApi.publish({ topic, messages: [message], requestId });
    const [result] = results;
    if (result?.messageId === undefined)
      return sentence(result?.error?.message ?? "the message was rejected");
    setPublished(result);
    return undefined;
  };
  if (published !== undefined) return <Outcome result={published} onClose={onClose} />;
  return (
    <Dialog
      isOpen
      onClose={onClose}
      title={`Publish to ${topic}`}
      text="Every queue whose filter matches gets a copy."
    >
      <Form action="Publish" onSubmit={publish} onCancel={onClose}>
        <SampleFields sample={sample} onChange={setSample} />
        {isFifoQueueName(topic) && (
          <Field label="Message group" hint="Messages of one group are delivered in order.">
            <input name="group" defaultValue="test" spellCheck={false} autoComplete="off" />
          </Field>
        )}
      </Form>
    </Dialog>
  );
}

interface OutcomeProps {
  readonly result: SendResult;
  readonly onClose: () => void;
}

/** Says how many subscriptions have matched. Unlike a toast, it keeps the link to the copies until it is closed. */
function Outcome({ result, onClose }: OutcomeProps): ReactNode {
  const { messageId = "", duplicate, matched } = result;
  const [title, text] = duplicate
    ? ["Dropped as a duplicate", "An earlier message had the same deduplication id."]
    : matched === 0
      ? ["No subscription matched", "The message reached no queue, and is not kept."]
      : [
          "Message published",
          matched === undefined ? "" : `It matched ${plural(matched, "subscription")}.`,
        ];
  return (
    <Dialog isOpen onClose={onClose} title={title} text={text}>
      <div className="form">
        <div className="form__actions">
          <button type="button" className="button" onClick={onClose}>
            Done
          </button>
          {(duplicate || matched !== 0) && (
            <Link
              to={{ page: "find", search: { text: messageId, by: "id" } }}
              className="button button--main"
            >
              View its copies
            </Link>
          )}
        </div>
      </div>
    </Dialog>
  );
}
