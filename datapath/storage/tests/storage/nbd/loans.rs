//! A client's socket is lent to its device while the load is light, and no request is lost when the loan ends.

use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use tempfile::TempDir;
use twinrail_storage::block::{BlockDevice, Request, Ticket};
use twinrail_storage::nbd::{Export, Loan, Offer, Server};

use super::support::{attach, bytes, config, error_of, request};

const WITHIN: Duration = Duration::from_secs(20);

/// Gives tickets and loans to the test.
struct Borrowing(Sender<Ticket>, Sender<Loan>);

impl BlockDevice for Borrowing {
    fn submit(&self, _: Request, ticket: Ticket) {
        _ = self.0.send(ticket);
    }

    fn offer(&self, loan: Loan) {
        _ = self.1.send(loan);
    }
}

struct Client {
    stream: UnixStream,
    tickets: Receiver<Ticket>,
    _server: (Server, TempDir),
}

impl Client {
    fn lent() -> (Self, Loan) {
        let (folder, (to_tickets, tickets), (to_loans, loans)) = (TempDir::new().unwrap(), channel(), channel());
        let device = Arc::new(Borrowing(to_tickets, to_loans));
        let offer = Offer { export: Export::plain("disk", 16 << 20, 512), device };
        let server = Server::start(&config(&folder.path().join("sock")), vec![offer]).unwrap();
        let mut client = Self { stream: attach(server.path(), ""), tickets, _server: (server, folder) };
        // With the handshake they are 16 reads of the socket.
        for _ in 0..15 {
            client.send(&reading(512));
            client.is_answered(512);
        }
        (client, loans.recv_timeout(WITHIN).expect("a loan"))
    }

    fn send(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).unwrap();
    }

    /// Completes the device's next request with so many bytes.
    fn is_answered(&mut self, length: usize) {
        self.tickets.recv_timeout(WITHIN).expect("a request").complete(Ok(bytes(length, 1)));
        let reply = self.reply(length);
        assert!(error_of(&reply) == 0 && reply[16..] == bytes(length, 1));
    }

    fn reply(&mut self, length: usize) -> Vec<u8> {
        let mut reply = vec![0; 16 + length];
        self.stream.read_exact(&mut reply).expect("a reply");
        reply
    }
}

fn reading(length: u32) -> Vec<u8> {
    request(0, 0, 1, 0, length)
}

fn writing(length: u32) -> Vec<u8> {
    [request(0, 1, 1, 0, length), vec![7; length as usize]].concat()
}

fn goes_on(loan: &Loan) -> bool {
    loan.read(&mut [0; Loan::BULK])
}

#[test]
fn only_the_borrower_reads_and_all_replies_go_out() {
    let (mut client, loan) = Client::lent();
    client.send(&reading(4 << 20));
    assert!(client.tickets.recv_timeout(Duration::from_millis(50)).is_err(), "the client's thread has read it");
    assert!(goes_on(&loan));
    client.is_answered(4 << 20);
    client.send(&request(0, 0, 1, 16 << 20, 512));
    assert!(goes_on(&loan));
    assert_eq!(error_of(&client.reply(0)), 22, "EINVAL, which the device never sees");
}

#[test]
fn a_deep_queue_and_bulk_data_end_the_loan() {
    for (length, count) in [(512, 3), (64 << 10, 1)] {
        let (mut client, loan) = Client::lent();
        client.send(&writing(length).repeat(count));
        assert!(!goes_on(&loan));
        drop(loan);
        client.send(&writing(512));
        (0..=count).for_each(|_| client.is_answered(0));
    }
}

#[test]
fn the_last_write_of_a_client_that_hangs_up_reaches_the_device() {
    let (mut client, loan) = Client::lent();
    client.send(&writing(512));
    // Another test's child process could keep a dropped stream open.
    client.stream.shutdown(Shutdown::Both).expect("shut down");
    std::thread::sleep(Duration::from_millis(50));
    assert!(goes_on(&loan) && client.tickets.try_recv().is_ok());
    assert!(!goes_on(&loan));
}
