//! Applies recorded rewrites to the text of a TOML file, keeping comments and key order.

use toml_edit::{Array, DocumentMut, Item, Key, TableLike, Value};

use super::{Action, Rewrite, Segment};

/// Returns `text` with the rewrites applied, or `None` if a rewrite cannot be applied to the text.
pub fn replay(text: &str, rewrites: &[Rewrite]) -> Option<String> {
    if rewrites.is_empty() {
        return Some(text.to_owned());
    }
    let mut document: DocumentMut = text.parse().ok()?;
    for Rewrite { path, action } in rewrites {
        let (last, parents) = path.split_last()?;
        apply(parents.iter().try_fold(document.as_item_mut(), child)?, last, action)?;
    }
    Some(document.to_string())
}

fn child<'i>(item: &'i mut Item, segment: &Segment) -> Option<&'i mut Item> {
    match segment {
        Segment::Key(key) => item.as_table_like_mut()?.get_mut(key),
        Segment::Index(at) => item.get_mut(*at),
    }
}

fn apply(parent: &mut Item, last: &Segment, action: &Action) -> Option<()> {
    match (action, last) {
        (Action::RenameKey(new), Segment::Key(old)) => rename(parent.as_table_like_mut()?, old, new),
        (Action::SetString(text), _) => replace(child(parent, last)?, |_| text.into())?,
        (Action::WrapInList, _) => replace(child(parent, last)?, |old| Array::from_iter([old]).into())?,
        (Action::RenameKey(_), Segment::Index(_)) => return None,
    }
    Some(())
}

/// Renames a key by rebuilding its table, because `toml_edit` cannot rename a key and keep its position.
fn rename(table: &mut dyn TableLike, old: &str, new: &str) {
    let entries = table.iter().filter_map(|(name, _)| table.get_key_value(name));
    let entries: Vec<(Key, Item)> = entries.map(|(key, item)| (key.clone(), item.clone())).collect();
    table.clear();
    for (mut key, item) in entries {
        if key.get() == old {
            let (leaf, dotted) = (key.leaf_decor().clone(), key.dotted_decor().clone());
            key = Key::new(new).with_leaf_decor(leaf).with_dotted_decor(dotted);
        }
        table.entry_format(&key).or_insert(item);
    }
}

fn replace(item: &mut Item, new: impl FnOnce(Value) -> Value) -> Option<()> {
    let value = item.as_value_mut()?;
    let decor = std::mem::take(value.decor_mut());
    *value = new(value.clone());
    *value.decor_mut() = decor;
    Some(())
}
