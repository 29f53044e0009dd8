//! [`Application`]: what the binary that runs a subcommand knows about the service.

use raftbare_service::StateMachine;

use crate::admin::verify;
use crate::backend;
#[cfg(feature = "sqlite")]
use crate::backend::sqlite::Schema;
use crate::backend::upgrade_check::CheckUpgrade;
use crate::machine_type::MachineType;

#[derive(Clone, Copy)]
pub(super) struct Application {
    pub(super) service: &'static str,
    /// The oldest and the newest version. `None` for the generic tool.
    pub(super) versions: Option<(u32, u32)>,
    /// `None` for the generic tool, and for a database.
    pub(super) decode: Option<verify::Decode>,
    /// `None` for the generic tool.
    pub(super) machine: Option<(MachineType, CheckUpgrade)>,
    /// `None` for a state in memory.
    #[cfg(feature = "sqlite")]
    pub(super) schema: Option<Schema>,
}

impl Application {
    /// The generic tool works with any service.
    pub(super) const UNKNOWN: Self = Self {
        service: "",
        versions: None,
        decode: None,
        machine: None,
        #[cfg(feature = "sqlite")]
        schema: Some(Schema::UNKNOWN),
    };

    pub(super) fn of<M: StateMachine + Send>() -> Self {
        let backend = backend::of::<M>();
        Self {
            service: M::SERVICE_NAME,
            versions: Some((M::OLDEST_VERSION, M::VERSION)),
            decode: (!backend.properties.has_database).then_some(verify::decode::<M>),
            machine: Some((MachineType::of::<M>(), backend.check_upgrade)),
            #[cfg(feature = "sqlite")]
            schema: backend.schema,
        }
    }
}
