//! A real request and the expected result for every method, in calling order.

/// One call.
pub struct Call {
    /// `LanService/CreateLan`
    pub method: &'static str,
    pub request: &'static str,
    pub expected: Expected,
    /// Placeholders for later calls, with where the answer has them.
    pub remembers: &'static [(&'static str, &'static str)],
}

pub enum Expected {
    /// JSON pointers into the answer, and the JSON that must be there (`null`: nothing).
    Answer(&'static [(&'static str, &'static str)]),
    /// Pieces of the status: its message, the reason, what its details name.
    Refusal(&'static [&'static str]),
}

impl Call {
    const fn remembering(self, remembers: &'static [(&'static str, &'static str)]) -> Self {
        Self { remembers, ..self }
    }

    /// Whether it changes nothing, so that it may be repeated.
    pub fn reads(&self) -> bool {
        let verb = self.method.rsplit('/').next().unwrap_or_default();
        verb.starts_with("Get") || verb.starts_with("List")
    }
}

const fn answers(method: &'static str, request: &'static str, fields: &'static [(&'static str, &'static str)]) -> Call {
    Call { method, request, expected: Expected::Answer(fields), remembers: &[] }
}

const fn refuses(method: &'static str, request: &'static str, pieces: &'static [&'static str]) -> Call {
    Call { method, request, expected: Expected::Refusal(pieces), remembers: &[] }
}

#[rustfmt::skip]
pub const CALLS: &[Call] = &[
    // LANs, and every kind of refusal.
    answers("LanService/CreateLan", r#"{"lanId": "alpha", "lan": {"uplinks": [{"director": "directors/d1", "port": "lan0"}]}}"#, &[("/lan/name", r#""lans/alpha""#), ("/outcome/effects/0/change", r#""CHANGE_TYPE_CREATED""#)]),
    answers("LanService/GetLan", r#"{"name": "lans/alpha"}"#, &[("/uplinks/0/director", r#""directors/d1""#), ("/uplinks/0/port", r#""lan0""#)]),
    answers("LanService/ListLans", "{}", &[("/lans/0/name", r#""lans/alpha""#), ("/lans/1/name", r#""lans/prod""#), ("/totalSize", "2")]),
    refuses("LanService/CreateLan", r#"{"lanId": "alpha", "lan": {}}"#, &["lans/alpha", "ErrorInfo", "RESOURCE_EXISTS"]),
    refuses("LanService/UpdateLan", r#"{"lan": {"name": "lans/alpha", "etag": "1"}}"#, &["ErrorInfo", "STALE_ETAG"]),
    answers("LanService/UpdateLan", r#"{"lan": {"name": "lans/alpha", "uplinks": [{"director": "directors/d2", "port": "lan0"}]}}"#, &[("/lan/uplinks/0/director", r#""directors/d2""#), ("/lan/uplinks/1", "null")]),
    answers("LanService/RenameLan", r#"{"name": "lans/alpha", "newId": "omega"}"#, &[("/lan/name", r#""lans/omega""#)]),
    answers("LanService/RenameLan", r#"{"name": "lans/omega", "newId": "alpha"}"#, &[]),
    refuses("LanService/RenameLan", r#"{"name": "lans/alpha", "newId": "prod"}"#, &["RESOURCE_EXISTS"]),
    answers("LanService/DeleteLan", r#"{"name": "lans/alpha", "validateOnly": true}"#, &[("/outcome/validateOnly", "true"), ("/outcome/effects/0/change", r#""CHANGE_TYPE_DELETED""#)]),
    answers("LanService/GetLan", r#"{"name": "lans/alpha"}"#, &[("/name", r#""lans/alpha""#)]),
    answers("LanService/DeleteLan", r#"{"name": "lans/alpha", "requestId": "once"}"#, &[("/outcome/replayed", "null")]),
    answers("LanService/DeleteLan", r#"{"name": "lans/alpha", "requestId": "once"}"#, &[("/outcome/replayed", "true")]),
    refuses("LanService/GetLan", r#"{"name": "lans/alpha"}"#, &["there is no LAN 'alpha'", "ErrorInfo", "RESOURCE_NOT_FOUND", "lans/alpha"]),
    refuses("ConfigurationService/ApplyConfiguration", r#"{"changes": [{"createLan": {"lanId": "alpha"}}, {"delete": {"name": "lans/prod"}}]}"#, &["RESOURCE_IN_USE"]),
    answers("ConfigurationService/ApplyConfiguration", r#"{"changes": [{"createLan": {"lanId": "alpha"}}], "validateOnly": true}"#, &[("/outcome/effects/0/resource", r#""lans/alpha""#)]),
    refuses("LanService/DeleteLan", r#"{"name": "lans/prod"}"#, &["ErrorInfo", "PreconditionFailure", "templates/web"]),
    refuses("LanService/CreateLan", r#"{"lanId": "No Name", "lan": {}}"#, &["BadRequest", "lan_id"]),

    // SANs, pools, QoS policies.
    answers("SanService/CreateSan", r#"{"sanId": "array", "san": {"uplinks": [{"director": "directors/d1", "port": "iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array"}]}}"#, &[("/san/name", r#""sans/array""#)]),
    answers("SanService/UpdateSan", r#"{"san": {"name": "sans/array", "uplinks": [{"director": "directors/d1", "port": "iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array"}, {"director": "directors/d2", "port": "iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array"}, {"director": "directors/d3", "port": "iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array"}]}}"#, &[("/san/uplinks/2/director", r#""directors/d3""#)]),
    answers("SanService/RenameSan", r#"{"name": "sans/array", "newId": "other"}"#, &[("/san/name", r#""sans/other""#)]),
    answers("SanService/RenameSan", r#"{"name": "sans/other", "newId": "array"}"#, &[]),
    answers("SanService/GetSan", r#"{"name": "sans/array"}"#, &[("/uplinks/1/director", r#""directors/d2""#)]),
    refuses("SanService/ListTargets", r#"{"portal": "array"}"#, &["BadRequest", "portal"]),
    answers("SanService/ListSans", r#"{"staleOk": false}"#, &[("/sans/0/name", r#""sans/array""#), ("/totalSize", "1")]),
    answers("PoolService/CreatePool", r#"{"poolId": "wwns", "pool": {"wwn": {"ranges": [{"first": "50:00:00:00:00:00:01:00", "last": "50:00:00:00:00:00:01:ff"}]}, "quarantine": "60s"}}"#, &[("/pool/name", r#""pools/wwns""#), ("/pool/quarantine", r#""60s""#)]),
    answers("PoolService/GetPool", r#"{"name": "pools/wwns"}"#, &[("/wwn/ranges/0/last", r#""50:00:00:00:00:00:01:ff""#)]),
    answers("PoolService/UpdatePool", r#"{"pool": {"name": "pools/wwns", "wwn": {"ranges": [{"first": "50:00:00:00:00:00:01:00", "last": "50:00:00:00:00:00:02:ff"}]}, "quarantine": "0s"}}"#, &[("/pool/wwn/ranges/0/last", r#""50:00:00:00:00:00:02:ff""#)]),
    answers("PoolService/ListPools", r#"{"pageSize": 1}"#, &[("/pools/0/name", r#""pools/macs""#), ("/pools/1", "null"), ("/totalSize", "2")]),
    answers("QosPolicyService/CreateQosPolicy", r#"{"qosPolicyId": "gold", "qosPolicy": {"minMbps": 100, "maxMbps": 1000}}"#, &[("/qosPolicy/name", r#""qosPolicies/gold""#), ("/qosPolicy/maxMbps", "1000")]),
    answers("QosPolicyService/UpdateQosPolicy", r#"{"qosPolicy": {"name": "qosPolicies/gold", "minMbps": 100, "maxMbps": 2000}}"#, &[("/qosPolicy/maxMbps", "2000")]),
    answers("QosPolicyService/GetQosPolicy", r#"{"name": "qosPolicies/gold"}"#, &[("/minMbps", "100"), ("/maxMbps", "2000")]),
    answers("QosPolicyService/EnforceQosPolicies", "{}", &[("/outcome/effects/0", "null")]),
    answers("QosPolicyService/ListQosPolicies", "{}", &[("/qosPolicies/0/enforced", "true"), ("/qosPolicies/0/name", r#""qosPolicies/gold""#)]),
    refuses("QosPolicyService/CreateQosPolicy", r#"{"qosPolicyId": "bad", "qosPolicy": {"minMbps": 2, "maxMbps": 1}}"#, &["BadRequest", "qos_policy.min_mbps"]),

    // Access lists, and a preview of a new CA.
    answers("AccessListService/CreateAccessList", r#"{"accessListId": "web", "accessList": {"rules": ["ALLOW in 6 port 443"]}}"#, &[("/accessList/rules/0", r#""allow in tcp port 443""#)]),
    refuses("AccessListService/CreateAccessList", r#"{"accessListId": "bad", "accessList": {"rules": ["allow in", "allow in port 1"]}}"#, &["BadRequest", "access_list.rules[1]"]),
    answers("AccessListService/UpdateAccessList", r#"{"accessList": {"name": "accessLists/web", "rules": ["allow out"]}}"#, &[("/accessList/rules/0", r#""allow out""#)]),
    answers("AccessListService/RenameAccessList", r#"{"name": "accessLists/web", "newId": "www"}"#, &[("/accessList/name", r#""accessLists/www""#)]),
    answers("AccessListService/GetAccessList", r#"{"name": "accessLists/www"}"#, &[("/rules/0", r#""allow out""#), ("/rules/1", "null")]),
    answers("AccessListService/ListAccessLists", "{}", &[("/totalSize", "1")]),
    answers("AccessListService/DeleteAccessList", r#"{"name": "accessLists/www"}"#, &[("/outcome/effects/0/resource", r#""accessLists/www""#)]),
    answers("ClusterService/RotateCa", r#"{"validateOnly": true}"#, &[("/outcome/validateOnly", "true")]),

    // A template, a profile made from it, its adapters.
    answers("TemplateService/CreateTemplate", r#"{"templateId": "db", "template": {"mode": "TEMPLATE_MODE_UPDATING", "vnics": {"eth0": {"lan": "lans/prod", "macPool": "pools/macs"}}, "vhbas": {"hba0": {"san": "sans/array", "wwnPool": "pools/wwns"}}}}"#, &[("/template/name", r#""templates/db""#)]),
    answers("TemplateService/GetTemplate", r#"{"name": "templates/db"}"#, &[("/vhbas/hba0/wwnPool", r#""pools/wwns""#)]),
    answers("TemplateService/ListTemplates", "{}", &[("/templates/0/name", r#""templates/db""#), ("/totalSize", "2")]),
    answers("ProfileService/CreateProfile", r#"{"profileId": "db-1", "profile": {"template": "templates/db"}}"#, &[("/profile/name", r#""profiles/db-1""#), ("/profile/vhbas/hba0/wwpn", r#""50:00:00:00:00:00:01:00""#)]),
    answers("TemplateService/UpdateTemplate", r#"{"template": {"name": "templates/db", "mode": "TEMPLATE_MODE_UPDATING", "vnics": {"eth0": {"lan": "lans/prod", "macPool": "pools/macs", "mtu": 1400}}, "vhbas": {"hba0": {"san": "sans/array", "wwnPool": "pools/wwns", "qosPolicy": "qosPolicies/gold"}}}}"#, &[("/template/vnics/eth0/mtu", "1400")]),
    answers("ProfileService/GetProfile", r#"{"name": "profiles/db-1"}"#, &[("/vnics/eth0/mtu", "1400"), ("/vhbas/hba0/qosPolicy", r#""qosPolicies/gold""#)]),
    answers("ProfileService/GetProfileLogs", r#"{"name": "profiles/db-1", "cursor": "s1/7"}"#, &[("/cursor", r#""s1/7""#)]),
    refuses("ProfileService/GetProfileLogs", r#"{"name": "profiles/db-1", "cursor": "7"}"#, &["BadRequest", "cursor"]),
    refuses("ProfileService/GetProfile", r#"{"name": "profiles/none"}"#, &["ErrorInfo", "RESOURCE_NOT_FOUND", "profiles/none"]),
    answers("ProfileService/ListProfiles", "{}", &[("/profiles/0/name", r#""profiles/db-1""#), ("/profiles/1/name", r#""profiles/web-1""#)]),
    answers("VnicService/CreateVnic", r#"{"parent": "profiles/db-1", "vnicId": "eth9", "vnic": {"lan": "lans/prod", "fixedMac": "02:00:5e:10:00:01"}}"#, &[("/vnic/name", r#""profiles/db-1/vnics/eth9""#), ("/vnic/mac", r#""02:00:5e:10:00:01""#)]),
    refuses("VnicService/CreateVnic", r#"{"parent": "profiles/db-1", "vnicId": "eth8", "vnic": {"lan": "lans/prod", "fixedMac": "02:00:5e:10:00:01"}}"#, &["ErrorInfo", "profiles/db-1/vnics/eth9"]),
    answers("VnicService/UpdateVnic", r#"{"vnic": {"name": "profiles/db-1/vnics/eth9", "lan": "lans/prod", "fixedMac": "02:00:5e:10:00:02", "vlan": {"access": 7}}}"#, &[("/vnic/mac", r#""02:00:5e:10:00:02""#), ("/vnic/vlan/access", "7")]),
    answers("VnicService/UpdateVnic", r#"{"vnic": {"name": "profiles/db-1/vnics/eth9", "mtu": 1400}, "updateMask": {"paths": ["mtu"]}}"#, &[("/vnic/mtu", "1400"), ("/vnic/mac", r#""02:00:5e:10:00:02""#)]),
    answers("VnicService/GetVnic", r#"{"name": "profiles/db-1/vnics/eth9"}"#, &[("/vlan/access", "7")]),
    answers("VnicService/ListVnics", r#"{"parent": "profiles/db-1"}"#, &[("/vnics/0/name", r#""profiles/db-1/vnics/eth0""#), ("/vnics/1/name", r#""profiles/db-1/vnics/eth9""#)]),
    answers("VnicService/DeleteVnic", r#"{"name": "profiles/db-1/vnics/eth9"}"#, &[("/outcome/effects/0/change", r#""CHANGE_TYPE_DELETED""#)]),
    refuses("VnicService/GetVnic", r#"{"name": "profiles/db-1/vnics/eth9"}"#, &["RESOURCE_NOT_FOUND"]),
    answers("VhbaService/CreateVhba", r#"{"parent": "profiles/db-1", "vhbaId": "hba1", "vhba": {"san": "sans/array", "wwnPool": "pools/wwns"}}"#, &[("/vhba/wwpn", r#""50:00:00:00:00:00:01:02""#)]),
    answers("VhbaService/UpdateVhba", r#"{"vhba": {"name": "profiles/db-1/vhbas/hba1", "san": "sans/array", "wwnPool": "pools/wwns", "qosPolicy": "qosPolicies/gold"}}"#, &[("/vhba/qosPolicy", r#""qosPolicies/gold""#), ("/vhba/wwpn", r#""50:00:00:00:00:00:01:02""#)]),
    answers("VhbaService/GetVhba", r#"{"name": "profiles/db-1/vhbas/hba1"}"#, &[("/wwnn", r#""50:00:00:00:00:00:01:03""#)]),
    answers("VhbaService/ListVhbas", r#"{"parent": "profiles/db-1"}"#, &[("/vhbas/1/name", r#""profiles/db-1/vhbas/hba1""#)]),
    answers("VhbaService/DeleteVhba", r#"{"name": "profiles/db-1/vhbas/hba1"}"#, &[("/outcome/effects/0/change", r#""CHANGE_TYPE_DELETED""#)]),

    // Volumes, on a SAN without a driver. The tests in `snapshots` have one.
    answers("VolumeService/ListVolumes", r#"{"askArrays": true}"#, &[("/volumes", "null")]),
    answers("VolumeService/ListSnapshots", r#"{"parent": "profiles/db-1"}"#, &[("/snapshots", "null")]),
    refuses("VolumeService/AttachVolume", r#"{"name": "volumes/none", "profile": "profiles/db-1", "mount": "data"}"#, &["RESOURCE_NOT_FOUND"]),
    refuses("VolumeService/DeleteVolume", r#"{"name": "volumes/none"}"#, &["RESOURCE_NOT_FOUND"]),
    refuses("VolumeService/CreateSnapshot", r#"{"parent": "profiles/db-1", "snapshotId": "s"}"#, &["STORAGE_REFUSED", "no writable mount"]),
    refuses("VolumeService/RestoreSnapshot", r#"{"name": "profiles/db-1/snapshots/s"}"#, &["RESOURCE_NOT_FOUND"]),
    refuses("VolumeService/DeleteSnapshot", r#"{"name": "profiles/db-1/s"}"#, &["BadRequest", "name"]),
    refuses("VolumeService/CloneProfile", r#"{"snapshot": "profiles/db-1/snapshots/s", "profileId": "copy", "vlan": 9}"#, &["RESOURCE_NOT_FOUND"]),
    refuses("VolumeService/FreezeProfile", r#"{"name": "profiles/db-1", "duration": "301s"}"#, &["BadRequest", "duration"]),
    refuses("VolumeService/ThawProfile", r#"{"name": "profiles/db-1"}"#, &["PROFILE_NOT_BOUND"]),
    refuses("VolumeService/TestDriver", r#"{"name": "sans/array"}"#, &["has no driver"]),

    // Servers; the profile goes to one, to another, and away.
    answers("ServerService/CreateServer", r#"{"serverId": "s9", "server": {"spare": true}}"#, &[("/server/name", r#""servers/s9""#)]),
    answers("ServerService/UpdateServer", r#"{"server": {"name": "servers/s9", "maxAdapters": 3}}"#, &[("/server/maxAdapters", "3")]),
    answers("ServerService/UpdateServer", r#"{"server": {"name": "servers/s9", "spare": true}, "updateMask": {"paths": ["spare"]}, "requestId": "part"}"#, &[("/server/spare", "true"), ("/server/maxAdapters", "3")]),
    answers("ServerService/UpdateServer", r#"{"server": {"name": "servers/s9", "maxAdapters": 3}}"#, &[("/server/spare", "null")]),
    answers("ServerService/UpdateServer", r#"{"server": {"name": "servers/s9", "spare": true}, "updateMask": {"paths": ["spare"]}, "requestId": "part"}"#, &[("/outcome/replayed", "true")]),
    refuses("ServerService/UpdateServer", r#"{"server": {"name": "servers/s9"}, "updateMask": {"paths": ["spare"]}, "requestId": "part"}"#, &["REQUEST_ID_REUSED"]),
    refuses("ServerService/UpdateServer", r#"{"server": {"name": "servers/s9"}, "updateMask": {"paths": ["spare", "update_time"]}}"#, &["BadRequest", "update_mask", "update_time"]),
    refuses("ServerService/UpdateServer", r#"{"server": {"name": "servers/none"}, "updateMask": {"paths": ["spare"]}}"#, &["RESOURCE_NOT_FOUND"]),
    answers("ServerService/GetServer", r#"{"name": "servers/s9"}"#, &[("/maxAdapters", "3"), ("/spare", "null")]),
    answers("ServerService/ListServers", "{}", &[("/servers/4/name", r#""servers/s9""#), ("/totalSize", "5")]),
    answers("ServerService/RenameServer", r#"{"name": "servers/s9", "newId": "s8"}"#, &[("/server/name", r#""servers/s8""#)]),
    answers("ServerService/RenameServer", r#"{"name": "servers/s8", "newId": "s9"}"#, &[]),
    answers("ServerService/ForgetMachine", r#"{"name": "servers/s9"}"#, &[("/server/name", r#""servers/s9""#)]),
    refuses("ServerService/ForgetMachine", r#"{"name": "servers/s77"}"#, &["RESOURCE_NOT_FOUND"]),
    answers("ServerService/ConfirmServerOff", r#"{"name": "servers/s9"}"#, &[("/outcome/effects/0/field", r#""confirmed_off""#)]),
    refuses("ServerService/ConfirmServerOff", r#"{"name": "servers/s2"}"#, &["it answers on a rail"]),
    answers("ServerService/ListWaitingMachines", "{}", &[("/machines", "null")]),
    refuses("ServerService/ApproveMachine", r#"{"serverId": "m1", "key": "6f1d90b2c85d7c2f0e8b1a4c639e473a"}"#, &["no machine with this key is waiting"]),
    answers("ServerService/GetBootSettings", "{}", &[("/directors/0/a", r#""10.71.1.1""#)]),
    answers("ServerService/DeleteServer", r#"{"name": "servers/s9"}"#, &[("/outcome/effects/0/resource", r#""servers/s9""#)]),
    answers("ProfileService/DeployProfile", r#"{"name": "profiles/db-1", "server": "servers/s2"}"#, &[("/profile/binding/server", r#""servers/s2""#)]),
    refuses("ProfileService/DeployProfile", r#"{"name": "profiles/db-1", "server": "servers/s3"}"#, &["PreconditionFailure", "PROFILE_ALREADY_BOUND"]),
    answers("ProfileService/MoveProfile", r#"{"name": "profiles/db-1", "server": "servers/s3", "validateOnly": true}"#, &[("/outcome/disruptions", "null")]),
    answers("ServerService/EvacuateServer", r#"{"name": "servers/s2", "target": "servers/s3", "validateOnly": true}"#, &[("/moves/0/profile", r#""profiles/db-1""#), ("/moves/0/target", r#""servers/s3""#)]),
    answers("ServerService/RefillServer", r#"{"name": "servers/s2", "validateOnly": true}"#, &[("/moves", "null"), ("/outcome/validateOnly", "true")]),
    answers("ClusterService/WhatIf", r#"{"servers": ["servers/s2"]}"#, &[("/quorumRemains", "true"), ("/profiles/0/result", r#""FORECAST_RESULT_STOPS""#)]),
    refuses("ClusterService/WhatIf", r#"{"labels": {"rack": "none"}}"#, &["BadRequest", "no server or director has these labels"]),
    refuses("ProfileService/DeployProfile", r#"{"name": "profiles/db-1"}"#, &["BadRequest", "no shared spare"]),
    refuses("ServerService/EvacuateServer", r#"{"name": "servers/s2"}"#, &["no spare server"]),
    answers("ProfileService/UpdateProfile", r#"{"profile": {"name": "profiles/db-1", "spareLabels": {"rack": "r1"}}}"#, &[("/profile/spareLabels/rack", r#""r1""#), ("/profile/template", r#""templates/db""#)]),
    refuses("ProfileService/UpdateProfile", r#"{"profile": {"name": "profiles/db-1", "service": "/bin/sh"}}"#, &["BadRequest", "profile.service"]),
    refuses("ProfileService/AcceptVolume", r#"{"name": "profiles/db-1", "mount": "x"}"#, &["has no mount"]),
    refuses("ProfileService/RestartProfile", r#"{"name": "profiles/db-1"}"#, &["has no service"]),
    refuses("ProfileService/UpdateProfile", r#"{"profile": {"name": "profiles/db-1", "maxRestarts": 101}}"#, &["BadRequest", "profile.max_restarts"]),
    answers("ProfileService/CreateProfile", r#"{"profileId": "job", "profile": {"service": "web", "onFailure": "ON_FAILURE_MOVE"}}"#, &[("/profile/onFailure", r#""ON_FAILURE_MOVE""#)]),
    answers("ProfileService/StopProfile", r#"{"name": "profiles/job"}"#, &[("/profile/stopped", "true")]),
    answers("ProfileService/StartProfile", r#"{"name": "profiles/job"}"#, &[("/profile/stopped", "null")]),
    answers("ProfileService/DeleteProfile", r#"{"name": "profiles/job"}"#, &[]),
    refuses("ProfileService/CancelRelease", r#"{"name": "profiles/db-1"}"#, &["PreconditionFailure", "NOTHING_PENDING"]),
    answers("ProfileService/MoveProfile", r#"{"name": "profiles/db-1", "server": "servers/s3"}"#, &[("/profile/binding/target", r#""servers/s3""#)]),
    answers("ProfileService/GetProfile", r#"{"name": "profiles/db-1"}"#, &[("/binding/server", r#""servers/s3""#), ("/binding/state", r#""BINDING_STATE_ACTIVE""#)]),

    // Homes.
    answers("VnicService/GetVnic", r#"{"name": "profiles/web-1/vnics/eth0"}"#, &[]).remembering(&[("home", "/home/director")]),
    answers("VnicService/MoveVnicHome", r#"{"name": "profiles/web-1/vnics/eth0", "director": "directors/{not:home}"}"#, &[("/vnic/home/director", r#""directors/{not:home}""#)]),
    answers("VnicService/GetVnic", r#"{"name": "profiles/web-1/vnics/eth0"}"#, &[("/home/director", r#""directors/{not:home}""#)]),
    answers("VhbaService/GetVhba", r#"{"name": "profiles/db-1/vhbas/hba0"}"#, &[]).remembering(&[("home", "/home/director")]),
    answers("VhbaService/RescanVhba", r#"{"name": "profiles/db-1/vhbas/hba0"}"#, &[("/vhba/session/director", r#""directors/{home}""#), ("/vhba/session/phase", r#""login""#)]),
    refuses("VhbaService/RescanVhba", r#"{"name": "profiles/db-1/vhbas/hba9"}"#, &["ErrorInfo", "hba9"]),
    refuses("VhbaService/TestDuplicateLogin", r#"{"name": "profiles/db-1/vhbas/hba0", "director": "directors/{home}"}"#, &["ErrorInfo", "no working session"]),
    answers("VhbaService/MoveVhbaHome", r#"{"name": "profiles/db-1/vhbas/hba0", "director": "directors/{not:home}"}"#, &[("/vhba/home/director", r#""directors/{not:home}""#)]),
    answers("FailoverService/ListFailovers", r#"{"pageSize": 1}"#, &[("/failovers/0/moves/0/resource", r#""profiles/db-1/vhbas/hba0""#), ("/failovers/0/moves/0/from", r#""directors/{home}""#)]).remembering(&[("failover", "/failovers/0/name")]),
    answers("FailoverService/GetFailover", r#"{"name": "failovers/{failover}"}"#, &[("/moves/0/to", r#""directors/{not:home}""#), ("/operator", "{}")]),
    answers("TrafficService/GetTraffic", r#"{"limit": 1}"#, &[("/ports/0/speedMbps", "10000"), ("/ports/1", "null")]),
    refuses("FailoverService/GetFailover", r#"{"name": "failovers/f-0"}"#, &["ErrorInfo", "RESOURCE_NOT_FOUND"]),
    // Other names: what refers to them follows, and who is deployed stays so.
    answers("ProfileService/RenameProfile", r#"{"name": "profiles/db-1", "newId": "db-2"}"#, &[("/profile/name", r#""profiles/db-2""#), ("/profile/binding/server", r#""servers/s3""#)]),
    answers("VnicService/CreateVnic", r#"{"parent": "profiles/db-2", "vnicId": "eth7", "vnic": {"lan": "lans/prod", "macPool": "pools/macs"}}"#, &[]),
    answers("VnicService/RenameVnic", r#"{"name": "profiles/db-2/vnics/eth7", "newId": "eth8"}"#, &[("/vnic/name", r#""profiles/db-2/vnics/eth8""#), ("/vnic/device/name", r#""eth7""#), ("/outcome/effects/0/field", r#""name""#)]),
    refuses("VnicService/RenameVnic", r#"{"name": "profiles/db-2/vnics/eth0", "newId": "eth8"}"#, &["RULED_BY_TEMPLATE"]),
    answers("VhbaService/CreateVhba", r#"{"parent": "profiles/db-2", "vhbaId": "hba7", "vhba": {"san": "sans/array", "wwnPool": "pools/wwns"}}"#, &[]),
    answers("VhbaService/RenameVhba", r#"{"name": "profiles/db-2/vhbas/hba7", "newId": "hba8"}"#, &[("/vhba/name", r#""profiles/db-2/vhbas/hba8""#)]),
    answers("TemplateService/RenameTemplate", r#"{"name": "templates/db", "newId": "database"}"#, &[("/template/name", r#""templates/database""#)]),
    answers("PoolService/RenamePool", r#"{"name": "pools/wwns", "newId": "names"}"#, &[("/pool/name", r#""pools/names""#)]),
    answers("QosPolicyService/RenameQosPolicy", r#"{"name": "qosPolicies/gold", "newId": "best"}"#, &[("/qosPolicy/name", r#""qosPolicies/best""#)]),
    answers("ProfileService/GetProfile", r#"{"name": "profiles/db-2"}"#, &[("/template", r#""templates/database""#), ("/vhbas/hba0/wwnPool", r#""pools/names""#), ("/vhbas/hba0/qosPolicy", r#""qosPolicies/best""#), ("/binding/state", r#""BINDING_STATE_ACTIVE""#)]),
    answers("TemplateService/RenameTemplate", r#"{"name": "templates/database", "newId": "db"}"#, &[]),
    answers("PoolService/RenamePool", r#"{"name": "pools/names", "newId": "wwns"}"#, &[]),
    answers("QosPolicyService/RenameQosPolicy", r#"{"name": "qosPolicies/best", "newId": "gold"}"#, &[]),
    answers("ProfileService/RenameProfile", r#"{"name": "profiles/db-2", "newId": "db-1"}"#, &[]),
    answers("ProfileService/UndeployProfile", r#"{"name": "profiles/db-1"}"#, &[("/profile/binding/state", r#""BINDING_STATE_RELEASING""#)]),
    answers("ProfileService/GetProfile", r#"{"name": "profiles/db-1"}"#, &[("/binding", "null")]),
    answers("ProfileService/DeleteProfile", r#"{"name": "profiles/db-1"}"#, &[("/outcome/effects/0/resource", r#""profiles/db-1""#)]),
    answers("TemplateService/DeleteTemplate", r#"{"name": "templates/db"}"#, &[("/outcome/effects/0/resource", r#""templates/db""#)]),
    answers("QosPolicyService/DeleteQosPolicy", r#"{"name": "qosPolicies/gold"}"#, &[("/outcome/effects/0/resource", r#""qosPolicies/gold""#)]),
    answers("SanService/DeleteSan", r#"{"name": "sans/array"}"#, &[("/outcome/effects/0/resource", r#""sans/array""#)]),
    answers("PoolService/ReleasePool", r#"{"name": "pools/wwns"}"#, &[("/outcome/effects/0/field", r#""retired""#)]),
    answers("PoolService/DeletePool", r#"{"name": "pools/wwns"}"#, &[("/outcome/effects/0/resource", r#""pools/wwns""#)]),

    // Users and tokens.
    answers("UserService/CreateUser", r#"{"userId": "bert", "user": {"roles": ["ROLE_VIEWER"]}}"#, &[("/user/name", r#""users/bert""#)]),
    answers("UserService/UpdateUser", r#"{"user": {"name": "users/bert", "roles": ["ROLE_NETWORK_ADMIN"]}}"#, &[("/user/roles", r#"["ROLE_NETWORK_ADMIN"]"#)]),
    refuses("UserService/IssueCertificate", r#"{"name": "users/bert", "publicKey": "AAAA"}"#, &["public_key"]),
    answers("UserService/IssueCertificate", r#"{"name": "users/bert", "publicKey": "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEquMl1qoBoZSxPC6hO6RL86dA1Y2QoRnA8cwmlp9Veh7jX5If4Xjb/UJcT2nKvUfUwzcA6oX7fQsCRquQmcqPTA=="}"#, &[]).remembering(&[("certificate", "/certificate/certificate")]),
    answers("UserService/GetOwnCertificate", "{}", &[]).remembering(&[("certificate", "/certificate")]),
    refuses("UserService/CreateApiToken", r#"{"name": "users/bert", "tokenId": "ci", "hash": "twra1.0"}"#, &["32 hexadecimal digits"]),
    refuses("UserService/DeleteApiToken", r#"{"name": "users/bert", "tokenId": "ci"}"#, &["has no token"]),
    answers("UserService/RenameUser", r#"{"name": "users/bert", "newId": "carl"}"#, &[("/user/name", r#""users/carl""#)]),
    answers("UserService/GetUser", r#"{"name": "users/carl"}"#, &[("/roles/0", r#""ROLE_NETWORK_ADMIN""#)]),
    answers("UserService/DeleteUser", r#"{"name": "users/carl"}"#, &[("/outcome/effects/0/resource", r#""users/carl""#)]),
    answers("UserService/ListUsers", "{}", &[("/users/0/name", r#""users/anna""#), ("/totalSize", "1")]),
    answers("TokenService/CreateServerToken", r#"{"serverId": "s7"}"#, &[]).remembering(&[("token", "/token/secret")]),
    answers("TokenService/CreateDirectorToken", r#"{"directorId": "d7"}"#, &[]).remembering(&[("token", "/token/secret")]),
    answers("TokenService/CreateLoginToken", "{}", &[]).remembering(&[("token", "/token/secret")]),
    answers("TokenService/RedeemLoginToken", r#"{"secret": "{token}"}"#, &[]).remembering(&[("session", "/secret")]),
    answers("UserService/GetCaller", "{}", &[("/user", r#""users/anna""#), ("/roles/0", r#""ROLE_CLUSTER_ADMIN""#)]),

    // Directors and the cluster.
    answers("ClusterService/FinalizeUpgrade", "{}", &[]).remembering(&[("finalised", "/outcome/revision")]),
    answers("DirectorService/RestartDirector", r#"{"name": "directors/d1", "validateOnly": true}"#, &[]).remembering(&[("version", "/installedVersion")]),
    refuses("DirectorService/RestartDirector", r#"{"name": "directors/d1"}"#, &["not drained"]),
    answers("DirectorService/ListDirectors", "{}", &[("/directors/2/name", r#""directors/d3""#), ("/totalSize", "3")]),
    answers("DirectorService/CreateDirector", r#"{"directorId": "d9", "director": {"id": "9", "role": "DIRECTOR_ROLE_WITNESS", "rails": {"a": "10.71.1.9", "b": "10.72.1.9"}, "apiAddress": "10.71.1.9:7400"}}"#, &[("/director/id", r#""9""#)]),
    answers("DirectorService/UpdateDirector", r#"{"director": {"name": "directors/d9", "id": "9", "role": "DIRECTOR_ROLE_SPARE", "adminState": "ADMIN_STATE_ENABLED", "rails": {"a": "10.71.1.9", "b": "10.72.1.9"}, "apiAddress": "d9.example:7400"}}"#, &[("/director/apiAddress", r#""d9.example:7400""#)]),
    answers("DirectorService/GetDirector", r#"{"name": "directors/d9"}"#, &[("/role", r#""DIRECTOR_ROLE_SPARE""#), ("/rails/b", r#""10.72.1.9""#)]),
    answers("DirectorService/RenameDirector", r#"{"name": "directors/d9", "newId": "d7"}"#, &[("/director/name", r#""directors/d7""#)]),
    answers("DirectorService/ConfirmDirectorOff", r#"{"name": "directors/d7"}"#, &[("/outcome/effects/0/field", r#""confirmed_off""#)]),
    answers("DirectorService/GetDirector", r#"{"name": "directors/d7"}"#, &[("/confirmedOff", "true")]),
    refuses("DirectorService/ConfirmDirectorOff", r#"{"name": "directors/d1"}"#, &["it answers on a rail"]),
    answers("DirectorService/DeleteDirector", r#"{"name": "directors/d7"}"#, &[("/outcome/effects/0/change", r#""CHANGE_TYPE_DELETED""#)]),
    refuses("DirectorService/CreateDirector", r#"{"directorId": "d8", "director": {"id": "9", "role": "DIRECTOR_ROLE_WITNESS", "rails": {"a": "10.71.1.9", "b": "10.72.1.9"}, "apiAddress": "10.71.1.9:7400"}}"#, &["ErrorInfo", "DIRECTOR_ID_TAKEN"]),
    answers("VnicService/GetVnic", r#"{"name": "profiles/web-1/vnics/eth0"}"#, &[]).remembering(&[("home", "/home/director")]),
    answers("DirectorService/DrainDirector", r#"{"name": "directors/{home}"}"#, &[("/director/adminState", r#""ADMIN_STATE_DRAINED""#)]),
    answers("DirectorService/DrainDirector", r#"{"name": "directors/{not:home}"}"#, &[("/director/adminState", r#""ADMIN_STATE_DRAINED""#)]),
    answers("VnicService/ListVnics", r#"{"parent": "profiles/web-1"}"#, &[("/vnics/0/home/director", r#""directors/{neither:home}""#), ("/vnics/1/home/director", r#""directors/{neither:home}""#)]),
    answers("TaskService/ListTasks", r#"{"pageSize": 1}"#, &[("/tasks/0/kind", r#""TASK_KIND_DRAIN""#)]).remembering(&[("task", "/tasks/0/name")]),
    answers("TaskService/GetTask", r#"{"name": "tasks/{task}"}"#, &[("/subject", r#""directors/{not:home}""#), ("/state", r#""TASK_STATE_SUCCEEDED""#)]),
    refuses("TaskService/DismissTask", r#"{"name": "tasks/{task}"}"#, &["TASK_REFUSED", "has not failed"]),
    answers("ProblemService/ListProblems", r#"{"profile": "profiles/web-1"}"#, &[("/problems/0/reason", r#""REASON_NO_SUCCESSOR""#)]).remembering(&[("problem", "/problems/0/name")]),
    answers("ProblemService/AcknowledgeProblem", r#"{"name": "problems/{problem}"}"#, &[("/outcome/replayed", "null")]),
    refuses("ProblemService/AcknowledgeProblem", r#"{"name": "problems/p-0"}"#, &["RESOURCE_NOT_FOUND"]),
    refuses("ClusterService/UpgradeCluster", r#"{"restartAll": true}"#, &["is drained"]),
    refuses("ClusterService/RebootCluster", r#"{"resume": true}"#, &["none to continue"]),
    refuses("ClusterService/StartCluster", "{}", &["the cluster is not stopped"]),
    answers("ClusterService/StopCluster", r#"{"validateOnly": true}"#, &[("/outcome/effects/0/after", r#""stopped""#)]),
    refuses("ClusterService/CancelUpgrade", "{}", &["no upgrade is running"]),
    answers("DirectorService/ListDirectorPorts", r#"{"name": "directors/{home}"}"#, &[("/lanPorts/0/up", "true")]),
    answers("TrafficService/GetProfileHistory", r#"{"name": "profiles/web-1"}"#, &[("/step", r#""60s""#)]),
    answers("TrafficService/GetHistory", r#"{"resource": "profiles/web-1/vnics/eth0"}"#, &[("/missingDirectors", "null")]),
    answers("DirectorService/ResumeDirector", r#"{"name": "directors/{home}"}"#, &[("/director/adminState", r#""ADMIN_STATE_ENABLED""#)]),
    answers("DirectorService/ResumeDirector", r#"{"name": "directors/{not:home}"}"#, &[("/director/adminState", r#""ADMIN_STATE_ENABLED""#)]),
    answers(
        "ClusterService/UpdateCluster",
        r#"{"cluster": {"timing": {"missedHellos": 3}}}"#,
        &[("/cluster/timing/missedHellos", "3"), ("/outcome/effects/0/field", r#""timing""#)],
    ),
    answers("ClusterService/Rebalance", "{}", &[("/outcome/effects/0/field", r#""home""#)]),
    answers("FailoverService/ListFailovers", r#"{"pageSize": 1}"#, &[("/failovers/0/rebalance", "{}"), ("/failovers/0/moves/0/from", r#""directors/{neither:home}""#), ("/failovers/0/moves/1", "null")]),
    answers("DirectorService/TransferLeadership", r#"{"name": "directors/{asked}", "requestId": "lead"}"#, &[("/outcome/replayed", "null")]),
    answers("DirectorService/TransferLeadership", r#"{"name": "directors/{not:asked}"}"#, &[]),
    answers("DirectorService/TransferLeadership", r#"{"name": "directors/{asked}", "requestId": "lead"}"#, &[("/outcome/replayed", "true")]),
    answers("ClusterService/GetCluster", "{}", &[("/leader", r#""directors/{not:asked}""#)]),
    answers("DirectorService/TransferLeadership", r#"{"name": "directors/{asked}"}"#, &[]),
    answers("ClusterService/GetCluster", r#"{"withStateHash": true}"#, &[("/name", r#""lab""#), ("/leader", r#""directors/{asked}""#), ("/answeredBy", r#""directors/{asked}""#), ("/boundAdapters", "2"), ("/directors/2/alive", "true")]),
    answers("ClusterService/ListPaths", r#"{"pageSize": 1}"#, &[("/paths/0/peer", r#""directors/{not:asked}""#), ("/paths/1", "null")]),
    answers("ClusterService/ListPaths", r#"{"peer": "servers/s1"}"#, &[("/paths/0/director", r#""directors/{asked}""#), ("/paths/0/peer", r#""servers/s1""#), ("/paths/1/up", "true")]),
    answers("ClusterService/ListAuditEntries", r#"{"resourcePrefix": "lans/alpha"}"#, &[("/entries/0/resource", r#""lans/alpha""#), ("/totalSize", "4")]),
];
