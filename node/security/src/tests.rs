use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;
use std::sync::Arc;

use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tower::Service;
use twinrail_proto::domain::{Name, RailAddresses};

use super::*;

const DAY: Seconds = 86_400;

fn principal(kind: Kind) -> Principal {
    Principal { cluster: "lab".to_owned(), kind, name: Name::new("one").unwrap() }
}

fn authority() -> Arc<Authority> {
    Arc::new(Authority::generate("lab").unwrap())
}

fn credentials(folder: &Path, trusted: &Authority, issuer: &Authority, issued: Seconds) -> Arc<Credentials> {
    let key = PrivateKey::generate().unwrap();
    let certificate = issuer.issue(&principal(Kind::Server), &key.public(), &[], issued, LIFETIME).unwrap();
    Credentials::create(folder, &trusted.certificate_pem(), key, &certificate.pem()).unwrap();
    Arc::new(Credentials::read(folder).unwrap())
}

/// What the client and the listener make of each other.
async fn meet(trust: Trust, listener: &Arc<Authority>, kind: Kind) -> (Result<(), String>, Option<Option<Principal>>) {
    let own = DirectorCertificate::new(listener.clone().into(), principal(kind), Vec::new(), LIFETIME).unwrap();
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let uri = format!("http://{}", socket.local_addr().unwrap()).parse().unwrap();
    let accept = async { acceptor(own.into()).unwrap().accept(socket.accept().await.unwrap().0).await };
    let (client, server) = tokio::join!(Connector::new(trust).unwrap().call(uri), accept);
    if let Ok(stream) = &server {
        assert_eq!(stream.get_ref().1.negotiated_key_exchange_group().unwrap().name(), rustls::NamedGroup::X25519);
    }
    let seen = server.ok().map(|it| presented(it.get_ref().1).map(|it| it.principal));
    (client.map(drop).map_err(|it| it.to_string()), seen)
}

#[tokio::test]
async fn both_ends_need_the_same_ca_and_only_a_director_is_called() {
    let (ours, other, folder) = (authority(), authority(), tempfile::tempdir().unwrap());
    let client = |issuer| Trust::Client(credentials(folder.path(), &ours, issuer, now()));
    let foreign = Err(HandshakeError::OtherAuthority.to_string());
    assert_eq!(meet(client(&ours), &ours, Kind::Director).await, (Ok(()), Some(Some(principal(Kind::Server)))));
    assert_eq!(meet(client(&other), &ours, Kind::Director).await.1, None);
    assert_eq!(meet(client(&ours), &other, Kind::Director).await.0, foreign);
    assert_eq!(meet(client(&ours), &ours, Kind::Server).await.0, foreign);
    assert_eq!(meet(Trust::Joining(ours.fingerprint()), &ours, Kind::Director).await, (Ok(()), Some(None)));
    assert_eq!(meet(Trust::Joining(ours.fingerprint()), &other, Kind::Director).await.0, foreign);
}

#[tokio::test]
async fn dates_do_not_end_a_handshake_and_their_errors_name_the_clock() {
    let (ours, folder) = (authority(), tempfile::tempdir().unwrap());
    for issued in [now() - 400 * DAY, now() + DAY] {
        let credentials = credentials(folder.path(), &ours, &ours, issued);
        let certificate = credentials.certificate();
        assert!(certificate.check_dates(now()).unwrap_err().to_string().contains("clock"));
        assert!(certificate.renew_in(now()).is_zero());
        assert!(meet(Trust::Client(credentials), &ours, Kind::Director).await.1.flatten().is_some());
    }
}

#[tokio::test]
async fn an_open_director_is_named_as_one() {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let uri = format!("http://{}", socket.local_addr().unwrap()).parse().unwrap();
    let settings = async {
        let mut stream = socket.accept().await.unwrap().0;
        stream.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]).await.unwrap();
        stream
    };
    let mut connector = Connector::new(Trust::Joining(authority().fingerprint())).unwrap();
    let (connected, _stream) = tokio::join!(connector.call(uri), settings);
    assert_eq!(connected.err().unwrap().to_string(), HandshakeError::Open.to_string());
}

#[test]
fn a_certificate_lives_thirty_days_from_an_hour_before_and_is_due_after_ten() {
    let (issued, key) = (1_800_000_000, PrivateKey::generate().unwrap().public());
    let it = authority().issue(&principal(Kind::User), &key, &[], issued, LIFETIME).unwrap();
    assert_eq!((it.not_before, it.not_after), (issued - 3_600, issued + 30 * DAY));
    assert_eq!(it.renew_in(issued).as_secs(), 10 * DAY);
    assert_eq!(it.principal.to_string(), "twinrail://lab/user/one");
    assert_eq!(Certificate::from_pem(&it.pem().replace('\n', "\r\n")).unwrap().key.id(), key.id());
}

#[test]
fn a_ca_is_private_and_comes_back_from_its_files_and_from_a_backup() {
    let (ours, folder) = (authority(), tempfile::tempdir().unwrap());
    assert!(Authority::read(folder.path()).unwrap().is_none());
    authority().write(folder.path()).unwrap();
    ours.write(folder.path()).unwrap();
    assert_eq!(folder.path().read_dir().unwrap().count(), 3, "the former one is kept");
    assert_eq!(folder.path().join(files::CA_KEY).metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let file = Authorities::from(ours.clone()).backup();
    for back in [Authorities::read(folder.path()).unwrap().unwrap(), Authorities::from_backup(&file).unwrap()] {
        let back = back.newest();
        assert_eq!((back.fingerprint(), back.derive(&[b"x"])), (ours.fingerprint(), ours.derive(&[b"x"])));
    }
    assert_ne!(ours.derive(&[b"ab", b"c"]), ours.derive(&[b"a", b"bc"]));
    files::write(folder.path(), files::CA_CERTIFICATE, authority().certificate_pem().as_bytes()).unwrap();
    assert!(Authority::read(folder.path()).err().unwrap().to_string().contains("does not match the private key"));
}

#[test]
fn a_token_holds_for_its_ca_its_scope_and_its_time_and_not_when_altered() {
    let ours = authority();
    let rails = RailAddresses { a: [10, 71, 1, 1].into(), b: "fd72::1".parse().unwrap() };
    let token = Token {
        principal: principal(Kind::Server),
        id: 7,
        ends: 100,
        authority: ours.fingerprint(),
        verbs: [false, true],
        rdma_disks: [true, false],
        protects_frames: true,
        aes_gcm: true,
        directors: vec![(Name::new("d1").unwrap(), rails)],
    };
    let text = token.sign(&ours, b"");
    let wrapped = format!("\u{feff}token: {}\r\n  {}\ngive it to s5.", &text[..70], &text[70..]);
    assert_eq!(Token::verify(&wrapped, &ours, b"", 100), Ok(token));
    assert!(Token::verify(&text, &ours, b"", 101).unwrap_err().to_string().contains("clock"));
    assert_eq!(Token::verify(&text, &ours, b"other", 0), Err(TokenError::Signature));
    assert_eq!(Token::verify(&text, &authority(), b"", 0), Err(TokenError::Signature));
    for at in 0..text.len() {
        let other = if &text[at..=at] == "A" { "B" } else { "A" };
        assert!(Token::verify(&format!("{}{other}{}", &text[..at], &text[at + 1..]), &ours, b"", 0).is_err());
        assert_eq!(Token::read(&text[..at]), Err(TokenError::Malformed));
    }
}

#[test]
fn a_ca_is_flawed_unless_its_whole_chain_is_valid() {
    let params = |name: &str, [first_day, last_day]: [i64; 2]| {
        let mut params = rcgen::CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, name);
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params.not_before = time::OffsetDateTime::UNIX_EPOCH + time::Duration::days(first_day);
        params.not_after = time::OffsetDateTime::UNIX_EPOCH + time::Duration::days(last_day);
        params
    };
    for (root_days, own_days, expected) in [
        ([1, 8], [2, 9], None),
        ([1, 9], [1, 4], Some("fabric\" expired")),
        ([1, 9], [6, 9], Some("fabric\" is not valid before")),
        ([1, 4], [1, 9], Some("root\" expired")),
        ([6, 9], [1, 9], Some("root\" is not valid before")),
    ] {
        let [root_key, key] = [(); 2].map(|()| PrivateKey::generate().unwrap().0);
        let root = params("root", root_days).self_signed(&root_key).unwrap();
        let issuer = rcgen::Issuer::new(params("root", root_days), root_key);
        let own = params("fabric", own_days).signed_by(&key, &issuer).unwrap();
        let pem = certificate::pem(own.der()) + &certificate::pem(root.der()) + &key.serialize_pem();
        let authority = Authority::from_secret_pem(&pem).unwrap();
        let flaw = authority.flaw(5 * DAY);
        assert_eq!(flaw.is_some(), expected.is_some(), "{flaw:?}");
        assert!(flaw.as_ref().zip(expected).is_none_or(|(flaw, expected)| flaw.contains(expected)), "{flaw:?}");
        assert_eq!(authority.not_after, root_days[1].min(own_days[1]).cast_unsigned() * DAY);
    }
    assert_eq!(authority().flaw(now()), None);
}

#[test]
fn files_that_root_replaces_keep_their_owner() {
    let (ours, folder) = (authority(), tempfile::tempdir().unwrap());
    let paths = [files::CA_CERTIFICATE, files::CERTIFICATE, files::KEY].map(|it| folder.path().join(it));
    let owners = || paths.each_ref().map(|it| it.metadata().map(|it| (it.uid(), it.gid())).unwrap());
    let first = credentials(folder.path(), &ours, &ours, now());
    paths.iter().for_each(|it| chown(it, Some(1_234), Some(5_678)).unwrap());
    first.save().unwrap();
    assert_eq!(owners(), [(1_234, 5_678); 3], "after a renewal");
    credentials(folder.path(), &ours, &ours, now());
    assert_eq!(owners(), [(1_234, 5_678); 3], "with a new key");
    std::fs::set_permissions(folder.path(), PermissionsExt::from_mode(0o1777)).unwrap();
    credentials(folder.path(), &ours, &ours, now());
    assert_eq!(owners(), [(0, 0); 3], "any user may have created the old files here");
}

#[test]
fn the_chain_of_an_intermediate_ca_reaches_other_directors_and_clients() {
    let params = |name: &str| {
        let mut params = rcgen::CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, name);
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params
    };
    let [root_key, key] = [(); 2].map(|()| PrivateKey::generate().unwrap().0);
    let root = certificate::pem(params("root").self_signed(&root_key).unwrap().der());
    let signed = params("fabric").signed_by(&key, &rcgen::Issuer::new(params("root"), root_key)).unwrap();
    let (own, folder) = (certificate::pem(signed.der()), tempfile::tempdir().unwrap());
    let unordered = format!("{root}{}{own}", authority().certificate_pem());
    files::write(folder.path(), files::CA_CERTIFICATE, unordered.as_bytes()).unwrap();
    files::write(folder.path(), files::CA_KEY, key.serialize_pem().as_bytes()).unwrap();
    let joined = Authority::from_secret_pem(&Authority::read(folder.path()).unwrap().unwrap().secret_pem()).unwrap();
    credentials(folder.path(), &joined, &joined, now());
    assert_eq!(std::fs::read_to_string(folder.path().join(files::CA_CERTIFICATE)).unwrap(), own + &root);
}

/// The API would interpret an empty secret as "keep the current secret".
#[test]
fn an_empty_secret_is_refused() {
    let said = crate::files::read_secret("/dev/null".as_ref()).unwrap_err().to_string();
    assert_eq!(said, "the first line is empty; it must contain the secret");
}
