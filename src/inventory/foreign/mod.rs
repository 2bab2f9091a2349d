//! Translation of the keys of other tools into the lines of an inventory, for hints.
//!
//! `rules.txt` lists the key names of tools such as Ansible, Compose and Kubernetes. The
//! [`translator::Translator`] applies them to an unknown key, and returns a
//! [`translation::Translation`]. The inventory never accepts the foreign form.
//!
//! A translation proposes only values that the type of the key accepts, and names the parts that it leaves out.

pub(super) mod rules;
pub(super) mod toml_value;
pub(super) mod translation;
pub(super) mod translator;
