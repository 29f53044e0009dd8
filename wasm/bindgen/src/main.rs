//! `raftbare-bindgen MODULE.wasm DIRECTORY NAME`: writes `NAME.js`, `NAME.d.ts` and `NAME_bg.wasm` into `DIRECTORY`.
//!
//! The generator must have exactly the version of the `wasm-bindgen` library that was compiled in. As a package of this
//! workspace it shares the lock file, so the two cannot diverge.

use anyhow::{Result, bail};
use std::{env, path::PathBuf};
use wasm_bindgen_cli_support::Bindgen;

fn main() -> Result<()> {
    let arguments: Vec<_> = env::args_os().skip(1).collect();
    let [module, directory, name] = &arguments[..] else {
        bail!("usage: raftbare-bindgen MODULE.wasm DIRECTORY NAME");
    };
    let Some(name) = name.to_str() else {
        bail!("the name is not valid UTF-8: {}", name.display());
    };
    let mut bindgen = Bindgen::new();
    bindgen
        .input_path(module)
        .out_name(name)
        .web(true)?
        .typescript(true)
        // The package's entry points locate the module. Otherwise a bundler would include it in every build.
        .omit_default_module_path(true)
        .keep_debug(false);
    bindgen.generate(PathBuf::from(directory))
}
