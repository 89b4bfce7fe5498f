/** What the client and the server both check in the native API's calls about topics. */
import type { Range } from "./limits.ts";

/** The number of topics or subscriptions in one page of a list. */
export const TOPIC_PAGE_SIZE: Range = { min: 1, max: 100 };
