// The pages that list past events, newest first: failovers and the audit trail.

import { useSignal } from "@preact/signals";
import { type AuditEntry, ClusterService } from "@v1/cluster";
import { type Failover, FailoverService } from "@v1/failover";
import type { JSX } from "preact";
import { call } from "../api/client";
import { duration, time } from "../model/format";
import { causeOf, outcomeOf, stepsOf, total } from "../model/receipt";
import { find } from "../model/store";
import { Badge, Callout, Filter, PageHead, Ref } from "../ui/parts";
import { type Columns, Table } from "../ui/Table";
import { useLoad } from "../ui/useLoad";

const PAGE_SIZE = 25;

type Page<T> = [rows: T[], nextToken: string];

function History<T>({
  load,
  columns,
  id,
}: {
  load(token: string): Promise<Page<T>>;
  columns: Columns<T>;
  id(row: T): string;
}): JSX.Element {
  const tokens = useSignal<string[]>([]);
  const { value: [rows, next = ""] = [], error } = useLoad(() => load(tokens.value.at(-1) ?? ""), [tokens.value]);
  return (
    <>
      <Callout tone="bad" text={error} />
      {rows &&
        (rows.length > 0 ? (
          <Table rows={rows} columns={columns} id={id} />
        ) : (
          <p class="card empty">There are no entries.</p>
        ))}
      {(next || tokens.value.length > 0) && (
        <div class="inline">
          <button
            type="button"
            disabled={tokens.value.length === 0}
            onClick={() => {
              tokens.value = tokens.value.slice(0, -1);
            }}
          >
            Newer
          </button>
          <button
            type="button"
            disabled={!next}
            onClick={() => {
              tokens.value = [...tokens.value, next];
            }}
          >
            Older
          </button>
        </div>
      )}
    </>
  );
}

const FAILOVER_COLUMNS: Columns<Failover> = {
  Cause: { show: (failover) => <Ref to={failover.name} label={causeOf(failover)} /> },
  Time: (it) => time(it.createTime),
  Result: outcomeOf,
  Duration: (it) => (stepsOf(it).every(({ ms }) => ms !== undefined) ? duration(total(stepsOf(it))) : "incomplete"),
};

export function Failovers(): JSX.Element {
  async function load(pageToken: string): Promise<Page<Failover>> {
    const page = await call(FailoverService.method.listFailovers, { pageToken, pageSize: PAGE_SIZE, staleOk: true });
    return [page.failovers, page.nextPageToken];
  }
  return (
    <>
      <PageHead title="Failovers" about="The last 500 failovers and planned moves, each with its timeline." />
      <History load={load} columns={FAILOVER_COLUMNS} id={(it) => it.name} />
    </>
  );
}

const AUDIT_COLUMNS: Columns<AuditEntry> = {
  Change: { show: ({ resource, summary }) => (find(resource) ? <Ref to={resource} label={summary} /> : summary) },
  Fields: (entry) => entry.changedFields.join(", "),
  Time: (it) => time(it.time),
  By: (it) => it.actor,
  Result: { show: ({ outcome }) => (outcome === "refused" ? <Badge is={["bad", outcome]} /> : outcome) },
};

export function Audit(): JSX.Element {
  const filter = useSignal("");
  const text = filter.value.trim().toLowerCase();
  /** The API filters only by prefix, so a search reads on until it has a page of matches. */
  async function load(token: string): Promise<Page<AuditEntry>> {
    const request = { pageToken: token, pageSize: text ? 500 : PAGE_SIZE, staleOk: true };
    const rows: AuditEntry[] = [];
    do {
      const page = await call(ClusterService.method.listAuditEntries, request);
      rows.push(
        ...page.entries.filter((it) =>
          `${it.actor} ${it.summary} ${it.changedFields} ${it.outcome}`.toLowerCase().includes(text),
        ),
      );
      request.pageToken = page.nextPageToken;
    } while (request.pageToken && rows.length < PAGE_SIZE);
    return [rows, request.pageToken];
  }
  return (
    <>
      <PageHead title="Audit trail" about="The last 4,096 changes and refused calls.">
        <Filter label="User, resource or field" text={filter} />
      </PageHead>
      <History key={text} load={load} columns={AUDIT_COLUMNS} id={(it) => String(it.revision)} />
    </>
  );
}
