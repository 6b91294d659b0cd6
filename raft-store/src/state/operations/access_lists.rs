//! Access lists.

use twinrail_proto::domain::{AccessList, MAX_RULES, Revision};

use super::checks::check_count;
use crate::state::Rejection;
use crate::state::draft::Draft;

pub(super) fn create(draft: &mut Draft<'_>, list: &AccessList) -> Result<(), Rejection> {
    check_count("access_list.rules", list.rules.len(), MAX_RULES)?;
    draft.create(list.clone())
}

pub(super) fn update(draft: &mut Draft<'_>, list: &AccessList, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<AccessList>(&list.name, if_match)?;
    check_count("access_list.rules", list.rules.len(), MAX_RULES)?;
    draft.put(list.clone());
    Ok(())
}
