//! The `google.api.field_behavior` annotations (AIP-203), which mark the fields that a client may not change.

use prost_reflect::{FieldDescriptor, Value};

pub use super::generated::google::api::FieldBehavior;
use super::json::POOL;

const EXTENSION: &str = "google.api.field_behavior";

/// The annotations of the field with this full name, such as `twinrail.v1.Lan.etag`. Empty for an unknown field.
pub fn behaviors_by_name(full_name: &str) -> Vec<FieldBehavior> {
    let (message, field) = full_name.rsplit_once('.').unwrap_or_default();
    let field = POOL.get_message_by_name(message).and_then(|it| it.get_field_by_name(field));
    field.as_ref().map(behaviors).unwrap_or_default()
}

pub(super) fn behaviors(field: &FieldDescriptor) -> Vec<FieldBehavior> {
    let extension = field.parent_pool().get_extension_by_name(EXTENSION).expect("the public package imports it");
    let options = field.options();
    let values = options.get_extension(&extension);
    let numbers = values.as_list().into_iter().flatten().filter_map(Value::as_enum_number);
    numbers.filter_map(|number| FieldBehavior::try_from(number).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_descriptor_set_keeps_the_annotations() {
        assert_eq!(behaviors_by_name("twinrail.v1.Lan.etag"), [FieldBehavior::OutputOnly]);
        assert_eq!(behaviors_by_name("twinrail.v1.Director.id"), [FieldBehavior::Immutable]);
        assert_eq!(behaviors_by_name("twinrail.v1.Chap.secret"), [FieldBehavior::InputOnly]);
        assert_eq!(behaviors_by_name("twinrail.v1.Lan.uplinks"), []);
    }

    #[test]
    fn every_file_names_the_same_go_and_java_packages() {
        for file in POOL.files().filter(|it| it.package_name() == "twinrail.v1") {
            let options = file.file_descriptor_proto().options.clone().unwrap_or_default();
            assert_eq!(options.go_package(), "twinrail/v1;twinrailv1", "{}", file.name());
            assert_eq!(options.java_package(), "twinrail.v1", "{}", file.name());
        }
    }

    /// The conversions of profiles and templates do not name every field, so the compiler cannot find a forgotten one.
    #[test]
    fn every_writable_field_of_profiles_and_templates_is_converted() {
        macro_rules! api_fields {
        (() $($(#[$attribute:meta])* $name:ident: $type:ty => $api:ident,)*) => { [$(stringify!($api)),*] };
    }
        let settings = crate::settings_table!(api_fields!());
        let shared =
            ["name", "description", "vnics", "vhbas", "mounts", "service", "on_server_loss", "spare_labels", "vm"];
        for (message, own) in [("twinrail.v1.Profile", "template"), ("twinrail.v1.Template", "mode")] {
            let descriptor = POOL.get_message_by_name(message).unwrap();
            let writable: std::collections::BTreeSet<String> = descriptor
                .fields()
                .filter(|field| !behaviors(field).contains(&FieldBehavior::OutputOnly))
                .map(|field| field.name().to_owned())
                .collect();
            let converted = settings.iter().chain(&shared).chain([&own]).map(ToString::to_string).collect();
            assert_eq!(writable, converted, "{message}");
        }
    }
}
