//! The settings that an entry does not reset by omitting them.
//!
//! * `on_failure`: a new entry restarts its service, and an existing one that does not restart stays so. A file from
//!   before this default therefore changes nothing.
//! * `maintenance` is kept, because the operator who began it may still be working.

use twinrail_proto::domain::{OnFailure, TemplateMode};

use super::ClusterFile;

/// The file with the values that the planner needs. `described` is the cluster as it is.
pub fn complete(file: &ClusterFile, described: &ClusterFile) -> ClusterFile {
    let mut file = file.clone();
    for (name, template) in &mut file.template {
        if template.mode == TemplateMode::Initial && template.on_failure.is_none() {
            template.on_failure = Some(default(described.template.get(name).map(|before| before.on_failure)));
        }
        template.maintenance =
            template.maintenance.or(described.template.get(name).and_then(|before| before.maintenance));
        *template = template.clone().without_stated_defaults();
    }
    for (name, profile) in &mut file.profile {
        let before = described.profile.get(name);
        let template = before.unwrap_or(profile).template.as_ref();
        let old_template = template.and_then(|name| described.template.get(name));
        let template = template.and_then(|name| file.template.get(name)).or(old_template);
        if !old_template.is_some_and(|old| old.mode == TemplateMode::Updating && old.maintenance.is_some()) {
            profile.maintenance = profile.maintenance.or(before.and_then(|before| before.maintenance));
        }
        let inherits = template.is_some_and(|template| match template.mode {
            TemplateMode::Initial => profile.vnic.is_none() && profile.vhba.is_none(),
            TemplateMode::Updating => template.on_failure.is_some(),
        });
        if !inherits {
            profile.on_failure.get_or_insert(default(before.map(|before| before.on_failure)));
        }
    }
    file
}

/// `before`: the value of an existing entry, which is `None` for `nothing`.
fn default(before: Option<Option<OnFailure>>) -> OnFailure {
    if before == Some(None) { OnFailure::Nothing } else { OnFailure::Restart }
}

/// Makes a description of the cluster say `nothing`, so that another cluster gets it too. It omits a restart where there
/// is no service.
pub fn state_in_export(described: &mut ClusterFile) {
    let state = |action: &mut Option<OnFailure>, has_service: bool| {
        *action = Some(action.unwrap_or_default()).filter(|action| has_service || *action != OnFailure::Restart);
    };
    for template in described.template.values_mut().filter(|template| template.mode == TemplateMode::Initial) {
        state(&mut template.on_failure, template.service.is_some());
    }
    for profile in described.profile.values_mut() {
        let template = profile.template.as_ref().and_then(|name| described.template.get(name));
        if !template.is_some_and(|template| template.mode == TemplateMode::Updating && template.on_failure.is_some()) {
            state(&mut profile.on_failure, profile.service.is_some());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_without_the_key_restarts_unless_it_inherits_or_never_did() {
        let described: ClusterFile = toml::from_str("[profile.old]\n[profile.moved]\non_failure = 'move'").unwrap();
        let file = "[template.copied]\n[template.shared]\nmode = 'updating'\n\
                    [profile.copy]\ntemplate = 'copied'\n[profile.member]\ntemplate = 'shared'\n\
                    [profile.moved]\n[profile.new]\n[profile.old]\n[profile.quiet]\non_failure = 'nothing'";
        let file = complete(&toml::from_str(file).unwrap(), &described);
        let (restart, nothing) = (Some(OnFailure::Restart), Some(OnFailure::Nothing));
        assert!(file.template.values().map(|template| template.on_failure).eq([restart, None]));
        let expected = [None, restart, restart, restart, nothing, nothing];
        assert!(file.profile.values().map(|profile| profile.on_failure).eq(expected));
    }
}
