/** Asks before a shorter retention period deletes stored messages. */
import { describeRetentionChange } from "@kqueuey/client/shared";
import { type ReactNode, useState } from "react";
import { readerOf } from "../../api/reader.ts";
import { Confirm } from "../../components/confirm.tsx";

/** The question, and the dialog that the caller must render. */
interface RetentionConfirmation {
  /** Resolves to whether the change may be saved. It asks only if the new period deletes messages. */
  readonly confirm: (queue: string, retentionMs: number | undefined) => Promise<boolean>;
  readonly dialog: ReactNode;
}

interface Question {
  readonly text: string;
  readonly answer: (isConfirmed: boolean) => void;
}

/** Returns the confirmation for one settings form. */
export function useRetentionConfirmation(): RetentionConfirmation {
  const [question, setQuestion] = useState<Question>();
  const confirm = async (queue: string, retentionMs = 0): Promise<boolean> => {
    if (retentionMs === 0) return true;
    const text = await describeRetentionChange(readerOf(), queue, retentionMs);
    if (text === undefined) return true;
    const isConfirmed = await new Promise<boolean>((answer) => setQuestion({ text, answer }));
    setQuestion(undefined);
    return isConfirmed;
  };
  const dialog = question && (
    <Confirm
      isOpen
      onClose={() => question.answer(false)}
      title="Shorten the retention"
      text={`${question.text} A deleted message cannot be restored.`}
      action="Save and delete messages"
      onConfirm={() => {
        question.answer(true);
        return Promise.resolve(undefined);
      }}
    />
  );
  return { confirm, dialog };
}
