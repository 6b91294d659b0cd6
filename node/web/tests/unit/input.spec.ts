import { expect, test } from "@playwright/test";
import { accessRules, bandwidth, bytes, integer, keyValues, seconds, vlan } from "../../src/forms/notations";
import { mbps } from "../../src/model/format";
import { matcher } from "../../src/model/matching";
import { term } from "../../src/model/wording";

test("quantities are read as people type them, and survive being shown", () => {
  for (const [notation, value, ...texts] of [
    [bandwidth, 2500, "2500", "2.5Gbps", "2.5 Gb/s", "2500\u00a0Mbit/s", "2.5g"],
    [bytes, "1610612736", "1.5 GiB", "1536M"],
    [bytes, "1181118464", "1.1 GiB", "1.1g"],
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

test("a rule keeps its list of ports, and knows its line", () => {
  const text = "allow in tcp port 80, 443\r\n\nallow in icmp, allow out; deny in";
  expect(accessRules.parse(text)).toEqual(["allow in tcp port 80, 443", "allow in icmp", "allow out", "deny in"]);
  expect([0, 1, 3].map((index) => accessRules.lineOf?.(text, index))).toEqual([1, 3, 3]);
});

test("a plan has words for its fields, and does not round a setting", () => {
  const fields = ["after[shop-1]", "spare_labels[rack]", "rules[0]", "vhba_chap[50:01].user", "target_chap.user"];
  expect(fields.map(term)).toEqual([
    "starts after shop-1",
    "spare label rack",
    "rule 1",
    "CHAP of 50:01, user",
    "target CHAP user",
  ]);
  expect([1234, 1225, 25_000].map(mbps)).toEqual(["1.234\u00a0Gb/s", "1.225\u00a0Gb/s", "25\u00a0Gb/s"]);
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
