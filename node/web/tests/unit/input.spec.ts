import { expect, test } from "@playwright/test";
import { bandwidth, bytes, integer, keyValues, seconds, vlan } from "../../src/forms/notations";
import { matcher } from "../../src/model/matching";

test("quantities are read as people type them, and survive being shown", () => {
  for (const [notation, value, ...texts] of [
    [bandwidth, 2500, "2500", "2.5Gbps", "2.5 Gb/s", "2500\u00a0Mbit/s", "2.5g"],
    [bytes, "1610612736", "1.5 GiB", "1536M"],
    [seconds, "5400s", "90 min", "1.5h"],
    [vlan, { trunk: { vlans: [10, 20] } }, "Trunk 10 20", "trunk=10+20"],
    [keyValues, { rack: "r1", room: "a" }, "rack = r1, room: a,"],
  ] as const) {
    for (const text of texts) expect(notation.parse(notation.format(notation.parse(text))), text).toEqual(value);
  }
  for (const text of ["2 GB/s", "1,5 Gb/s", "0.5", "-1", "1e3", "5 constructor", "9999999999"]) {
    for (const notation of [bandwidth, integer]) expect(() => notation.parse(text), text).toThrow();
  }
});

test("addresses are found in any notation", () => {
  for (const [term, ...queries] of [
    ["02:54:57:aa:00:0b", "02-54-57-AA-00-0B", "0254.57aa.000b", "2:54:57:aa:0:b", " 025457aa000b "],
    ["50:01:43:80:00:00:00:ab", "naa.50014380000000AB", "wwn-0x50014380000000ab"],
    ["fd70::5/64", "FD70:0:0:0:0:0:0:0005", "[fd70::5]"],
    ["10.0.0.5/24", "10.0.0.5"],
  ] as const) {
    for (const query of queries) expect(matcher(query)(term), query).toBe(2);
  }
  expect(["aa000b", "25.4.5.7", "web"].map((it) => matcher(it)("02:54:57:aa:00:0b"))).toEqual([1, 0, 0]);
});
