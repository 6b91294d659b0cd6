use crate::domain::{ApiToken, Name, ResourceKind, Role, User};
use crate::grpc::v1;

use super::{Path, Problems, Stamp, etag, resource_name, timestamp};

pub fn write_role(role: Role) -> v1::Role {
    match role {
        Role::Viewer => v1::Role::Viewer,
        Role::ServerAdmin => v1::Role::ServerAdmin,
        Role::NetworkAdmin => v1::Role::NetworkAdmin,
        Role::StorageAdmin => v1::Role::StorageAdmin,
        Role::ClusterAdmin => v1::Role::ClusterAdmin,
    }
}

pub fn write_user(user: &User, stamp: Stamp) -> v1::User {
    let User { name, roles, key, tokens } = user;
    let write_token = |(id, token): (&Name, &ApiToken)| v1::ApiToken {
        token_id: id.to_string(),
        expire_time: Some(timestamp(token.expires)),
    };
    v1::User {
        name: resource_name(ResourceKind::User, name),
        roles: roles.iter().map(|it| write_role(*it).into()).collect(),
        key: key.filter(|it| !it.is_placeholder()).map(String::from).unwrap_or_default(),
        tokens: tokens.iter().map(write_token).collect(),
        etag: etag(stamp.modified),
        create_time: Some(timestamp(stamp.created_at)),
        update_time: Some(timestamp(stamp.modified_at)),
    }
}

pub fn read_user(message: v1::User, name: Name, at: &Path<'_>, problems: &mut Problems) -> Option<User> {
    let v1::User { name: _, roles, key: _, tokens: _, etag: _, create_time: _, update_time: _ } = message;
    let read = |number: i32| {
        Role::ALL.into_iter().find(|it| i32::from(write_role(*it)) == number).ok_or(format!("{number} is not a role"))
    };
    let roles = problems.check(&at.field("roles"), roles.into_iter().map(read).collect::<Result<_, _>>())?;
    Some(User { name, roles, key: None, tokens: Default::default() })
}
