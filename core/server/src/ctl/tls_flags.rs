//! [`TlsFlags`]: the options that name the TLS files. They exist only with the feature `tls`.

#[cfg(feature = "tls")]
use std::path::PathBuf;

use raftbare_service::StateMachine;

use crate::net::tls::Tls;
use crate::{Client, Error, WitnessBuilder};

/// The options that name the TLS files.
#[doc(hidden)]
#[derive(Debug, clap::Args)]
#[command(about = None, long_about = None)]
pub struct TlsFlags {
    /// The certificate of the CA, if the cluster uses TLS
    #[cfg(feature = "tls")]
    #[arg(long, env = "RAFTBARE_TLS_CA", value_name = "FILE", requires_all = ["tls_certificate", "tls_key"], display_order = 901)]
    tls_ca: Option<PathBuf>,
    /// The certificate of this process
    #[cfg(feature = "tls")]
    #[arg(
        long,
        env = "RAFTBARE_TLS_CERTIFICATE",
        value_name = "FILE",
        requires = "tls_ca",
        display_order = 902
    )]
    tls_certificate: Option<PathBuf>,
    /// The private key of that certificate
    #[cfg(feature = "tls")]
    #[arg(
        long,
        env = "RAFTBARE_TLS_KEY",
        value_name = "FILE",
        requires = "tls_ca",
        display_order = 903
    )]
    tls_key: Option<PathBuf>,
}

impl TlsFlags {
    /// Connects a client, with TLS if the options are given.
    pub async fn open_client<M: StateMachine>(
        &self,
        nodes: Vec<String>,
    ) -> Result<Client<M>, Error> {
        #[cfg(feature = "tls")]
        if let Some(tls) = self.tls() {
            return Client::open_tls(nodes, tls).await;
        }
        Client::open(nodes).await
    }

    /// Gives a witness TLS, if the options are given.
    pub fn secure(&self, witness: WitnessBuilder) -> WitnessBuilder {
        #[cfg(feature = "tls")]
        if let Some(tls) = self.tls() {
            return witness.tls(tls);
        }
        witness
    }

    /// Returns these options as they were given.
    pub(super) fn arguments(&self) -> Vec<String> {
        #[cfg(feature = "tls")]
        if let Some(tls) = self.tls() {
            let flags = [
                ("--tls-ca", tls.ca),
                ("--tls-certificate", tls.certificate),
                ("--tls-key", tls.key),
            ];
            return flags
                .map(|(flag, path)| [flag.into(), path.display().to_string()])
                .concat();
        }
        Vec::new()
    }

    pub(crate) fn tls(&self) -> Option<Tls> {
        #[cfg(not(feature = "tls"))]
        return None;
        #[cfg(feature = "tls")]
        Some(Tls {
            ca: self.tls_ca.clone()?,
            certificate: self.tls_certificate.clone()?,
            key: self.tls_key.clone()?,
        })
    }
}
