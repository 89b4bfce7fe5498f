/** The notice that a search could not read some messages completely. */
import type { ReactNode } from "react";
import { plural } from "../text/format.ts";

/** Shows the number of messages that are not listed although they may contain the text, if there are any. */
export function PartlySearched({ total = 0 }: { readonly total: number | undefined }): ReactNode {
  if (total === 0) return null;
  return (
    <p className="quiet">
      {plural(total, "message")} could be searched only in part: too long, or with data that could
      not be decoded.
    </p>
  );
}
