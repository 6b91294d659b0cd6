// Kinds of columns that several tables have.

import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import { elapsed, mbps, short, time } from "../model/format";
import type { Condition } from "../model/health";
import { TONES } from "../model/verdict";
import { Badge, Ref } from "./parts";
import type { Column } from "./Table";

/** Sorts the worst first. `note` adds a second, neutral badge. */
export function stateColumn<T>(state: (row: T) => Condition | undefined, note?: (row: T) => string): Column<T> {
  return {
    show: (row) =>
      state(row) && (
        <>
          <Badge is={state(row)} /> {note?.(row) && <Badge is={["idle", note(row)]} />}
        </>
      ),
    order(row) {
      const condition = state(row);
      return condition && `${TONES.indexOf(condition[0])} ${condition[1]}`;
    },
  };
}

export function linkColumn<T>(name: (row: T) => string | undefined): Column<T> {
  return { show: (row) => <Ref to={name(row)} />, order: (row) => short(name(row) ?? "") };
}

export function bandwidthColumn<T>(value: (row: T) => number): Column<T> {
  return { show: (row) => mbps(value(row)), order: (row) => value(row) || undefined };
}

function ms(at?: Timestamp): number {
  return at ? timestampMs(at) : 0;
}

export function timeColumn<T>(at: (row: T) => Timestamp | undefined): Column<T> {
  return { show: (row) => time(at(row)), order: (row) => ms(at(row)) };
}

export function durationColumn<T extends { startTime?: Timestamp }>(end: (row: T) => Timestamp | undefined): Column<T> {
  return { show: (row) => elapsed(row.startTime, end(row)), order: (row) => ms(end(row)) - ms(row.startTime) };
}
