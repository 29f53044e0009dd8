//! Deletes a large range of a table in steps.

use redb::{Key, KeyRange, ReadableTable, Table};

use crate::simulation::Result;

/// Even an empty row takes time, so a step counts each row with this many bytes more.
pub(super) const ROW_COST: usize = 256;

/// Deletes about so many bytes at the start of the range. Returns whether the range had any rows.
pub(super) fn delete_some<K>(
    table: &mut Table<K, &[u8]>,
    keys: impl KeyRange<K>,
    bytes: usize,
) -> Result<bool>
where
    K: Copy + for<'a> Key<SelfType<'a> = K> + 'static,
{
    let mut chosen = Vec::new();
    let mut cost = 0;
    for row in table.range(keys)? {
        let (key, value) = row?;
        chosen.push(key.value());
        cost += ROW_COST + value.value().len();
        if cost >= bytes {
            break;
        }
    }
    for &key in &chosen {
        table.remove(key)?;
    }
    Ok(!chosen.is_empty())
}
