// The part of a profile's log that a page holds.

import type { Timestamp } from "@bufbuild/protobuf/wkt";
import { LogSource } from "@v1/application";
import type { ProfileLogs } from "@v1/profile";
import { short } from "../model/format";

/** The most that one call returns. The page drops older lines. */
export const MAX_LINES = 1000;

export interface Line {
  id: number;
  /** A note is from the UI, and marks a gap or another server. */
  source: "service" | "twinrail" | "note";
  time?: Timestamp;
  text: string;
}

export interface Log {
  lines: Line[];
  server: string;
  cursor: string;
  problem: string;
  /** There were lines before the first. */
  truncated: boolean;
}

export const EMPTY_LOG: Log = { lines: [], server: "", cursor: "", problem: "", truncated: false };

export function append(log: Log, { entries, server, cursor, problem, truncated }: ProfileLogs): Log {
  const lines = [...log.lines];
  const add = (line: Omit<Line, "id">): number => lines.push({ ...line, id: (lines.at(-1)?.id ?? 0) + 1 });
  const isFirst = lines.length === 0;
  if (!isFirst && server && server !== log.server) add({ source: "note", text: `Log of server ${short(server)}` });
  if (!isFirst && truncated) add({ source: "note", text: "Some lines are omitted here" });
  for (const { source, time, text } of entries)
    add({ source: source === LogSource.TWINRAIL ? "twinrail" : "service", time, text });
  return {
    lines: lines.slice(-MAX_LINES),
    server: server || log.server,
    cursor: server ? cursor : log.cursor,
    problem,
    truncated: log.truncated || (isFirst && truncated) || lines.length > MAX_LINES,
  };
}
