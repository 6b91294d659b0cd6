import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "@playwright/test";
import { ClusterSchema } from "@v1/cluster";
import { ClusterProblemSchema, Severity } from "@v1/problem";
import { Reason } from "@v1/reason";
import { HistorySchema } from "@v1/traffic";
import { isolated, peak, toSeries } from "../../src/charts/series";
import { message } from "../../src/model/format";
import { sortBy } from "../../src/model/sorting";
import { doubtAbout, judge, ProblemIndex } from "../../src/model/verdict";

const PROFILE = "profiles/db";
const VHBA = "profiles/db/vhbas/hba0";
const VNIC = "profiles/db/vnics/eth0";

function indexOf(problem: MessageInitShape<typeof ClusterProblemSchema>): ProblemIndex {
  return new ProblemIndex([create(ClusterProblemSchema, problem)]);
}

test("a problem overrides the state of exactly what it names, even if it is acknowledged", () => {
  const cause = { reason: Reason.DISK_ERRORS, subject: "sans/fast", profiles: [PROFILE], acknowledgedBy: "anna" };
  const shown = (severity: Severity, adapters: string[]): string[] => {
    const index = indexOf({ ...cause, severity, adapters });
    return ["sans/fast", PROFILE, VHBA, VNIC].map((name) => judge(name, ["good", "up"], index.of(name)).join(" "));
  };
  expect(shown(Severity.CRITICAL, [VHBA])).toEqual(["bad disk errors", "bad outage", "bad outage", "good up"]);
  expect(shown(Severity.WARNING, [])).toEqual(["warn disk errors", "warn at risk", "warn at risk", "warn at risk"]);
  expect(shown(Severity.INFO, [])).toEqual(Array(4).fill("good up"));
});

test("the fault of one uplink concerns its network, but no other uplink", () => {
  const index = indexOf({ subject: "directors/d1", part: "lans/prod" });
  expect(index.of("lans/prod")).toHaveLength(1);
  expect(index.ofUplink("directors/d1", "lans/prod")).toHaveLength(1);
  expect(index.ofUplink("directors/d2", "lans/prod")).toHaveLength(0);
});

test("only a complete list from a cluster with a leader is trusted", () => {
  const leader = "directors/d1";
  expect(doubtAbout(create(ClusterSchema, { leader, problemList: {} }))).toBe("");
  expect(doubtAbout(create(ClusterSchema, { leader, problemList: { incomplete: "it is full" } }))).toBe("it is full");
  expect(doubtAbout(create(ClusterSchema, { problemList: {} }))).toContain("no leader");
});

test("an interval without a measurement is a gap, and an idle one is not", () => {
  const points = [
    { time: { seconds: 100n }, sentBitsPerSecond: 8n, latencyUs: 1500 },
    { time: { seconds: 110n } },
    { time: { seconds: 130n }, sentBitsPerSecond: 5n },
  ];
  const history = create(HistorySchema, { step: { seconds: 10n }, points });
  const { sent, latencyMs } = toSeries(history, 50, 135);
  expect(sent).toEqual([null, 8, 0, null, 5, null]);
  expect(latencyMs).toEqual([null, 1.5, null, null, null, null]);
  expect(isolated(sent)).toEqual([4]);
  expect(toSeries(history, 20, 0).times).toEqual([110, 120, 130]);
});

test("a stall is kept although no command completed", () => {
  const points = [{ time: { seconds: 100n }, stallMs: 12_000 }];
  const { latencyMs, stallMs } = toSeries(create(HistorySchema, { step: { seconds: 10n }, points }), 20, 110);
  expect(stallMs).toEqual([0, 12_000, 0]);
  expect(peak(latencyMs)).toBeNull();
});

test("a message keeps names and a service's output", () => {
  const output = "max_restarts  is `0' after 9.800806511s in /srv";
  expect(message(`the service failed: ${output}`)).toBe(`The service failed: ${output}`);
  expect(message("shop has failed")).toBe("shop has failed");
});

test("rows are in natural order, with empty values last", () => {
  expect(sortBy(["s10", "", "s9"], String, false)).toEqual(["s9", "s10", ""]);
  expect(sortBy([0, undefined, 0.5, 0.25], (value) => value, true)).toEqual([0.5, 0.25, 0, undefined]);
});
