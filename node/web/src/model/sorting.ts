// The order of a table's rows.

import { collator } from "./format";

export type SortKey = string | number | undefined;

/** Text is in natural order. Rows without a value come last in both directions, and equal rows keep their order. */
export function sortBy<T>(rows: T[], keyOf: (row: T) => SortKey, descending: boolean): T[] {
  const keyed = rows.map((row) => ({ row, key: keyOf(row) ?? "" }));
  keyed.sort(({ key: a }, { key: b }) => {
    if (a === "" || b === "") return Number(a === "") - Number(b === "");
    const order = typeof a === "number" && typeof b === "number" ? a - b : collator.compare(String(a), String(b));
    return descending ? -order : order;
  });
  return keyed.map(({ row }) => row);
}
