//! `import` and `vacuum`: the subcommands for the SQLite file of a node that is not running.

use std::path::PathBuf;

use indicatif::HumanBytes;

use super::offline::{check_stopped, check_user};
use super::output::{Failure, Outcome, print, spinner};
use super::service_flag::ServiceFlag;
use crate::Stop;
use crate::backend::sqlite::Schema;
use crate::backend::sqlite::offline::{importer, vacuum_with};
use crate::storage::markers;
use crate::storage::open::STORE;

/// The arguments of `import`.
#[derive(Debug, clap::Args)]
pub struct Import {
    /// The SQLite file. It is not changed
    file: PathBuf,
    /// A data directory without data
    #[arg(
        long,
        short,
        alias = "dir",
        env = "RAFTBARE_DATA_DIR",
        value_name = "DIR"
    )]
    data_dir: PathBuf,
    /// The node ID of the first node
    #[arg(long, default_value_t = 1)]
    id: u64,
    /// The number of steps of SCHEMA that create the schema of the file. The cluster runs only the later steps
    #[arg(long, default_value_t = 1)]
    steps: u32,
}

impl Import {
    pub(super) async fn run(self, schema: Option<Schema>) -> Outcome {
        let (schema, dir, id) = (required(schema)?, &self.data_dir, self.id);
        check_stopped(dir).await?;
        check_user(dir)?;
        let progress = spinner("checking and copying");
        importer::run(schema, &self.file, id, dir, self.steps)?;
        drop(progress);
        print(format_args!(
            "Imported {}. Node {id} is the only member of a new cluster.\n\
             Start it, and then the others with `join` or `--peers` and empty data directories. Do not import the file on them.",
            self.file.display()
        ));
        if !schema.is_known() {
            let path = importer::write_step(dir).map_err(|it| it.cause())?;
            print(format_args!(
                "The node starts only if SCHEMA, up to step {}, creates the schema in {}",
                self.steps,
                path.display()
            ));
        }
        Ok(())
    }
}

/// The arguments of `vacuum`.
#[derive(Debug, clap::Args)]
pub struct Vacuum {
    /// The data directory of a stopped node
    #[arg(
        long,
        short,
        alias = "dir",
        env = "RAFTBARE_DATA_DIR",
        value_name = "DIR"
    )]
    data_dir: PathBuf,
    #[command(flatten)]
    service: ServiceFlag,
}

impl Vacuum {
    pub(super) async fn run(self, schema: Option<Schema>) -> Outcome {
        let (schema, dir) = (required(schema)?, &self.data_dir);
        check_stopped(dir).await?;
        check_user(dir)?;
        let found = markers::service(&dir.join(STORE)).map_err(Stop::of_file)?;
        self.service
            .check(schema.service, "this data directory", &found)?;
        let progress = spinner("rewriting the database");
        let len = HumanBytes(vacuum_with(schema, dir)?);
        drop(progress);
        print(format_args!(
            "The database has {len}, and shrinks by itself from now on. Start the node."
        ));
        Ok(())
    }
}

fn required(schema: Option<Schema>) -> Outcome<Schema> {
    let text = "this command needs a service with its state in SQLite, but this binary has its state in memory";
    schema.ok_or_else(|| Failure::usage(text.into()))
}
