// A page that lists the resources of one kind.

import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import type { Resource } from "../api/resources";
import { Action } from "../changes/Action";
import type { Change } from "../changes/change";
import type { Kind } from "../changes/kinds";
import { matcher } from "../model/matching";
import { termsOf } from "../model/search";
import type { Adapter } from "../model/store";
import { Filter, PageHead, Ref } from "../ui/parts";
import { type Columns, Table } from "../ui/Table";

const PAGE_SIZE = 50;

export interface Listing<T> {
  title: string;
  about: string;
  kind: Kind;
  items(): T[];
  columns: Columns<T>;
  /** By label. The last one is emphasised. */
  actions?(): Record<string, () => Change>;
}

export function List<T extends Resource | Adapter>({
  title,
  about,
  kind,
  items,
  columns,
  actions,
}: Listing<T>): JSX.Element {
  const filter = useSignal("");
  const wanted = useSignal(0);
  const matches = matcher(filter.value);
  const rows = filter.value ? items().filter((it) => termsOf(it).some(matches)) : items();
  const first = wanted.value < rows.length ? wanted.value : 0;
  const end = Math.min(first + PAGE_SIZE, rows.length);
  return (
    <>
      <PageHead title={title} about={about}>
        {(items().length > 10 || filter.value) && <Filter label="Filter" text={filter} />}
        {Object.entries(actions?.() ?? {}).map(([label, change], at, { length }) => (
          <Action
            key={label}
            kind={kind}
            label={label}
            change={change}
            look={at === length - 1 ? "primary" : undefined}
          />
        ))}
      </PageHead>
      {rows.length > 0 ? (
        <Table<T>
          rows={rows.slice(first, end)}
          columns={{ Name: (it) => <Ref to={it.name} />, ...columns }}
          id={(it) => it.name}
        />
      ) : (
        <p class="card empty">{filter.value ? "Nothing matches the filter." : "There are none yet."}</p>
      )}
      {rows.length > PAGE_SIZE && (
        <div class="inline">
          <button
            type="button"
            disabled={first === 0}
            onClick={() => {
              wanted.value = first - PAGE_SIZE;
            }}
          >
            Previous
          </button>
          <button
            type="button"
            disabled={end === rows.length}
            onClick={() => {
              wanted.value = end;
            }}
          >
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
