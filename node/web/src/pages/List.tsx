// A page that lists the resources of one kind.

import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import type { Resource } from "../api/resources";
import { Action } from "../changes/Action";
import type { Change } from "../changes/change";
import type { Kind } from "../changes/kinds";
import { short } from "../model/format";
import { matcher } from "../model/matching";
import { termsOf } from "../model/search";
import type { Adapter } from "../model/store";
import { Filter, PageHead, Ref } from "../ui/parts";
import { type Column, type Columns, SortedTable } from "../ui/Table";

const NAME: Column<Resource | Adapter> = {
  show: (resource) => (
    <>
      <Ref to={resource.name} />
      {"description" in resource && <small class="description">{resource.description}</small>}
    </>
  ),
  order: (resource) => short(resource.name),
};

export interface Listing<T> {
  title: string;
  about: string;
  kind: Kind;
  items(): T[];
  columns: Columns<T>;
  /** By label. The last one is emphasised. */
  actions?(): Record<string, () => Change>;
  Footer?(): JSX.Element | null;
}

export function List<T extends Resource | Adapter>({
  title,
  about,
  kind,
  items,
  columns,
  actions,
  Footer,
}: Listing<T>): JSX.Element {
  const filter = useSignal("");
  const matches = matcher(filter.value);
  const rows = filter.value ? items().filter((it) => termsOf(it).some(matches)) : items();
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
      <SortedTable<T>
        rows={rows}
        columns={{ Name: NAME, ...columns }}
        empty={filter.value ? "Nothing matches the filter." : "There are none yet."}
      />
      {Footer && <Footer />}
    </>
  );
}
