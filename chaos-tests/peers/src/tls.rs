//! TLS between the load generator and an S3 server.

use crate::{data::BLOCK_BYTES, sandbox::LOOPBACK_ALIAS};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned, pki_types::ServerName};
use std::{
    fs,
    io::{self, BufReader, IoSlice, Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    sync::Arc,
};

/// A self-signed ECDSA certificate that all hosts of a system share.
pub struct Certificate {
    pub dir: PathBuf,
    /// Trusts only this certificate.
    pub client: Arc<ClientConfig>,
}

impl Certificate {
    /// MinIO requires these names.
    pub const CHAIN_FILE: &str = "public.crt";
    pub const KEY_FILE: &str = "private.key";

    /// Writes the files to `parent/certs`. MinIO's hosts trust the copy in `CAs` when they connect to each other.
    pub fn create(parent: &Path) -> io::Result<Self> {
        let names = vec!["127.0.0.1".to_owned(), LOOPBACK_ALIAS.to_owned()];
        let made = rcgen::generate_simple_self_signed(names).map_err(io::Error::other)?;
        let dir = parent.join("certs");
        fs::create_dir_all(dir.join("CAs"))?;
        fs::write(dir.join(Self::CHAIN_FILE), made.cert.pem())?;
        fs::write(dir.join("CAs").join(Self::CHAIN_FILE), made.cert.pem())?;
        fs::write(dir.join(Self::KEY_FILE), made.signing_key.serialize_pem())?;

        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).map_err(io::Error::other)?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(io::Error::other)?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(Self { dir, client: Arc::new(client) })
    }
}

/// Completes the handshake, so that it is not part of a timed run.
pub fn connect(
    config: Arc<ClientConfig>,
    socket: TcpStream,
) -> io::Result<StreamOwned<ClientConnection, BufferedSocket>> {
    let name = ServerName::IpAddress(socket.peer_addr()?.ip().into());
    let mut connection = ClientConnection::new(config, name).map_err(io::Error::other)?;
    // A whole block then leaves in one system call.
    connection.set_buffer_limit(None);
    let mut socket = BufferedSocket(BufReader::with_capacity(BLOCK_BYTES, socket));
    while connection.is_handshaking() {
        connection.complete_io(&mut socket)?;
    }
    Ok(StreamOwned::new(connection, socket))
}

/// rustls reads a few KiB at a time. A system call for each read would take CPU time from the servers.
pub struct BufferedSocket(BufReader<TcpStream>);

impl Read for BufferedSocket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Write for BufferedSocket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.get_mut().write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.get_mut().write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.get_mut().flush()
    }
}
