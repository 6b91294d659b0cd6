// Conversions between typed text and the API's JSON. They accept what the CLI accepts, and `format` loses nothing.

import type { JsonObject } from "@bufbuild/protobuf";
import { labels } from "../model/format";
import type { Notation } from "./fields";

const MAX_UINT32 = 2 ** 32 - 1;

/** A number with one of these units, which are case-insensitive. The rounded result must be a whole number. */
function quantity(
  text: string,
  units: Record<string, number>,
  max: number,
  expected: string,
  round: (value: number) => number = Number,
): number {
  const [, digits, unit = ""] = /^(\d+(?:\.\d+)?)\s*(\S*)$/.exec(text.toLowerCase()) ?? [];
  const value = round(Number((Number(digits) * Number(units[unit])).toFixed(6)));
  if (!Number.isInteger(value)) throw new Error(`expected ${expected}`);
  if (value > max) throw new Error("the value is too large");
  return value;
}

/** Uses the last unit that divides the value. */
function exact(value: number, units: Record<string, number>): string {
  const [unit = "", factor = 1] = Object.entries(units).findLast(([, it]) => value >= it && value % it === 0) ?? [];
  return `${value / factor} ${unit}`.trim();
}

export const integer: Notation = {
  parse: (text) => quantity(text, { "": 1 }, MAX_UINT32, "a whole number"),
  format: String,
};

export const prefixLength: Notation = { ...integer, parse: (text) => integer.parse(text.replace(/^\//, "")) };

export const bandwidth: Notation = {
  parse(text) {
    if (/B(ps|\/s)?$/.test(text)) throw new Error("B means bytes: give the rate in bits, such as 500 Mb/s");
    const bare = text.replace(/(?<=[mg])(bps|b\/s|bit\/s|bit|b)$/i, "");
    return quantity(bare, { "": 1, m: 1, g: 1000 }, MAX_UINT32, "whole Mb/s, such as 500 Mb/s or 2.5 Gb/s");
  },
  format: (value) => exact(Number(value), { "Mb/s": 1, "Gb/s": 1000 }),
};

export const bytes: Notation = {
  parse(text) {
    const units = { "": 1, k: 2 ** 10, m: 2 ** 20, g: 2 ** 30, t: 2 ** 40 };
    const expected = "a size in binary units, such as 10 GiB";
    // A fraction is rounded up to whole blocks, which a disk needs.
    const round = (value: number): number => (text.includes(".") ? Math.ceil(value / 4096) * 4096 : value);
    return String(quantity(text.replace(/ib$/i, ""), units, 2 ** 53, expected, round));
  },
  format: (value) => exact(Number(value), { KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 }),
};

export const seconds: Notation = {
  parse(text) {
    const units = { "": 1, s: 1, m: 60, min: 60, h: 3600, d: 86400 };
    return `${quantity(text, units, MAX_UINT32, "a duration, such as 30 s, 10 min or 1 h")}s`;
  },
  format: (value) => exact(Number.parseInt(String(value), 10), { s: 1, min: 60, h: 3600, d: 86400 }),
};

function listOf(separator: RegExp, item?: Notation): Notation {
  return {
    parse: (text) =>
      text
        .split(separator)
        .filter(Boolean)
        .map((it) => item?.parse(it) ?? it),
    format: (value) => (value as string[]).join(", "),
  };
}

export const integers = listOf(/[\s,;+]+/, integer);
export const addresses = listOf(/[\s,;+]+/);
export const keywords = listOf(/[\s,;+]+/);
export const phrases = listOf(/\s*[,;]\s*/);
/** Profiles by their own names, which the API has as `profiles/NAME`. */
export const profileNames: Notation = {
  parse: (text) => (keywords.parse(text) as string[]).map((name) => `profiles/${name.replace(/^profiles\//, "")}`),
  format: (value) => (value as string[]).map((name) => name.replace(/^profiles\//, "")).join(", "),
};

/** A comma separates rules too, unless it continues a list of ports. */
function numberedRules(text: string): [line: number, rule: string][] {
  const rulesOf = (line: string): string[] => line.split(/;|,(?!\s*\d)/).flatMap((rule) => rule.trim() || []);
  return text.split("\n").flatMap((line, at) => rulesOf(line).map((rule): [number, string] => [at + 1, rule]));
}

export const accessRules: Notation = {
  parse: (text) => numberedRules(text).map(([, rule]) => rule),
  lineOf: (text, index) => numberedRules(text)[index]?.[0],
  format: (value) => (value as string[]).join("\n"),
};

export const keyValues: Notation = {
  parse(text) {
    const pairs = (addresses.parse(text.replace(/\s*[=:]\s*/g, "=")) as string[]).map((it) => it.split("="));
    if (pairs.some((it) => it.length !== 2)) throw new Error("expected labels such as rack=r1, room=a");
    if (new Set(pairs.map(([key]) => key)).size < pairs.length) throw new Error("a key is used twice");
    return Object.fromEntries(pairs);
  },
  format: (value) => labels(value as JsonObject),
};

export const vlan: Notation = {
  parse(text): JsonObject {
    if (/^(native|none|untagged)$/i.test(text)) return { native: {} };
    if (/^\d+$/.test(text)) return { access: integer.parse(text) };
    if (/^trunk\b/i.test(text)) return { trunk: { vlans: integers.parse(text.replace(/^trunk[\s=:]*/i, "")) } };
    throw new Error("expected a VLAN ID, or a list such as trunk 10, 20");
  },
  format(value) {
    const { access, trunk } = value as { access?: number; trunk?: { vlans: number[] } };
    return trunk ? `trunk ${integers.format(trunk.vlans)}` : String(access ?? "native");
  },
};
