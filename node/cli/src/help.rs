//! The examples in the long help. They are kept in one table because many subcommands share a generic definition.
//! A unit test of the binary parses every example.

use clap::Command;

const SHORT_FOOTER: &str = "Use --help for examples and for client options such as --endpoint, --dry-run and --output.";

const LONG_FOOTER: &str = "\
Exit status:
  0  Success
  1  The request failed or was rejected
  2  The command line is invalid
  3  The change is committed but has not taken effect, or the server is not ready in time
  4  With `apply --exit-code`: the cluster differed from the file

Examples:
  twinrail status
  twinrail profile create web-1 --vnic eth0,lan=prod,mac-pool=macs
  twinrail profile deploy web-1 --server s1
  twinrail profile list --endpoint https://d1.example,https://d2.example --output json";

/// A subcommand and its arguments. Keep printed lines within 100 columns, where clap wraps them.
const EXAMPLES: &[(&str, &str)] = &[
    ("director", "--config /etc/twinrail/director.toml"),
    ("director add", "d4 --id 4 --rail-a 10.71.1.4 --rail-b 10.72.1.4 --api 10.71.1.4:7400"),
    ("director update", "d3 --role spare"),
    ("director drain", "d1 --dry-run"),
    ("director drain", "d1 --timeout 1m"),
    ("director init", "--cluster dc1 --name d1 --rail-a 10.71.1.1 --rail-b 10.72.1.1"),
    ("director join", "--token-file d2.token"),
    ("director join", "--token-file d3.token --role witness"),
    ("cluster upgrade", "--dry-run"),
    ("cluster reboot", "--dry-run"),
    ("cluster reboot", "--label rack=a"),
    ("doctor", "--listen 10.71.1.1,10.72.1.1"),
    ("doctor", "--peer 10.71.1.1,10.72.1.1"),
    ("check-config", "/etc/twinrail/director.toml"),
    ("server", "--config /etc/twinrail/server.toml"),
    ("server create", "s3 --spare"),
    ("server update", "s3 --no-spare"),
    ("server update", "s1 --forget-machine"),
    ("server update", "s3 --label rack=r1"),
    ("server update", "s2 --shared-spare"),
    ("server update", "s1 --maintenance"),
    ("server evacuate", "s1 --dry-run"),
    ("server evacuate", "s1 --to s4"),
    ("server refill", "s1"),
    ("cluster what-if", "--server s1 --director d2"),
    ("cluster what-if", "--label rack=r1"),
    ("server build-image", "/srv/tftp/twinrail.efi --append console=ttyS0"),
    ("server approve", "s5 --key 6f1d90b2c85d7c2f0e8b1a4c639e473a"),
    ("server join", "--token-file s1.token"),
    ("server join", "--token-file s1.token --no-start"),
    ("server wait", "--timeout 2m"),
    ("server wait", "--profile db-1 --timeout 2m"),
    ("lan create", "prod --port eno1"),
    ("lan create", "backup --uplink d1=eno2 --uplink d2=eno3"),
    ("lan update", "prod --uplink d4=eno1 --wait"),
    ("lan update", "prod --remove-uplink d3"),
    ("san create", "array --port iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array"),
    ("san create", "files --port file:/var/lib/twinrail/san --disk root,size=10GiB"),
    ("san update", "array --chap-user twinrail --chap-secret-file array.secret"),
    ("san update", "files --mask 50:01:43:80:00:00:00:01,lun=0,disk=root"),
    ("san update", "array --driver lio"),
    ("san qualify", "array"),
    ("san discover", "192.0.2.7 --initiator naa.5001438000000001"),
    ("san qualify", "array --vhba scratch/hba0 --lun 1 > report.txt"),
    ("pool create", "macs --mac-range random"),
    ("pool create", "wwns --wwn-range 50:01:43:80:00:00:00:00-50:01:43:80:00:00:ff:ff"),
    ("pool create", "web-ips --ip-range 10.0.0.100-10.0.0.199/24"),
    ("pool update", "macs --quarantine 1h"),
    ("pool release", "wwns --dry-run"),
    ("web", "--endpoint https://d1.example"),
    ("web", "--listen 0.0.0.0 --host ui.example --tls-cert ui.crt --tls-key ui.key"),
    ("web login", "https://ui.example:7480 --user anna"),
    ("qos create", "db --min 2Gbps --max 5Gbps"),
    (
        "access-list create",
        "web --rule 'allow in tcp port 443' --rule 'allow out tcp established' \\\n    --rule 'allow in icmp-errors'",
    ),
    ("access-list update", "web --rule 'allow in tcp from 10.0.0.0/8' --rule 'allow out'"),
    ("access-list update", "web --add-rule 'allow in tcp port 80'"),
    ("find", "0254.5700.002a"),
    ("find", "naa.5001438000000001"),
    ("profile history", "db-1 --since 22:00 --until 03:00"),
    ("profile logs", "db-1 --follow"),
    ("profile exec", "db-1 -- ip address"),
    ("qos update", "db --no-max"),
    ("qos enforce", "--dry-run"),
    ("template create", "web --vnic eth0,lan=prod,mac-pool=macs,vlan=10"),
    ("template create", "db --mode updating --vhba hba0,san=array,wwn-pool=wwns"),
    ("template update", "db --vnic eth0,lan=prod,mac-pool=macs,mtu=9000 --dry-run"),
    ("template update", "web \\\n    --vnic eth0,lan=prod,mac-pool=macs,ip-pool=web-ips,route=default@10.0.0.1"),
    ("template update", "db --mount data,vhba=hba0,lun=1 --service postgres"),
    ("profile create", "web-1 --template web"),
    ("profile create", "db-1 --vnic eth0,lan=prod,mac-pool=macs \\\n    --vhba hba0,san=array,wwn-pool=wwns"),
    ("profile create", "web-2 --template web --service nginx --on-server-loss spare"),
    ("profile update", "db-1 --mount data,vhba=hba0,lun=1 --service postgres --wait"),
    ("profile update", "db-1 --mount data,size=200GiB"),
    ("profile clone", "db-1 db-test --snapshot before-upgrade --vlan 99"),
    ("profile freeze", "db-1 --for 30s"),
    ("snapshot create", "db-1 before-upgrade"),
    ("snapshot restore", "db-1 before-upgrade"),
    ("volume attach", "db-1-data-42 --profile db-2 --mount data"),
    ("driver tgt", "/srv/volumes iqn.2026-11.net.example:array"),
    ("driver lio", "vg0/thin iqn.2026-11.net.example:array --present"),
    ("profile libvirt-xml", "vm1"),
    ("profile update", "db-1 --on-server-loss spare --spare-label rack=r1"),
    ("profile update", "db-1 --on-failure move --max-restarts 2 --apart db"),
    ("profile update", "db-1 --mount data,vhba=hba0,lun=1,options=noatime+discard"),
    ("profile update", "db-1 --maintenance"),
    ("profile stop", "db-1"),
    ("profile start", "db-1"),
    ("profile restart", "db-1 --dry-run"),
    ("profile restart", "db-1"),
    ("profile accept-volume", "db-1 data"),
    ("profile deploy", "web-1 --server s1"),
    ("profile deploy", "web-7 --if-needed"),
    ("profile undeploy", "web-1"),
    ("profile move", "web-1 --to s2 --dry-run"),
    ("profile move", "web-1 --to s2"),
    ("profile move", "vm1 --to s2 --live"),
    ("vnic create", "web-1/eth1 --lan prod --mac-pool macs --vlan 20 --wait"),
    ("vnic update", "web-1/eth0 --mtu 9000"),
    ("vnic update", "web-1/eth1 --trunk 10,20 --allow-mac any"),
    ("vnic update", "web-1/eth0 --address 10.0.0.5/24 --route default@10.0.0.1"),
    ("vnic update", "web-1/eth0 --no-address --ip-pool web-ips"),
    ("vnic rename", "web-1/eth0 eth5"),
    ("vnic move", "web-1/eth0 --to d2 --wait"),
    ("vhba create", "db-1/hba1 --san array --wwn-pool wwns --wait"),
    ("vhba update", "db-1/hba0 --luns 0,1,7"),
    ("vhba move", "db-1/hba0 --to d2 --wait"),
    ("user create", "anna --role network-admin,storage-admin"),
    ("user update", "anna --role viewer"),
    ("user certificate", "anna --dir anna-credentials"),
    ("user token create", "ci pipeline --expires 90d"),
    ("token create", "--server s1"),
    ("token create", "--director d2"),
    ("cluster update", "--director-lost-after 200ms --lease 3s"),
    ("cluster update", "--server-lost-after 30s"),
    ("cluster update", "--quorum-grace 7d"),
    ("cluster audit", "--resource profiles/web- --limit 100"),
    ("cluster backup", "twinrail.backup --config /etc/twinrail/director.toml \\\n    --passphrase-file pass.txt"),
    ("cluster restore", "twinrail.backup --config /etc/twinrail/director.toml \\\n    --passphrase-file pass.txt"),
    ("cluster recover", "--config /etc/twinrail/director.toml --dry-run"),
    ("problem list", "--all --profile db-1"),
    ("problem watch", "--output json"),
    ("task list", "--open"),
    ("task wait", "t-42 --timeout 5m"),
    ("history", "profiles/db-1/vhbas/hba0"),
    ("history", "lans/prod --director d1 --day"),
    ("event watch", "--resource profiles/"),
    ("event watch", "--since 42 --output json"),
    ("top", "--limit 5"),
    ("top", "--limit 1000 --output json"),
    ("export", "> cluster.toml"),
    ("export", "--without-identities > staging.toml"),
    ("apply", "-f cluster.toml --dry-run"),
    ("apply", "-f cluster.toml --wait"),
    ("apply", "-f cluster.toml --prune --dry-run --exit-code"),
    ("completion", "bash > /etc/bash_completion.d/twinrail"),
];

/// Adds the examples and the list of exit statuses to the program's command tree.
pub fn with_examples(program: Command) -> Command {
    program.after_help(SHORT_FOOTER).after_long_help(LONG_FOOTER).mut_subcommands(|it| add_examples(it, ""))
}

fn add_examples(command: Command, prefix: &str) -> Command {
    let path = format!("{prefix}{}", command.get_name());
    let command = command.mut_subcommands(|it| add_examples(it, &format!("{path} ")));
    let examples = EXAMPLES.iter().filter(|(name, _)| *name == path);
    let lines: Vec<String> = examples.map(|(_, arguments)| format!("  twinrail {path} {arguments}")).collect();
    if lines.is_empty() { command } else { command.after_long_help(format!("Examples:\n{}", lines.join("\n"))) }
}

#[cfg(test)]
mod tests {
    use clap::{Args, Subcommand};

    use super::*;
    use crate::{Client, Options, ServerCommand};

    /// Finds clashing or unknown argument names without building the binary.
    #[test]
    fn the_client_commands_are_consistent() {
        let server = ServerCommand::augment_subcommands(Command::new("server"));
        Client::augment_subcommands(Options::augment_args(Command::new("twinrail"))).subcommand(server).debug_assert();
    }
}
