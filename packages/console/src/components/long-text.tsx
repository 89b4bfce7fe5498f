/** Shows a long text in two steps, because laying out a mebibyte of text makes a page slow. */
import { startOfText } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";

interface LongTextProps {
  readonly text: string;
  /** How much of the text is shown at first. */
  readonly length: number;
  readonly children: (shown: string) => ReactNode;
}

/** Renders the start of a text, and all of it on request. */
export function LongText({ text, length, children }: LongTextProps): ReactNode {
  const [isWhole, setWhole] = useState(false);
  const shown = isWhole ? text : startOfText(text, length);
  return (
    <>
      {children(shown)}
      {shown.length < text.length && (
        <p className="long-text quiet">
          Only the start is shown.
          <button type="button" className="button button--small" onClick={() => setWhole(true)}>
            Show all
          </button>
        </p>
      )}
    </>
  );
}
