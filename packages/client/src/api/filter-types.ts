/** Public types for the filters of subscriptions. Filters use the filter policy language of Amazon SNS. */

/**
 * Selects the messages that a subscription receives, as in `{ country: ["DE", "FR"], total: [{ numeric: [">", 100] }]
 * }`. Every property must match one of its conditions, and `$or` needs one of its alternatives. If the topic has a data
 * type, the compiler checks the property names and the values.
 */
export type Filter<Data = unknown> = unknown extends Data
  ? UntypedFilter
  : {
      readonly [Name in PropertyName<Data>]?: PropertyFilter<JsonValue<PropertyValue<Data, Name>>>;
    } & Alternatives<Data>;

/** A value that a property must equal, or an operator that it must satisfy. An array matches if any element does. */
export type FilterCondition<Value = Scalar> =
  | Value
  | { readonly exists: boolean }
  | { readonly "anything-but": Comparable<Value> | readonly Comparable<Value>[] }
  | (Value extends string ? TextOperator : never)
  | (Value extends number ? { readonly numeric: NumericRange } : never);

type Scalar = string | number | boolean | null;
type Comparable<Value> = Extract<Value, string | number>;
type TextPattern =
  { readonly prefix: string } | { readonly suffix: string } | { readonly wildcard: string };
type TextOperator =
  | TextPattern
  | { readonly "anything-but": TextPattern }
  | { readonly "equals-ignore-case": string }
  | { readonly cidr: string };
type NumericRange =
  | readonly ["=" | "<" | "<=" | ">" | ">=", number]
  | readonly [">" | ">=", number, "<" | "<=", number];

interface UntypedFilter {
  readonly [name: string]:
    | readonly FilterCondition[]
    | readonly UntypedFilter[]
    | UntypedFilter
    | undefined;
}

/** In a type with an index signature, `$or` would have to be a property's filter too. */
type Alternatives<Data> =
  string extends PropertyName<Data> ? unknown : { readonly $or?: readonly Filter<Data>[] };

/** A filter for a union of event types may name the properties of any of them. */
type PropertyName<Data> = Data extends object ? keyof Data & string : never;
type PropertyValue<Data, Name> = Data extends object ? Data[Name & keyof Data] : never;

/** What a filter sees of a value: the elements of an array, and the text of a `Date`. */
type JsonValue<Value> = Value extends readonly (infer Element)[]
  ? Serialised<Element extends readonly unknown[] ? unknown : Element>
  : Serialised<Value>;
type Serialised<Value> = Value extends { toJSON(): infer Json } ? Json : Value;

type PropertyFilter<Value> = unknown extends Value
  ? UntypedFilter[string]
  :
      | readonly FilterCondition<Extract<Value, Scalar>>[]
      | (Value extends Scalar | undefined ? never : Filter<Value>);
