//! Applies recorded rewrites to the text of a TOML file, keeping comments and key order.

use toml_edit::{Array, DocumentMut, Item, Key, RawString, TableLike, Value};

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
        (Action::SetBool(flag), Segment::Key(key)) if parent.get(key).is_none() => {
            parent.as_table_like_mut()?.insert(key, toml_edit::value(*flag));
        }
        (Action::SetBool(flag), _) => replace(child(parent, last)?, |_| (*flag).into())?,
        (Action::SetString(text), _) => replace(child(parent, last)?, |_| text.into())?,
        (Action::WrapInList, _) => replace(child(parent, last)?, |old| Array::from_iter([old]).into())?,
        (Action::Remove, Segment::Key(key)) => remove(parent, key)?,
        (Action::Remove, Segment::Index(at)) => remove_item(parent.as_array_mut()?, *at)?,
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

fn raw(text: Option<&RawString>) -> &str {
    text.and_then(RawString::as_str).unwrap_or_default()
}

/// Removes a key. Its comments stay, on lines of their own after the previous line.
fn remove(parent: &mut Item, name: &str) -> Option<()> {
    let table = parent.as_table_like_mut()?;
    let above = raw(table.key(name)?.leaf_decor().prefix()).to_owned();
    let earlier = table.iter().take_while(|(key, _)| *key != name).filter(|(_, item)| item.is_value());
    let previous = earlier.last().map(|(key, _)| key.to_owned());
    let removed = table.remove(name)?;
    let beside = raw(removed.as_value().and_then(|value| value.decor().suffix()));
    let lines = above.lines().chain(beside.lines()).map(str::trim).filter(|line| line.starts_with('#'));
    let mut comments: String = lines.map(|line| format!("\n{line}")).collect();
    if comments.is_empty() {
        return Some(());
    }
    if parent.is_inline_table() {
        comments.push('\n');
    }
    let decor = match (previous, parent) {
        (Some(key), parent) => parent.get_mut(&key)?.as_value_mut()?.decor_mut(),
        (None, Item::Table(table)) => table.decor_mut(),
        (None, parent) => parent.as_value_mut()?.decor_mut(),
    };
    let suffix = format!("{}{comments}", raw(decor.suffix()));
    decor.set_suffix(suffix);
    Some(())
}

/// Removes a list item. Its comments move to the end of the list.
fn remove_item(list: &mut Array, at: usize) -> Option<()> {
    let decor = list.get(at)?.decor().clone();
    list.remove(at);
    let comments = [raw(decor.prefix()), raw(decor.suffix())].into_iter().filter(|text| text.contains('#'));
    let trailing: String = comments.chain([raw(Some(list.trailing()))]).collect();
    list.set_trailing(trailing);
    Some(())
}
