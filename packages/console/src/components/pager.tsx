/** The buttons that turn the pages of a list. */
import type { ReactNode } from "react";

interface PagerProps {
  readonly cursors: readonly string[];
  readonly nextAfter: string | undefined;
  readonly onChange: (cursors: readonly string[]) => void;
}

/** Turns the pages of a list. `cursors` has the cursor of each page up to the current one, except the first. */
export function Pager({ cursors, nextAfter, onChange }: PagerProps): ReactNode {
  return (
    <div className="buttons">
      <button
        type="button"
        className="button"
        disabled={cursors.length === 0}
        onClick={() => onChange(cursors.slice(0, -1))}
      >
        Previous page
      </button>
      <button
        type="button"
        className="button"
        disabled={nextAfter === undefined}
        onClick={() => nextAfter !== undefined && onChange([...cursors, nextAfter])}
      >
        Next page
      </button>
    </div>
  );
}
