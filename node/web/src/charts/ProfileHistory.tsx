// One profile's time line: its traffic and usage, with its moves, problems, changes and neighbours.

import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { Severity } from "@v1/problem";
import {
  type ProfileHistory_Event as Event,
  ProfileHistory_EventKind as EventKind,
  type ProfileHistory as History,
  type ProfileHistory_Neighbour as Neighbour,
  type ProfileHistory_Point as Point,
  TrafficService,
} from "@v1/traffic";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { call } from "../api/client";
import { duration, elapsed, rate, short, size, time, words } from "../model/format";
import { isFullPage } from "../model/route";
import { Badge, Callout, Limited, Message, Ref } from "../ui/parts";
import { useLoad } from "../ui/useLoad";
import { Chart } from "./Chart";
import { toSlots, type Values } from "./series";

const PERIODS = { Hour: 1, "6 hours": 6, Day: 24, Week: 168, Month: 720 };
const REFRESH_MS = { hour: 10_000, longer: 60_000 };

type Reading = (point: Point) => number | bigint | undefined;

const bytes = (value: number): string => size(BigInt(Math.round(value)));
const percent = (ratio: number): string => `${Number((100 * ratio).toPrecision(3))}\u00a0%`;
const micros = (value: number): string => duration(value / 1000);

/** A chart without any value is omitted. */
const CHARTS: { title: string; lines: Record<string, Reading>; floor: number; format(value: number): string }[] = [
  {
    title: "Network",
    lines: { sent: (point) => point.sentBitsPerSecond, received: (point) => point.receivedBitsPerSecond },
    floor: 1000,
    format: rate,
  },
  {
    title: "Disks",
    lines: { written: (point) => point.writtenBytesPerSecond, read: (point) => point.readBytesPerSecond },
    floor: 1024,
    format: (value) => `${bytes(value)}/s`,
  },
  { title: "Disk latency", lines: { "disk latency": (point) => point.latencyUs }, floor: 1000, format: micros },
  { title: "CPU", lines: { CPU: (point) => point.cpuCores }, floor: 0.01, format: percent },
  { title: "Memory", lines: { memory: (point) => point.memoryBytes }, floor: 1024, format: bytes },
  {
    title: "Pressure",
    lines: {
      "waits for CPU": (point) => point.cpuPressure,
      "for memory": (point) => point.memoryPressure,
      "for I/O": (point) => point.ioPressure,
    },
    floor: 0.01,
    format: percent,
  },
  { title: "Check", lines: { "check duration": (point) => point.checkUs }, floor: 1000, format: micros },
  { title: "Free space", lines: { "free space": (point) => point.freeBytes }, floor: 1024, format: bytes },
];

export function ProfileHistory({ name }: { name: string }): JSX.Element {
  const [hours, setHours] = useState(PERIODS.Hour);
  const [until, setUntil] = useState("");
  return (
    <>
      <div class="inline">
        {Object.entries(PERIODS).map(([label, length]) => (
          <button key={label} type="button" aria-pressed={length === hours} onClick={() => setHours(length)}>
            {label}
          </button>
        ))}
        <label class="inline">
          until <input type="datetime-local" value={until} onChange={(event) => setUntil(event.currentTarget.value)} />
        </label>
        {!isFullPage.value && (
          <a class="button" href={`#/history/${name}`}>
            Full page
          </a>
        )}
      </div>
      <TimeLine key={`${name} ${hours} ${until}`} name={name} hours={hours} until={until} />
    </>
  );
}

function TimeLine({ name, hours, until }: { name: string; hours: number; until: string }): JSX.Element {
  function load(): Promise<History> {
    const end = Math.min(Date.parse(until) || Number.POSITIVE_INFINITY, Date.now());
    const [startTime, endTime] = [timestampFromMs(end - 3_600_000 * hours), timestampFromMs(end)];
    return call(TrafficService.method.getProfileHistory, { name, startTime, endTime });
  }
  const { value: history, error } = useLoad(load, [], hours === PERIODS.Hour ? REFRESH_MS.hour : REFRESH_MS.longer);
  if (error) return <Callout tone="warn" text={`Cannot read the history: ${error}`} />;
  if (!history) return <p class="muted">Loading…</p>;
  return (
    <>
      {history.missingDirectors.map(({ director, problem }) => (
        <Callout key={director} tone="warn" text={`The copy of ${short(director)} is missing: ${problem}`} />
      ))}
      {history.points.length > 0 ? (
        <Charts history={history} seconds={3600 * hours} />
      ) : (
        <p class="muted">There are no measurements for this period.</p>
      )}
      <Limited items={history.events.toReversed()} step={8}>
        {(event) => <EventLine key={`${event.resource} ${time(event.time)} ${event.text}`} event={event} />}
      </Limited>
      <Limited items={history.neighbours} step={5}>
        {(neighbour) => <NeighbourLine key={`${neighbour.profile} ${neighbour.summary?.servers}`} of={neighbour} />}
      </Limited>
    </>
  );
}

function Charts({ history, seconds }: { history: History; seconds: number }): JSX.Element {
  const { times, points } = useMemo(() => toSlots(history, seconds, Number(history.endTime?.seconds)), [history]);
  const marks = history.events.filter((event) => event.kind !== EventKind.CHANGE).map((it) => Number(it.time?.seconds));
  const stallMs = points.map((point) => Number(point?.stallMs ?? 0));
  const column = (read: Reading): Values =>
    points.map((point) => point && read(point)).map((value) => (value === undefined ? null : Number(value)));
  return (
    <>
      {CHARTS.map(({ lines: readings, ...chart }) => {
        const lines = Object.fromEntries(Object.entries(readings).map(([label, read]) => [label, column(read)]));
        const stalls = chart.title === "Disk latency" ? stallMs : [];
        const hasValue = Object.values(lines).some((values) => values.some((value) => value !== null));
        return (
          (hasValue || stalls.some(Boolean)) && (
            <Chart key={chart.title} {...chart} times={times} lines={lines} marks={marks} stallMs={stalls} />
          )
        );
      })}
    </>
  );
}

function EventLine({ event }: { event: Event }): JSX.Element {
  const isProblem = event.kind === EventKind.PROBLEM;
  const tone = event.severity === Severity.CRITICAL ? "bad" : event.severity === Severity.WARNING ? "warn" : "idle";
  const length = event.endTime ? `for ${elapsed(event.time, event.endTime)}` : event.open ? "open" : "end unknown";
  return (
    <small class="inline">
      {time(event.time)}
      <Badge is={[tone, isProblem ? `${words(Severity[event.severity])}, ${length}` : words(EventKind[event.kind])]} />
      {event.resource.startsWith("failovers/") ? (
        <Ref to={event.resource} label={event.text} />
      ) : (
        <span>
          <Message text={event.text} />
        </span>
      )}
    </small>
  );
}

function NeighbourLine({ of: { profile, summary, duration: shared } }: { of: Neighbour }): JSX.Element {
  const { servers = [], cpuCores, memoryBytes, writtenBytesPerSecond, readBytesPerSecond } = summary ?? {};
  const facts = [
    `on ${servers.map(short)} for ${duration(1000 * Number(shared?.seconds ?? 0))}`,
    cpuCores !== undefined && `CPU ${percent(cpuCores)}`,
    memoryBytes !== undefined && `memory ${size(memoryBytes)}`,
    writtenBytesPerSecond !== undefined && `disks ${size(writtenBytesPerSecond + (readBytesPerSecond ?? 0n))}/s`,
  ];
  return (
    <small class="inline">
      Neighbour <Ref to={profile} /> {facts.filter(Boolean).join(", ")}
    </small>
  );
}
