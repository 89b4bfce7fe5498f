/**
 * Converts the input of an SQS JSON protocol call to Query protocol parameters, so that a test can make the same call
 * in both protocols.
 */

/** The Query protocol's names for list items, and below for map entries and their keys. */
const LISTS: Readonly<Record<string, string>> = {
  AWSAccountIds: "AWSAccountId",
  Actions: "ActionName",
  AttributeNames: "AttributeName",
  MessageAttributeNames: "MessageAttributeName",
  TagKeys: "TagKey",
};
const MAPS: Readonly<Record<string, readonly [string, "Name" | "Key"]>> = {
  Attributes: ["Attribute", "Name"],
  MessageAttributes: ["MessageAttribute", "Name"],
  MessageSystemAttributes: ["MessageSystemAttribute", "Name"],
  Tags: ["Tag", "Key"],
  tags: ["Tag", "Key"],
};

type Input = Readonly<Record<string, unknown>>;

export function queryForm(action: string, input: Input): Record<string, string> {
  const form: Record<string, string> = { Action: action };
  addAll(form, "", input, action);
  return form;
}

function addAll(form: Record<string, string>, path: string, input: Input, action: string): void {
  for (const [name, value] of Object.entries(input)) {
    const list = name === "Entries" ? `${action}RequestEntry` : LISTS[name];
    const map = MAPS[name];
    if (Array.isArray(value) && list !== undefined) {
      if (value.length === 0) form[`${path}${list}`] = "";
      value.forEach((item: unknown, at) => {
        add(form, `${path}${list}.${at + 1}`, item, action);
      });
    } else if (map !== undefined) {
      const [entry, key] = map;
      Object.entries(Object(value)).forEach(([entryKey, entryValue], at) => {
        form[`${path}${entry}.${at + 1}.${key}`] = entryKey;
        add(form, `${path}${entry}.${at + 1}.Value`, entryValue, action);
      });
    } else {
      add(form, `${path}${name}`, value, action);
    }
  }
}

function add(form: Record<string, string>, path: string, value: unknown, action: string): void {
  if (typeof value === "object" && value !== null) {
    addAll(form, `${path}.`, Object.fromEntries(Object.entries(value)), action);
  } else {
    form[path] = String(value);
  }
}
