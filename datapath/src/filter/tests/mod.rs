//! The kernel, user space and a reference give the same verdicts. Loading the programs needs root.

mod reference;
mod samples;

use std::collections::BTreeMap;

use aya::programs::{SchedClassifier, TestRun, TestRunOptions};
use aya::{Ebpf, EbpfLoader, include_bytes_aligned};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::kernel::{CAUSES, KernelFilters};
use samples::{Content, Sample};

type Verdict = Result<(), Cause>;

/// Some kernels refuse to test a frame that is shorter than its IP header.
const SHORTEST_FRAME: usize = 54;

/// The programs of `bpf/filter_test.c`.
struct Kernel {
    loaded: Ebpf,
    filters: KernelFilters,
}

impl Kernel {
    fn load() -> Self {
        let object = include_bytes_aligned!("../../../bpf/filter_test.o");
        let mut loaded = EbpfLoader::new().load(object).expect("this test needs root");
        for (_, program) in loaded.programs_mut() {
            <&mut SchedClassifier>::try_from(program).unwrap().load().unwrap();
        }
        Self { filters: KernelFilters::take(&mut loaded).unwrap(), loaded }
    }

    fn set(&mut self, active: &ActiveFilter) {
        self.filters.retain(&[]);
        self.filters.add(active.number, &active.filter).unwrap();
    }

    fn verdict(&self, direction: Direction, frame: &[u8]) -> Verdict {
        let program = self.loaded.program(if direction == Direction::Out { "outbound" } else { "inbound" }).unwrap();
        let options = TestRunOptions { data_in: Some(frame), ..TestRunOptions::new() };
        let result = <&SchedClassifier>::try_from(program).unwrap().test_run(options).unwrap();
        CAUSES.get(result.return_value as usize).map_or(Ok(()), |cause| Err(*cause))
    }
}

/// It has the number that the test programs use.
fn active(filter: Filter) -> ActiveFilter {
    let matches = filter.access_lists.iter().map(|_| std::array::from_fn(|_| Tally::default())).collect();
    ActiveFilter { number: 1, filter, matches }
}

fn in_user_space(filter: &ActiveFilter, direction: Direction, frame: &[u8], offload: &OffloadHeader) -> Verdict {
    let ethernet = EthernetHeader::parse(frame).unwrap();
    filter.check(direction, Frame { offload, ethernet: &ethernet, payload: &frame[12..] })
}

/// Calls `check` with 500 filters and 200 frames for each, and then compares the rules' counters. Returns how often
/// each verdict was given.
fn compare(mut check: impl FnMut(&mut SmallRng, &Kernel, &ActiveFilter) -> Verdict) -> BTreeMap<Verdict, u32> {
    let mut random = SmallRng::seed_from_u64(69);
    let mut kernel = Kernel::load();
    let mut verdicts = BTreeMap::new();
    for _ in 0..500 {
        let filter = active(samples::filter(&mut random));
        kernel.set(&filter);
        for _ in 0..200 {
            *verdicts.entry(check(&mut random, &kernel, &filter)).or_default() += 1;
        }
        let unused = active(filter.filter.clone());
        assert_eq!(kernel.filters.rule_matches(&unused), filter.rule_matches(|_, _| 0));
    }
    verdicts
}

#[test]
fn the_kernel_and_user_space_agree_with_the_reference() {
    let verdicts = compare(|random, kernel, filter| {
        let sample = samples::sample(random);
        let frame = sample.frame();
        let expected = reference::verdict(&filter.filter, &sample);
        let user = in_user_space(filter, sample.direction, &frame, &OffloadHeader::PLAIN);
        assert_eq!(
            (kernel.verdict(sample.direction, &frame), user),
            (expected, expected),
            "{sample:?}\n{:?}",
            filter.filter
        );
        expected
    });
    assert!(verdicts.len() == 6 && verdicts.values().all(|count| *count > 500), "{verdicts:?}");
}

#[test]
fn the_kernel_and_user_space_agree_on_damaged_frames() {
    let verdicts = compare(|random, kernel, filter| {
        let sample = samples::sample(random);
        let mut frame = sample.frame();
        for _ in 0..random.random_range(1..4) {
            let values = [0, 1, 6, 8, 17, 43, 44, 58, 60, 0x4f, random.random()];
            let at = random.random_range(14..frame.len());
            frame[at] = values[random.random_range(0..values.len())];
        }
        frame.truncate(random.random_range(SHORTEST_FRAME..2 * frame.len()));
        let user = in_user_space(filter, sample.direction, &frame, &OffloadHeader::PLAIN);
        assert_eq!(kernel.verdict(sample.direction, &frame), user, "{frame:02x?}\n{:?}", filter.filter);
        user
    });
    assert_eq!(verdicts.len(), 6, "{verdicts:?}");
}

fn allowing_everything() -> ActiveFilter {
    active(Filter { access_lists: vec![["allow out".parse().unwrap()].into()], ..Filter::default() })
}

fn outbound(address: &str, content: Content) -> Vec<u8> {
    let address = address.parse().unwrap();
    let direction = Direction::Out;
    Sample { direction, remote_mac: [2; 6], source: address, destination: address, hops: 255, extensions: 0, content }
        .frame()
}

const SYN: Content = Content::Ports { protocol: 6, from: 1, to: 22, tcp_flags: 2 };

#[test]
fn known_evasions_are_dropped() {
    let with_extension = |mut frame: Vec<u8>, kind: u8| {
        let next = std::mem::replace(&mut frame[20], kind);
        frame[19] += 8;
        [&frame[..54], &[next, 0, 0, 0, 0, 0, 0, 0], &frame[54..]].concat()
    };
    let advertisement = outbound("fe80::1", Content::Icmp { kind: 134, target: [0; 16].into() });
    let mut tiny_fragment = outbound("10.0.0.5", SYN);
    tiny_fragment[17] = 28;
    let plain = outbound("10.0.0.5", SYN);
    let evasions = [
        ("a fragmented router advertisement", with_extension(advertisement, 44)),
        ("a routing header", with_extension(outbound("2001:db8::5", SYN), 43)),
        ("TCP flags in the padding", tiny_fragment),
        ("a second VLAN tag", [&plain[..12], &[0x81, 0, 0, 10], &plain[12..]].concat()),
    ];
    let filter = allowing_everything();
    let mut kernel = Kernel::load();
    kernel.set(&filter);
    assert_eq!(kernel.verdict(Direction::Out, &with_extension(outbound("2001:db8::5", SYN), 44)), Ok(()));
    for (evasion, frame) in evasions {
        assert_eq!(kernel.verdict(Direction::Out, &frame), Err(Cause::Unparsable), "{evasion}");
        assert_eq!(
            in_user_space(&filter, Direction::Out, &frame, &OffloadHeader::PLAIN),
            Err(Cause::Unparsable),
            "{evasion}"
        );
    }
}

#[test]
fn enforced_addresses_cannot_be_evaded_by_arp_or_an_opaque_header() {
    let filter = active(Filter { sources: Some(vec!["10.0.0.5".parse().unwrap()]), ..Filter::default() });
    let mut kernel = Kernel::load();
    kernel.set(&filter);
    let with_byte = |mut frame: Vec<u8>, at: usize, value| {
        frame[at] = value;
        frame
    };
    let behind = |header| with_byte(outbound(samples::LINK_LOCAL, Content::Gre), 20, header);
    for (case, frame, expected) in [
        ("ARP", outbound("10.0.0.5", Content::Arp), Ok(())),
        ("ARP for another MAC", with_byte(outbound("10.0.0.5", Content::Arp), 27, 0), Err(Cause::WrongAddress)),
        ("VRRP", behind(112), Ok(())),
        ("AH", behind(51), Err(Cause::RouterMessage)),
        ("Shim6", behind(140), Err(Cause::RouterMessage)),
        ("an experimental header", behind(253), Err(Cause::RouterMessage)),
        ("AH with a hop limit of 64", with_byte(behind(51), 21, 64), Ok(())),
    ] {
        let user = in_user_space(&filter, Direction::Out, &frame, &OffloadHeader::PLAIN);
        assert_eq!((kernel.verdict(Direction::Out, &frame), user), (expected, expected), "{case}");
    }
}

#[test]
fn a_checksum_offload_cannot_rewrite_a_checked_field() {
    let verdict = |checksum_start, checksum_offset| {
        let offload = OffloadHeader { needs_checksum: true, checksum_start, checksum_offset, ..OffloadHeader::PLAIN };
        in_user_space(&allowing_everything(), Direction::Out, &outbound("10.0.0.5", SYN), &offload)
    };
    assert_eq!(verdict(34, 16), Ok(()));
    assert_eq!(verdict(34, 2), Err(Cause::Unparsable), "the destination port");
    assert_eq!(verdict(20, 8), Err(Cause::Unparsable), "the source address");
}

#[test]
fn a_filter_that_is_missing_in_the_kernel_passes_nothing() {
    assert_eq!(Kernel::load().verdict(Direction::Out, &outbound("10.0.0.5", SYN)), Err(Cause::AccessList));
}
