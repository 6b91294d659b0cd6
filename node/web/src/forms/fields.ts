// Forms as data. A field's key is its path in the API request, so the API's errors name the field.

import type { JsonObject, JsonValue } from "@bufbuild/protobuf";
import type { FunctionComponent } from "preact";

export interface Notation {
  /** Throws an error that says what is expected. */
  parse(text: string): JsonValue;
  format(value: JsonValue): string;
  /** For a list on several lines: the line of this item, from 1. */
  lineOf?(text: string, index: number): number | undefined;
}

export type Option = [value: string, label: string];

export interface Common {
  key: string;
  label: string;
  hint?: string;
  required?: boolean;
  /** Shown under "More settings". */
  advanced?: boolean;
  wide?: boolean;
  /** The field applies only while the field with this key is empty. */
  without?: string;
}

export interface PickerProps {
  /** The form or row that has the field. */
  row: Draft;
  value: string;
  onPick(value: string): void;
}

export type Text = Common & {
  kind: "text";
  notation?: Notation;
  placeholder?: string;
  secret?: boolean;
  multiline?: boolean;
  /** Offers known values below the field. */
  Picker?: FunctionComponent<PickerProps>;
};
export type Choice = Common & { kind: "choice"; options(): Option[]; none?: string };
export type Choices = Common & { kind: "choices"; options(): Option[] };
/** A repeated field, or a map if one of its fields has the key `MAP_KEY`. */
export type Rows = Common & {
  kind: "rows";
  noun: string;
  fields: Field[];
  initial?(rows: Draft[]): JsonObject;
  /** In later rows that began empty, this field follows the first row until it is edited. */
  follows?: string;
};
export type Field = Text | Choice | Choices | Rows | (Common & { kind: "flag" });

export const MAP_KEY = "$key";

export const REQUIRED = "required";

export type Value = string | boolean | string[] | Draft[];

/** What the user has typed, and the message that it started from. */
export interface Draft {
  id: number;
  base: JsonObject;
  values: Record<string, Value>;
}

/** Messages by field path, such as `template.vnics[0].lan`. The path "" is the form as a whole. */
export type Errors = Record<string, string>;

let drafts = 0;

function isMap(field: Rows): boolean {
  return field.fields.some((it) => it.key === MAP_KEY);
}

export function under(prefix: string, fields: Field[]): Field[] {
  return fields.map((it) => ({ ...it, key: `${prefix}.${it.key}`, without: it.without && `${prefix}.${it.without}` }));
}

export function applies(field: Field, draft: Draft): boolean {
  return !field.without || !draft.values[field.without];
}

export function replaceRow({ follows: key }: Rows, rows: Draft[], at: number, edited: Draft): Draft[] {
  return rows.map((row, index) => {
    if (index === at) return edited;
    if (!key || at > 0 || row.base[key] || row.values[key] !== rows[0]?.values[key]) return row;
    return { ...row, values: { ...row.values, [key]: edited.values[key] ?? "" } };
  });
}

export function toDraft(fields: Field[], base: JsonObject): Draft {
  const at = (key: string): JsonValue | undefined =>
    key.split(".").reduce<JsonValue | undefined>((it, step) => (it as JsonObject)?.[step], base);
  return { id: drafts++, base, values: Object.fromEntries(fields.map((it) => [it.key, read(it, at(it.key))])) };
}

function read(field: Field, value?: JsonValue): Value {
  switch (field.kind) {
    case "text":
      return value === undefined ? "" : (field.notation?.format(value) ?? String(value));
    case "choice":
      return String(value ?? (field.required && field.options().length === 1 ? field.options()[0]?.[0] : ""));
    case "choices":
      return (value ?? []) as string[];
    case "flag":
      return value === true;
    case "rows":
      return Object.entries(value ?? []).map(([key, row]) => toDraft(field.fields, { ...row, [MAP_KEY]: key }));
  }
}

/** Returns the base message with the typed values, and adds what cannot be parsed to `errors`. */
export function fromDraft(fields: Field[], draft: Draft, errors: Errors, prefix = ""): JsonObject {
  const message = structuredClone(draft.base);
  for (const field of fields) {
    try {
      const value = write(field, (applies(field, draft) && draft.values[field.key]) || "", errors, prefix + field.key);
      if (value === undefined && field.required && applies(field, draft)) throw new Error(REQUIRED);
      put(message, field.key.split("."), value);
    } catch (error) {
      errors[prefix + field.key] = (error as Error).message;
    }
  }
  return message;
}

function write(field: Field, value: Value, errors: Errors, path: string): JsonValue | undefined {
  if (!value || (value !== true && value.length === 0)) return undefined;
  if (field.kind === "rows") return writeRows(field, value as Draft[], errors, path);
  if (field.kind !== "text" || field.secret) return value as JsonValue;
  const text = String(value).trim();
  return text ? (field.notation?.parse(text) ?? text) : undefined;
}

function writeRows(field: Rows, rows: Draft[], errors: Errors, path: string): JsonValue {
  const entries: [string, JsonObject][] = [];
  for (const [at, row] of rows.entries()) {
    const { [MAP_KEY]: key, ...entry } = fromDraft(field.fields, row, errors, `${path}[${at}].`);
    if (isMap(field) && entries.some(([other]) => other === key)) errors[`${path}[${at}].${MAP_KEY}`] = "used twice";
    entries.push([String(key), entry]);
  }
  return isMap(field) ? Object.fromEntries(entries) : entries.map(([, entry]) => entry);
}

/** Removes a message whose last field is removed. */
function put(message: JsonObject, [step = "", ...rest]: string[], value?: JsonValue): void {
  const inner = (message[step] ?? {}) as JsonObject;
  if (rest.length > 0) put(inner, rest, value);
  const result = rest.length > 0 && Object.keys(inner).length > 0 ? inner : value;
  if (result === undefined) delete message[step];
  else message[step] = result;
}

/** `Line 3: ` if an API error is about one item of a field with several lines. */
export function placeIn(fields: Field[], draft: Draft, apiPath: string): string {
  const [, key = "", index] = /^(.*)\[(\d+)]$/.exec(apiPath) ?? [];
  const field = fields.find((it) => it.key === key);
  const line = field?.kind === "text" && field.notation?.lineOf?.(String(draft.values[key]), Number(index));
  return line ? `Line ${line}: ` : "";
}

/** The path of the field that an API error is about, or "". The API names rows by index, map key or director. */
export function locate(fields: Field[], draft: Draft, apiPath: string): string {
  const contains = (outer: string, inner: string): boolean =>
    `${inner}.`.startsWith(`${outer}.`) || inner.startsWith(`${outer}[`);
  const field = fields.find((it) => contains(it.key, apiPath)) ?? fields.find((it) => contains(apiPath, it.key));
  const [, id, rest = ""] = /^\["?(.*?)"?]\.?(.*)/.exec(apiPath.slice(field?.key.length)) ?? [];
  if (field?.kind !== "rows" || id === undefined) return field?.key ?? "";
  const rows = draft.values[field.key] as Draft[];
  const at = rows.findIndex(
    ({ values }, index) => String(values[MAP_KEY] ?? index).trim() === id || values.director === `directors/${id}`,
  );
  const row = rows[at];
  return row ? `${field.key}[${at}].${locate(field.fields, row, rest)}` : field.key;
}
