//! Tests that need a particular release. Only a long run builds those releases, and other runs skip this module.

mod key_value;
mod services;
