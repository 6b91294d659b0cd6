import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { selected } from "../model/route";
import { type SortKey, sortBy } from "../model/sorting";

const PAGE_SIZE = 50;

/** Plain text is its own sort key. */
export type Column<T> = ((row: T) => SortKey) | { show(row: T): ComponentChildren; order?(row: T): SortKey };
export type Columns<T> = Record<string, Column<T>>;

interface Sorting {
  label: string;
  direction: "ascending" | "descending";
}

interface Props<T> {
  rows: T[];
  columns: Columns<T>;
  id(row: T): string;
  sorting?: Sorting;
  onSort?(label: string): void;
}

export function cell<T>(column: Column<T>, row: T): ComponentChildren {
  return (typeof column === "function" ? column(row) : column.show(row)) || null;
}

function orderOf<T>(column?: Column<T>): ((row: T) => SortKey) | undefined {
  return typeof column === "function" ? column : column?.order;
}

export function Table<T>({ rows, columns, id, sorting, onSort }: Props<T>): JSX.Element {
  return (
    <div class="card table">
      <table>
        <thead>
          <tr>
            {Object.entries(columns).map(([label, column]) => (
              <th key={label} scope="col" aria-sort={sorting?.label === label ? sorting.direction : undefined}>
                {onSort && orderOf(column) ? (
                  <button type="button" onClick={() => onSort(label)}>
                    {label}
                  </button>
                ) : (
                  label
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={id(row)} class={id(row) === selected.value ? "selected" : undefined}>
              {Object.entries(columns).map(([label, column]) => (
                <td key={label} data-label={label}>
                  {cell(column, row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Sorts all rows by the column that the user selects, and shows one page of them. */
export function SortedTable<T extends { name: string }>(props: {
  rows: T[];
  columns: Columns<T>;
  empty: string;
}): JSX.Element {
  const [sorting, setSorting] = useState<Sorting>();
  const [wanted, setWanted] = useState(0);
  const order = sorting && orderOf(props.columns[sorting.label]);
  const rows = order ? sortBy(props.rows, order, sorting.direction === "descending") : props.rows;
  const first = wanted < rows.length ? wanted : 0;
  const end = Math.min(first + PAGE_SIZE, rows.length);
  function sort(label: string): void {
    const reverses = sorting?.label === label && sorting.direction === "ascending";
    setSorting({ label, direction: reverses ? "descending" : "ascending" });
    setWanted(0);
  }
  if (rows.length === 0) return <p class="card empty">{props.empty}</p>;
  return (
    <>
      <Table
        rows={rows.slice(first, end)}
        columns={props.columns}
        id={(row) => row.name}
        sorting={sorting}
        onSort={sort}
      />
      {rows.length > PAGE_SIZE && (
        <div class="inline">
          <button type="button" disabled={first === 0} onClick={() => setWanted(first - PAGE_SIZE)}>
            Previous
          </button>
          <button type="button" disabled={end === rows.length} onClick={() => setWanted(end)}>
            Next
          </button>
          <small>
            {first + 1} to {end} of {rows.length}
          </small>
        </div>
      )}
    </>
  );
}
