// The rates and the disk latency of an adapter, a server or a network in the last hour or day.

import { HistorySpan, TrafficService } from "@v1/traffic";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { call } from "../api/client";
import { duration, rate, short, time } from "../model/format";
import { isFullPage, selected } from "../model/route";
import { get } from "../model/store";
import { BackToDetails, Callout, Limited, PageHead, Ref, Section } from "../ui/parts";
import { useLoad } from "../ui/useLoad";
import { Chart } from "./Chart";
import { ProfileHistory } from "./ProfileHistory";
import { toSeries } from "./series";

const HOUR = { label: "Hour", span: HistorySpan.HOUR, seconds: 3600, refreshMs: 10_000 };
const DAY = { label: "Day", span: HistorySpan.DAY, seconds: 86_400, refreshMs: 60_000 };
const FLOOR_BITS_PER_SECOND = 1000;
const FLOOR_LATENCY_MS = 1;

export function History({ resource }: { resource: string }): JSX.Element {
  return <Section title="History">{viewerOf(resource)}</Section>;
}

function viewerOf(resource: string): JSX.Element {
  return /^profiles\/[^/]+$/.test(resource) ? <ProfileHistory name={resource} /> : <Viewer resource={resource} />;
}

export function HistoryPage(): JSX.Element {
  return (
    <>
      <PageHead
        title={`History of ${short(selected.value)}`}
        about="A dashed line marks a failover, a move or a profile's problem, and a red band a stalled disk."
      >
        <BackToDetails />
      </PageHead>
      {viewerOf(selected.value)}
    </>
  );
}

function Viewer({ resource }: { resource: string }): JSX.Element {
  const [period, setPeriod] = useState(HOUR);
  const [director, setDirector] = useState("");
  const directors = (get("lans", resource) ?? get("sans", resource))?.uplinks.map((uplink) => uplink.director);
  return (
    <>
      <div class="inline">
        {[HOUR, DAY].map((choice) => (
          <button key={choice.label} type="button" aria-pressed={choice === period} onClick={() => setPeriod(choice)}>
            {choice.label}
          </button>
        ))}
        {!isFullPage.value && (
          <a class="button" href={`#/history/${resource}`}>
            Full page
          </a>
        )}
        {directors && (
          <select aria-label="Uplink" value={director} onChange={(event) => setDirector(event.currentTarget.value)}>
            <option value="">All uplinks</option>
            {directors.map((name) => (
              <option key={name} value={name}>
                Uplink of {short(name)}
              </option>
            ))}
          </select>
        )}
      </div>
      <Charts key={period.label + director} resource={resource} director={director} period={period} />
    </>
  );
}

function Charts({ period, ...subject }: { resource: string; director: string; period: typeof HOUR }): JSX.Element {
  const request = { ...subject, span: period.span };
  const { value: history, error } = useLoad(
    () => call(TrafficService.method.getHistory, request),
    [],
    period.refreshMs,
  );
  const series = useMemo(() => history && toSeries(history, period.seconds, Date.now() / 1000), [history]);
  if (error) return <Callout tone="warn" text={`Cannot read the history: ${error}`} />;
  if (!history || !series) return <p class="muted">Loading…</p>;
  const { times, sent, received, latencyMs, stallMs } = series;
  const common = { times, marks: history.marks.map((mark) => Number(mark.time?.seconds)) };
  return (
    <>
      {history.missingDirectors.map(({ director, problem }) => (
        <Callout
          key={director}
          tone="warn"
          text={`The latest measurements of ${short(director)} may be missing: ${problem}`}
        />
      ))}
      {history.points.length > 0 ? (
        <Chart {...common} title="Rate" lines={{ sent, received }} floor={FLOOR_BITS_PER_SECOND} format={rate} />
      ) : (
        <p class="muted">There are no measurements for this period.</p>
      )}
      {(latencyMs.some((value) => value !== null) || stallMs.some(Boolean)) && (
        <Chart
          {...common}
          title="Disk latency"
          lines={{ "disk latency": latencyMs }}
          stallMs={stallMs}
          floor={FLOOR_LATENCY_MS}
          format={duration}
        />
      )}
      <Limited items={history.marks.toReversed()} step={3}>
        {(mark) => (
          <small key={mark.failover} class="failover-mark">
            <Ref to={mark.failover} label={`${time(mark.time)}: ${mark.text}`} />
          </small>
        )}
      </Limited>
    </>
  );
}
