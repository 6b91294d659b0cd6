//! Who gets in, and who does not. Every other lab is secure too; here that is what is looked at.

mod from_open;
mod joining;
mod json;
mod ports;
mod reinstalled;
mod renewals;
mod roles;
mod rotation;

use anyhow::{Context, Result};
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use twinrail_lab::{Cli, Lab};

/// Calls any method with an empty message; how that ends, up to its first answer.
async fn call(channel: &Channel, path: &str) -> Result<Status> {
    let mut client = Grpc::new(channel.clone());
    client.ready().await?;
    let codec = tonic_prost::ProstCodec::<(), ()>::default();
    let answered = match client.server_streaming(Request::new(()), path.parse()?, codec).await {
        Ok(answer) => answer.into_inner().message().await.map(drop),
        Err(status) => Err(status),
    };
    Ok(answered.err().unwrap_or_else(|| Status::new(Code::Ok, "")))
}

/// Makes a token, and returns the file that has it. `holder`: `--server s1`.
fn token_file(lab: &Lab, cli: &Cli, holder: &str) -> Result<String> {
    let file = lab.run_dir().join(format!("token{}", holder.replace([' ', '/'], "-")));
    std::fs::write(&file, cli.run(&format!("token create {holder}"))?)?;
    Ok(file.display().to_string())
}

fn configuration(lab: &Lab, machine: &str) -> String {
    lab.run_dir().join(format!("{machine}.toml")).display().to_string()
}

/// The sum of a director's metrics whose lines have all these parts.
fn metric(lab: &Lab, director: &str, parts: &[&str]) -> Result<f64> {
    let metrics = lab.metrics(director)?;
    let lines = metrics.lines().filter(|it| !it.starts_with('#') && parts.iter().all(|part| it.contains(part)));
    lines.map(|it| it.rsplit(' ').next().unwrap_or_default().parse::<f64>().with_context(|| it.to_owned())).sum()
}
