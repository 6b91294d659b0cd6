//! A machine's key from its first call to its revocation. The test plays the machine.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Context, Result, ensure};
use tonic::transport::Endpoint;
use twinrail_lab::config::INTERNAL_PORT;
use twinrail_lab::security::ca_folder;
use twinrail_lab::{Lab, Layout};
use twinrail_proto::grpc::internal::v1::join_service_client::JoinServiceClient;
use twinrail_proto::grpc::internal::v1::{EnrolRequest, EnrolResponse};
use twinrail_security::{Certificate, Connector, Fingerprint, PrivateKey, Trust, files};

use crate::harness::in_lab;

#[test]
fn only_an_approved_key_gets_a_certificate() -> Result<()> {
    in_lab(Layout { secure: true, ..Layout::one_director(1) }, |lab| {
        let cli = lab.start_directors()?;
        let (first, second) = (PrivateKey::generate()?, PrivateKey::generate()?);
        let approve = |name: &str, key: &PrivateKey| format!("server approve {name} --key {}", key.public().id());
        cli.must_fail(&approve("m1", &first), "no machine with this key is waiting")?;

        ensure!(enrol(lab, &first)? == EnrolResponse::default(), "an unknown key was admitted");
        let waiting = cli.json("server list-waiting")?;
        ensure!(waiting[0]["key"] == first.public().id().to_string(), "{waiting}");
        ensure!(waiting[0]["address"] == "10.71.1.101", "{waiting}");
        cli.run(&format!("{} --dry-run", approve("m1", &first)))?;
        ensure!(enrol(lab, &first)?.admission.is_none(), "a dry run admitted the key");

        cli.run(&approve("m1", &first))?;
        cli.run(&approve("m1", &first))?;
        cli.must_fail(&approve("m2", &first), "no machine with this key is waiting")?;
        let admission = enrol(lab, &first)?.admission.context("the approved key is not admitted")?;
        let certificate = Certificate::from_pem(&admission.certificate)?;
        ensure!(certificate.key == first.public() && certificate.principal.name.as_str() == "m1", "{certificate:?}");

        enrol(lab, &second)?;
        cli.must_fail(&approve("m1", &second), "forget-machine")?;
        cli.run("server update m1 --forget-machine")?;
        ensure!(enrol(lab, &first)? == EnrolResponse { revoked: true, admission: None }, "the old key still works");
        enrol(lab, &second)?;
        cli.run(&approve("m1", &second))?;
        ensure!(enrol(lab, &second)?.admission.is_some(), "the new key is not admitted");
        Ok(())
    })
}

fn enrol(lab: &Lab, key: &PrivateKey) -> Result<EnrolResponse> {
    let authority = std::fs::read_to_string(ca_folder(lab.run_dir()).join(files::CA_CERTIFICATE))?;
    let connector = Connector::new(Trust::Joining(Fingerprint::of_pem(&authority)?))?;
    let request = EnrolRequest { public_key: key.public().der(), ..EnrolRequest::default() };
    let director = SocketAddr::from((Ipv4Addr::new(10, 71, 1, 1), INTERNAL_PORT));
    lab.namespace("s1")?.run(|| {
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let channel =
                Endpoint::from_shared(format!("http://{director}"))?.connect_with_connector(connector).await?;
            Ok(JoinServiceClient::new(channel).enrol(request).await?.into_inner())
        })
    })
}
