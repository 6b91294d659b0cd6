//! Pools: ranges of identities. Pools never overlap, and always contain the identities allocated from them.

use std::mem::discriminant;

use twinrail_proto::domain::{AdapterKind, MacSource, Name, Pool, PoolRanges, Profile, Revision, WwnSource};

use super::addresses::{IpRanges, is_in, ranges_of};
use super::checks::invalid;
use crate::state::draft::{Draft, adapter_path};
use crate::state::identity::Identity;
use crate::state::limits::{MAX_QUARANTINE_SECONDS, MAX_RANGES_PER_POOL};
use crate::state::stored_resource::StoredResource;
use crate::state::{Rejection, rules};

pub(super) fn create(draft: &mut Draft<'_>, pool: &Pool) -> Result<(), Rejection> {
    check(draft, pool)?;
    draft.create(pool.clone())
}

pub(super) fn update(draft: &mut Draft<'_>, pool: &Pool, if_match: Option<Revision>) -> Result<(), Rejection> {
    replace(draft, pool, if_match)?;
    check_result(draft, pool)
}

/// Needs [`check_result`].
pub(super) fn replace(draft: &mut Draft<'_>, pool: &Pool, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Pool>(&pool.name, if_match)?;
    draft.put(pool.clone());
    Ok(())
}

/// Checks a pool that the draft has created or replaced.
pub(super) fn check_result(draft: &Draft<'_>, pool: &Pool) -> Result<(), Rejection> {
    check(draft, pool)?;
    let Some(before) = draft.base.pools().get(&pool.name).map(|stored| &stored.value) else { return Ok(()) };
    let present = &before.ranges;
    if discriminant(present) != discriminant(&pool.ranges) {
        let present = match present {
            PoolRanges::Mac(_) => "of MACs",
            PoolRanges::Wwn(_) => "of WWNs",
            PoolRanges::Ip(_) => "of IP addresses",
        };
        let (field, present) = ("pool.ranges".to_owned(), present.to_owned());
        return Err(Rejection::Immutable { field, key: Pool::key(&pool.name), present });
    }
    draft.all::<Profile>().try_for_each(|profile| check_drawn_kept(before, pool, profile))
}

/// `State::commit` releases the WWNs, because they are not part of the resource.
pub(super) fn check_release(draft: &Draft<'_>, pool: &Name) -> Result<(), Rejection> {
    match draft.require::<Pool>(pool)?.ranges {
        PoolRanges::Wwn(_) => Ok(()),
        _ => Err(invalid("name", "only a pool of WWNs retires its addresses; other pools reuse them by themselves")),
    }
}

fn check(draft: &Draft<'_>, pool: &Pool) -> Result<(), Rejection> {
    if pool.quarantine_seconds > MAX_QUARANTINE_SECONDS {
        let problem =
            format!("{} is too long; at most {MAX_QUARANTINE_SECONDS} s are allowed", pool.quarantine_seconds);
        return Err(invalid("pool.quarantine_seconds", problem));
    }
    match &pool.ranges {
        PoolRanges::Mac(ranges) => check_ranges(ranges).and_then(|()| check_apart(draft, &pool.name, ranges)),
        PoolRanges::Wwn(ranges) => check_ranges(ranges).and_then(|()| check_apart(draft, &pool.name, ranges)),
        PoolRanges::Ip(_) if pool.quarantine_seconds != 0 => {
            Err(invalid("pool.quarantine", "IP pools have no quarantine"))
        }
        PoolRanges::Ip(ranges) => check_ip_ranges(draft, &pool.name, ranges),
    }
}

fn check_ip_ranges(draft: &Draft<'_>, pool: &Name, ranges: &IpRanges) -> Result<(), Rejection> {
    if !(1..=MAX_RANGES_PER_POOL).contains(&ranges.len()) {
        return Err(invalid("pool.ip.ranges", format!("a pool needs 1 to {MAX_RANGES_PER_POOL} ranges")));
    }
    let subnet = ranges[0].0.subnet();
    for (position, &(first, last)) in ranges.iter().enumerate() {
        let (field, range) = (format!("pool.ip.ranges[{position}]"), format!("{}-{}", first.ip(), last.ip()));
        let overlaps =
            |others: &IpRanges| others.iter().any(|it| overlap((it.0.ip(), it.1.ip()), (first.ip(), last.ip())));
        if first.subnet() != subnet || last.subnet() != subnet || first.ip() > last.ip() {
            return Err(invalid(
                &field,
                format!("{range} is not an ascending range within {subnet}; a pool has one subnet"),
            ));
        }
        if overlaps(&ranges[..position]) {
            return Err(invalid(&field, format!("{range} overlaps an earlier range")));
        }
        if let Some(other) = draft.all::<Pool>().find(|it| it.name != *pool && ranges_of(it).is_some_and(overlaps)) {
            return Err(Rejection::PoolsOverlap { field, range, other: other.name.clone() });
        }
    }
    Ok(())
}

fn check_ranges<I: Identity>(ranges: &[(I, I)]) -> Result<(), Rejection> {
    if ranges.is_empty() {
        return Err(invalid(I::RANGES, "a pool needs at least one range"));
    }
    if ranges.len() > MAX_RANGES_PER_POOL {
        let (field, what) = (Some(I::RANGES.to_owned()), "ranges of one pool".to_owned());
        return Err(Rejection::LimitReached { field, what, limit: MAX_RANGES_PER_POOL });
    }
    for (position, &(first, last)) in ranges.iter().enumerate() {
        let bad = |problem: String| Err(invalid(&field::<I>(position), problem));
        if first > last {
            return bad(format!("{first} is above {last}; write the lower end first"));
        }
        let family = |identity: I| identity.number() >> I::FAMILY_SHIFT;
        if family(first) != family(last) {
            return bad(format!(
                "{first} and {last} differ in their {}, which must be the same throughout a range",
                I::FAMILY
            ));
        }
        if let Some(earlier) = ranges[..position].iter().position(|&earlier| overlap(earlier, (first, last))) {
            return bad(format!("overlaps {}", field::<I>(earlier)));
        }
    }
    Ok(())
}

fn field<I: Identity>(position: usize) -> String {
    format!("{}[{position}]", I::RANGES)
}

fn overlap<I: Ord>(one: (I, I), other: (I, I)) -> bool {
    one.0 <= other.1 && other.0 <= one.1
}

fn check_apart<I: Identity>(draft: &Draft<'_>, pool: &Name, ranges: &[(I, I)]) -> Result<(), Rejection> {
    for other in draft.all::<Pool>().filter(|other| other.name != *pool) {
        let taken = I::ranges(other).unwrap_or_default();
        let clash = ranges.iter().position(|&range| taken.iter().any(|&taken| overlap(range, taken)));
        if let Some(position) = clash {
            let (first, last) = ranges[position];
            let (field, range) = (field::<I>(position), format!("{first}-{last}"));
            return Err(Rejection::PoolsOverlap { field, range, other: other.name.clone() });
        }
    }
    Ok(())
}

/// The pool to record for an identity that is requested for a template's adapter. It is the template's `pool` unless
/// another pool contains the identity: the template may have used that pool when the adapter was first created.
pub(super) fn pool_holding(draft: &Draft<'_>, pool: &Name, identity: impl Identity) -> Name {
    let others = draft.all::<Pool>().filter(|it| it.name != *pool && draft.rules >= rules::IDENTITY_FROM_ANY_POOL);
    let own = draft.get::<Pool>(pool);
    own.into_iter().chain(others).find(|it| identity.is_in(it)).map_or(pool, |it| &it.name).clone()
}

/// Checks that the identity is in one of the pool's ranges.
pub(super) fn check_of_pool(
    draft: &Draft<'_>,
    pool: &Name,
    identity: impl Identity,
    field: &str,
) -> Result<(), Rejection> {
    match identity.is_in(draft.refer::<Pool>(pool, || field.to_owned())?) {
        true => Ok(()),
        false => Err(invalid(field, format!("{identity} is not in the template's pool '{pool}'"))),
    }
}

/// Checks that the updated pool still contains every identity that this profile has allocated from it.
fn check_drawn_kept(before: &Pool, pool: &Pool, profile: &Profile) -> Result<(), Rejection> {
    let in_use = |identity: String, kind, name: &Name| {
        let holder = adapter_path(&profile.name, kind, name);
        Err(Rejection::RangeInUse { pool: pool.name.clone(), identity, holder })
    };
    for vnic in profile.vnics.values() {
        if matches!(&vnic.mac_source, MacSource::Pool(from) if *from == pool.name) && !vnic.mac.is_in(pool) {
            return in_use(vnic.mac.to_string(), AdapterKind::Vnic, &vnic.name);
        }
        if let (Some(old), Some(new)) = (ranges_of(before), ranges_of(pool))
            && vnic.settings.ip_pools.contains(&pool.name)
            && let Some(address) = vnic.addresses.iter().find(|it| is_in(old, **it) && !is_in(new, **it))
        {
            return in_use(address.ip().to_string(), AdapterKind::Vnic, &vnic.name);
        }
    }
    for vhba in profile.vhbas.values() {
        if matches!(&vhba.wwn_source, WwnSource::Pool(from) if *from == pool.name)
            && let Some(wwn) = [vhba.wwpn, vhba.wwnn].into_iter().find(|wwn| !wwn.is_in(pool))
        {
            return in_use(wwn.to_string(), AdapterKind::Vhba, &vhba.name);
        }
    }
    Ok(())
}
