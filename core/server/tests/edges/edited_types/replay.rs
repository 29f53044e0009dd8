use std::{error::Error, fmt::Debug, fs, path::Path};

use raftbare_server::{Service, StateMachine, restore};

/// Replays the log and the backup in `deployed`. If that directory is missing, records `commands` in it.
pub(crate) async fn replay<M: StateMachine + Debug + Send>(
    deployed: &Path,
    commands: Vec<M::Command>,
) -> Result<(), Box<dyn Error>> {
    let print = |state: &M| format!("{state:?}");
    if !deployed.exists() {
        let node = Service::<M>::builder(1, deployed).start().await?;
        for command in commands {
            node.write(command).await?;
        }
        node.backup(deployed.join("backup")).await?;
        fs::write(deployed.join("state.txt"), node.read(print).await?)?;
        node.shutdown().await?;
        return Err("recorded: commit the directory, and run this test again".into());
    }
    let copies = tempfile::tempdir()?;
    restore(deployed.join("backup"), 1, copies.path().join("snapshot"))?;
    let store = copies.path().join("log/store");
    fs::create_dir_all(&store)?;
    for file in fs::read_dir(deployed.join("store"))?.flatten() {
        fs::copy(file.path(), store.join(file.file_name()))?;
    }
    let expected = fs::read_to_string(deployed.join("state.txt"))?;
    for source in ["snapshot", "log"] {
        let builder = Service::<M>::builder(1, copies.path().join(source));
        let node = builder.start().await?;
        let state = node.read(print).await?;
        node.shutdown().await?;
        assert_eq!(state, expected.trim(), "the state from the {source}");
    }
    Ok(())
}
