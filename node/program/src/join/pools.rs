//! The pools of `director init --pools`. Their prefixes are random, so that clusters can share a LAN or a SAN.

use twinrail_proto::domain::api_address::API_SOCKET;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::pool::Ranges;
use twinrail_proto::grpc::v1::pool_service_client::PoolServiceClient;

pub async fn create() -> Result<(), String> {
    let client = PoolServiceClient::connect(format!("unix://{API_SOCKET}")).await;
    let mut client = client.map_err(|error| error.to_string())?;
    // The first 12 digits of such a UUID are all random.
    let random = uuid::Uuid::new_v4().simple().to_string();
    // 02 marks a locally administered unicast MAC, and 3 a locally assigned WWN.
    let [first, last] = ends(&format!("02{}", &random[..6]));
    let macs = Ranges::Mac(v1::MacRanges { ranges: vec![v1::MacRange { first, last }] });
    let [first, last] = ends(&format!("3{}", &random[..11]));
    let wwns = Ranges::Wwn(v1::WwnRanges { ranges: vec![v1::WwnRange { first, last }] });
    for (name, ranges) in [("macs", macs), ("wwns", wwns)] {
        let pool = Some(v1::Pool { ranges: Some(ranges), ..Default::default() });
        let request = v1::CreatePoolRequest { pool_id: name.to_owned(), pool, ..Default::default() };
        client.create_pool(request).await.map_err(|status| status.message().to_owned())?;
    }
    Ok(())
}

fn ends(prefix: &str) -> [String; 2] {
    ["0000", "ffff"].map(|suffix| format!("{prefix}{suffix}"))
}
