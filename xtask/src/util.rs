//! Helpers that all tasks share: child processes, console output, builds of the workspace, and code blocks in READMEs.
//!
//! Imports no other module of this crate.

pub(crate) mod built_page;
pub(crate) mod checksums;
pub(crate) mod console;
pub(crate) mod long;
pub(crate) mod process;
pub(crate) mod readme;
pub(crate) mod recordings;
pub(crate) mod selected_tests;
pub(crate) mod workspace;
