import type { ComponentChildren, JSX } from "preact";
import { selected } from "../model/route";

export type Columns<T> = Record<string, (row: T) => ComponentChildren>;

interface Props<T> {
  rows: T[];
  columns: Columns<T>;
  id(row: T): string;
}

export function Table<T>({ rows, columns, id }: Props<T>): JSX.Element {
  return (
    <div class="card table">
      <table>
        <thead>
          <tr>
            {Object.keys(columns).map((it) => (
              <th key={it} scope="col">
                {it}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={id(row)} class={id(row) === selected.value ? "selected" : undefined}>
              {Object.entries(columns).map(([label, cell]) => (
                <td key={label} data-label={label}>
                  {cell(row) || null}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
