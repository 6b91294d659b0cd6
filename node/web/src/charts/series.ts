// Turns the API's history into the columns that a chart draws.

import type { Duration, Timestamp } from "@bufbuild/protobuf/wkt";
import type { History } from "@v1/traffic";

/** `null` interrupts the line. */
export type Values = (number | null)[];

export interface Series {
  /** In seconds since 1970. */
  times: number[];
  sent: Values;
  received: Values;
  latencyMs: Values;
  /** 0 where there was no stall. */
  stallMs: number[];
}

interface Timed {
  time?: Timestamp;
}

/** Has an entry for every step of the span, so that an interval without a measurement is a gap and not a slope. */
export function toSlots<P extends Timed>(
  history: { step?: Duration; points: P[] },
  spanSeconds: number,
  endSeconds: number,
): { times: number[]; points: (P | undefined)[] } {
  const step = Number(history.step?.seconds) || spanSeconds;
  const slotOf = (point?: P): number => Math.floor(Number(point?.time?.seconds ?? 0) / step);
  const measured = new Map(history.points.map((point) => [slotOf(point), point]));
  // The browser's clock may be behind those of the directors.
  const last = Math.max(Math.ceil(endSeconds / step), slotOf(history.points.at(-1)));
  const steps = Math.ceil(spanSeconds / step);
  const slots = Array.from({ length: steps + 1 }, (_, at) => last - steps + at);
  return { times: slots.map((slot) => slot * step), points: slots.map((slot) => measured.get(slot)) };
}

export function toSeries(history: History, spanSeconds: number, nowSeconds: number): Series {
  const { times, points } = toSlots(history, spanSeconds, nowSeconds);
  return {
    times,
    sent: points.map((point) => (point ? Number(point.sentBitsPerSecond) : null)),
    received: points.map((point) => (point ? Number(point.receivedBitsPerSecond) : null)),
    latencyMs: points.map((point) => (point?.latencyUs === undefined ? null : point.latencyUs / 1000)),
    stallMs: points.map((point) => point?.stallMs ?? 0),
  };
}

/** The indexes of the values between two gaps, which a line cannot show. */
export function isolated(values: Values): number[] {
  const has = (at: number): boolean => typeof values[at] === "number";
  return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

export function peak(values: Values): number | null {
  return values.some((value) => value !== null) ? Math.max(...values.map(Number)) : null;
}
