// Builds the fields of forms.

import type { Choice, Common, Field, Option, Rows, Text } from "../forms/fields";

export function text(key: string, label: string, more?: Partial<Text>): Field {
  return { kind: "text", key, label, ...more };
}

export function choice(key: string, label: string, options: () => Option[], more?: Partial<Choice>): Field {
  return { kind: "choice", key, label, options, ...more };
}

export function flag(key: string, label: string, more?: Partial<Common>): Field {
  return { kind: "flag", key, label, ...more };
}

export function rows(key: string, label: string, noun: string, fields: Field[], more?: Partial<Rows>): Field {
  return { kind: "rows", key, label, noun, fields, ...more };
}
