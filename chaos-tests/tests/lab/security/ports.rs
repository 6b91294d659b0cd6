//! What a caller without the right key gets at each port.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tonic::Code;
use twinrail_lab::config::INTERNAL_PORT;
use twinrail_lab::scenario::{flowed_on, wait_until};
use twinrail_lab::{Lab, Layout, api};
use twinrail_proto::domain::Rail;
use twinrail_proto::rail::{Message, UDP_RAIL_PORT, parse};

use super::{call, metric};
use crate::harness::{in_lab, with_traffic};
use crate::steps::says;

const SEEN_WITHIN: Duration = Duration::from_secs(10);
const OF_DIRECTORS: &str = "RaftService/AppendEntries RaftService/Vote RaftService/PreVote RaftService/TransferLeader \
    RaftService/InstallSnapshot RaftService/DescribeStore BackupService/Read LeaderService/Call LeaderService/ReadIndex \
    LeaderService/RenewLease HomeService/VhbaSessions HomeService/Rescan";

#[test]
fn only_directors_are_answered_where_directors_call_each_other() -> Result<()> {
    in_lab(Layout::with_servers(1), |lab| {
        lab.start_cluster()?;
        let (user, server) = (lab.create_user("d1", "anna", "cluster-admin")?, lab.run_dir().join("s1/security"));
        let address = SocketAddr::new(lab.api_address("d1")?.ip(), INTERNAL_PORT);
        lab.api("d2")?.run(async |_| {
            for credentials in [None, Some(&user), Some(&server)] {
                let channel = api::connect(address, credentials.map(AsRef::as_ref)).await?;
                let agents = (credentials != Some(&server)).then_some("AgentService/Attach");
                for method in OF_DIRECTORS.split(' ').chain(agents).chain(["JoinService/Join"]) {
                    let ended = call(&channel, &format!("/twinrail.internal.v1.{method}")).await?;
                    let is_refused = [Code::Unauthenticated, Code::PermissionDenied].contains(&ended.code());
                    ensure!(is_refused, "{method} with {credentials:?}: {ended}");
                }
            }
            Ok(())
        })
    })
}

#[test]
fn an_agent_without_a_key_or_with_that_of_another_server_gets_nothing() -> Result<()> {
    in_lab(Layout::one_director(2), |lab| {
        let cli = lab.start_directors()?;
        lab.start("s1")?;
        cli.wait_until("server list", SEEN_WITHIN, |it| it[0]["name"] == "servers/s1")?;
        lab.start_with("s2", |it| drop(it.remove("security")))?;
        ensure!(!lab.wait_for_end("s2", SEEN_WITHIN)?.success(), "an agent runs without [security]");
        says(lab, "s2", "the section [security] is required")?;
        lab.start_with("s2", |it| it["security"] = toml::toml! { insecure = true }.into())?;
        says(lab, "s2", "authentication required")?;
        lab.kill("s2")?;

        let of_s1 = lab.run_dir().join("s1/security").display().to_string();
        lab.start_with("s2", |it| it["security"] = toml::Table::from_iter([("dir".to_owned(), of_s1.into())]).into())?;
        says(lab, "s2", "cannot attach as server")?;
        let servers = cli.json("server list")?;
        let own_address = lab.rail_address("s1", Rail::A)?.to_string();
        ensure!(servers[1].is_null() && servers[0]["rails"]["a"] == own_address, "{servers:#}");
        Ok(())
    })
}

#[test]
fn the_rails_take_nothing_from_a_machine_without_the_key() -> Result<()> {
    in_lab(Layout::one_director(1), |lab| {
        lab.start_cluster()?;
        the_command_port_says_nothing(lab)?;
        a_hello_without_its_tag_or_with_that_of_another_is_counted(lab)
    })
}

fn a_hello_without_its_tag_or_with_that_of_another_is_counted(lab: &mut Lab) -> Result<()> {
    lab.kill("s1")?;
    let (own, director) = (lab.rail_address("s1", Rail::A)?, lab.rail_address("d1", Rail::A)?);
    let counts =
        || ["\"unsealed\"", "\"forged\""].map(|it| metric(lab, "d1", &["frames_dropped", it]).unwrap_or_default());
    let before = counts();
    lab.namespace("s1")?.run(|| {
        let (socket, mut room) = (UdpSocket::bind((own, UDP_RAIL_PORT))?, [0; 2048]);
        socket.set_read_timeout(Some(SEEN_WITHIN))?;
        loop {
            let (length, from) = socket.recv_from(&mut room)?;
            if let (true, Ok((header, Message::Hello(hello)))) = (from.ip() == director, parse(&room[..length])) {
                socket.send_to(&room[..length], (director, UDP_RAIL_PORT))?;
                socket.send_to(&[&header.encode()[..], &hello.encode()].concat(), (director, UDP_RAIL_PORT))?;
                return Ok(());
            }
        }
    })?;
    wait_until(SEEN_WITHIN, "both are counted", || Ok(counts() == before.map(|it| it + 1.0)))
}

fn the_command_port_says_nothing(lab: &Lab) -> Result<()> {
    let address = SocketAddr::new(lab.api_address("d1")?.ip(), 7404);
    for (sent, cause) in [([b'T'; 64], "unsealed"), ([b'S'; 64], "forged")] {
        wait_until(SEEN_WITHIN, cause, || {
            let mut said = Vec::new();
            lab.namespace("s1")?.run(|| {
                let mut stream = TcpStream::connect(address)?;
                stream.set_read_timeout(Some(SEEN_WITHIN))?;
                _ = stream.write_all(&sent).and_then(|()| stream.read_to_end(&mut said));
                Ok(())
            })?;
            ensure!(said.is_empty(), "it said {said:?}");
            Ok(metric(lab, "d1", &["command_streams_refused", cause])? > 0.0)
        })?;
    }
    Ok(())
}

#[test]
fn a_recorded_call_of_a_user_or_a_director_does_nothing_when_it_is_sent_again() -> Result<()> {
    replay_calls(200)
}

#[test]
#[ignore = "the same, more often: `make test-long` runs it"]
fn nor_in_ten_thousand_tries_at_each_port() -> Result<()> {
    replay_calls(10_000)
}

fn replay_calls(times: usize) -> Result<()> {
    in_lab(Layout::one_director(1), |lab| {
        let (cli, address) = (lab.start_directors()?, lab.api_address("d1")?);
        let create = |proxy| lab.cli("s1")?.with_endpoint(&format!("https://{proxy}")).run("lan create once").map(drop);
        let recorded = record(lab, address, create)?;
        cli.run("lan delete once")?;
        replay(lab, address, &recorded, times)?;
        cli.must_fail("lan show once", "once")?;

        let vote = async |proxy| {
            let channel = api::connect(proxy, Some(&lab.operator())).await?;
            let ended = call(&channel, "/twinrail.internal.v1.RaftService/Vote").await?;
            ensure!(![Code::Unauthenticated, Code::Unavailable].contains(&ended.code()), "it was not heard: {ended}");
            Ok(())
        };
        let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build();
        let address = SocketAddr::new(address.ip(), INTERNAL_PORT);
        let recorded = record(lab, address, |proxy| lab.namespace("s1")?.run(|| runtime()?.block_on(vote(proxy))))?;
        replay(lab, address, &recorded, times)
    })
}

/// Whole, altered and cut. Each is refused in the handshake, before any call is read.
fn replay(lab: &Lab, address: SocketAddr, recorded: &[u8], times: usize) -> Result<()> {
    let refused = || metric(lab, "d1", &["callers_refused", "handshake"]);
    let before = refused()?;
    lab.namespace("s1")?.run(|| {
        for time in 0..times {
            // The first byte says that it is TLS, and stays.
            let (mut bytes, at) = (recorded.to_vec(), 1 + time * (recorded.len() - 1) / times);
            match time % 3 {
                0 => {}
                1 => bytes[at] ^= 1 << (time % 8),
                _ => bytes.truncate(at),
            }
            let mut stream = TcpStream::connect(address)?;
            _ = stream.write_all(&bytes).and_then(|()| stream.shutdown(Shutdown::Write));
            _ = stream.read_to_end(&mut Vec::new());
        }
        Ok(())
    })?;
    wait_until(SEEN_WITHIN, "each is counted", || Ok(refused()? == before + times as f64))
}

/// What a caller on s1 sends to that address, by a proxy on its own machine.
fn record(lab: &Lab, address: SocketAddr, caller: impl FnOnce(SocketAddr) -> Result<()> + Send) -> Result<Vec<u8>> {
    let (listener, mut director) =
        lab.namespace("s1")?.run(|| Ok((TcpListener::bind("127.0.0.1:0")?, TcpStream::connect(address)?)))?;
    let proxy = listener.local_addr()?;
    std::thread::scope(|scope| {
        let command = scope.spawn(move || caller(proxy));
        let mut client = listener.accept()?.0;
        let (mut from, mut to) = (director.try_clone()?, client.try_clone()?);
        scope.spawn(move || std::io::copy(&mut from, &mut to));
        let (mut recorded, mut piece) = (Vec::new(), [0; 4096]);
        while let Ok(length @ 1..) = client.read(&mut piece) {
            recorded.extend(&piece[..length]);
            _ = director.write_all(&piece[..length]);
        }
        _ = director.shutdown(Shutdown::Both);
        command.join().ok().context("the command's thread has ended")??;
        Ok(recorded)
    })
}

#[test]
fn sealed_frames_are_carried_through_a_failover() -> Result<()> {
    let layout =
        Layout { cipher: Some("aes-gcm"), ..Layout::with_servers(1).with_authenticated_frames().short_timeouts() };
    with_traffic(layout, &["s1"], |scenario| {
        let shown = scenario.cli()?.run("cluster show")?;
        let has_esp = scenario.lab.namespace("d1")?.script("ip xfrm policy")?.contains("dport 7405");
        ensure!(shown.contains("rejected ESP") != has_esp, "it is not said why the kernel does not carry: {shown}");
        let home = scenario.first_home()?;
        flowed_on("a power cut", &scenario.lose_director(&home)?)?;
        scenario.finish_unbroken().map(drop)
    })
}
