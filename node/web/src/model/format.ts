// Names, numbers and times as the UI shows them.

import { type Timestamp, timestampDate, timestampMs } from "@bufbuild/protobuf/wkt";

export const collator = new Intl.Collator("en", { numeric: true });
export const numbers = new Intl.NumberFormat("en");
const times = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });

export function byName(a: { name: string }, b: { name: string }): number {
  return collator.compare(a.name, b.name);
}

/** `profiles/web-1/vnics/eth0` becomes `web-1/eth0`, as in the CLI. */
export function short(name: string): string {
  return (
    name
      .split("/")
      .filter((_, at) => at % 2 === 1)
      .join("/") || name
  );
}

export function last(name: string): string {
  return name.slice(name.lastIndexOf("/") + 1);
}

export function count(number: number, noun: string): string {
  return `${numbers.format(number)} ${noun}${number === 1 ? "" : "s"}`;
}

export function capital(text: string): string {
  return /^v[A-Z]/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);
}

/** Other first words may be names. */
const OPENING = /^(an|the|there|this|no|cannot|server|director|profile|service|mount|rail|pool|access list) /;

/** A message of the API may quote a service or a user anywhere, so at most its first letter is changed. */
export function message(text: string): string {
  return OPENING.test(text) ? capital(text) : text;
}

/** For Twinrail's own advice. Adds a full stop, and a capital unless the text begins with a name such as `d1`. */
export function sentence(text: string): string {
  const start = /^[a-z]+[ ,]/.test(text) ? capital(text) : text;
  return /[^.?!]$/.test(text) ? `${start}.` : start;
}

/** `NO_CARRIER` becomes `no carrier`. */
export function words(constant = "unknown"): string {
  return constant === "UNSPECIFIED" ? "unknown" : constant.toLowerCase().replaceAll("_", " ");
}

function scaled(value: number, step: number, units: string[]): string {
  const power = Math.max(
    units.findLastIndex((_, at) => value >= step ** at),
    0,
  );
  return `${Number((value / step ** power).toPrecision(3))}\u00a0${units[power]}`;
}

export function rate(bitsPerSecond: number | bigint = 0): string {
  return scaled(Number(bitsPerSecond), 1000, ["b/s", "kb/s", "Mb/s", "Gb/s", "Tb/s"]);
}

/** A setting, so it is not rounded. Empty for 0, which the API uses for "none" and "unknown". */
export function mbps(value: number): string {
  if (!value) return "";
  return value < 1000 ? `${value}\u00a0Mb/s` : `${value / 1000}\u00a0Gb/s`;
}

export function size(bytes: bigint): string {
  return scaled(Number(bytes), 1024, ["B", "KiB", "MiB", "GiB", "TiB", "PiB"]);
}

export function duration(ms: number): string {
  const minutes = Math.floor(ms / 60_000);
  const hours = Math.floor(minutes / 60);
  if (hours >= 48) return count(Math.floor(hours / 24), "day");
  if (hours > 0) return `${hours}\u00a0h ${minutes % 60}\u00a0min`;
  return minutes >= 2 ? `${minutes}\u00a0min` : scaled(ms, 1000, ["ms", "s"]);
}

/** The time until `end`, or else until now. */
export function elapsed(start?: Timestamp, end?: Timestamp): string {
  return start ? duration(Math.max((end ? timestampMs(end) : Date.now()) - timestampMs(start), 0)) : "";
}

export function time(at?: Timestamp): string {
  return at ? times.format(timestampDate(at)) : "";
}

export function labels(map: object): string {
  return Object.entries(map)
    .map(([key, value]) => `${key}=${value}`)
    .join(", ");
}
