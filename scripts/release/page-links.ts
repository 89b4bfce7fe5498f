/** Adapts the links of a page that ships without the rest of the manual. */
import { posix } from "node:path";

const RELATIVE_LINK = /\[([^\]]+)\]\((?!https?:|#)([^)#]+)(?:#[^)]*)?\)/g;

/**
 * Replaces each link to a file that the package lacks with its text and the file's path in the repository. `page` and
 * the argument of `isShipped` are such paths, with forward slashes.
 */
export function withoutDeadLinks(
  text: string,
  page: string,
  isShipped: (path: string) => boolean,
): string {
  return text.replace(RELATIVE_LINK, (link, label: string, target: string) => {
    const path = posix.join(posix.dirname(page), target);
    return isShipped(path) ? link : `${label} (\`${path}\` in the KQueuey repository)`;
  });
}
