/** Guards the calls that count and delete whole selections of dead letters. */
import type { DeadLetterApi } from "../broker/dead-letter-api.ts";
import type { Authorizer } from "./authorizer.ts";
import { authorizeAgain, type GuardCall } from "./call-guard.ts";

/** Returns the calls of `broker` with their checks. */
export function guardDeadLetterCalls(
  broker: DeadLetterApi,
  authorizer: Authorizer,
  guarded: GuardCall,
): DeadLetterApi {
  const describe: DeadLetterApi["describeDeadLetters"] = (context, queue, query) => {
    const sees = authorizer.visibilityFilter(context);
    const checkStore = (store: string): void => {
      const rejection = authorizeAgain(authorizer, context, "describeDeadLetters", store);
      if (rejection !== undefined) throw rejection;
    };
    return broker.describeDeadLetters(context, queue, query, sees && { sees, checkStore });
  };
  // A consumer of the store can delete the same letters one by one.
  const remove: DeadLetterApi["deleteDeadLetters"] = async (context, store, range) => {
    const rejection = authorizer.authorize(context, "deleteDeadLetters", store);
    if (rejection !== undefined && authorizer.authorize(context, "cancelMessage", store))
      throw rejection;
    return broker.deleteDeadLetters(context, store, range);
  };
  return {
    describeDeadLetters: guarded("describeDeadLetters", describe),
    deleteDeadLetters: guarded("deleteDeadLetters", remove, { checksLesserRights: true }),
  };
}
