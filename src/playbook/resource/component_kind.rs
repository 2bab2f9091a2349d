//! Resource kinds that components define. The engine uses them only through [`ResourceKind`].

use std::any::Any;
use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use toml::de::ValueDeserializer;

use super::ResourceKind;
use crate::base::registry::Registry;
use crate::base::shared::Shared;

pub(crate) static COMPONENT_KINDS: Registry<[KindDefinition]> = Registry::new();

/// The playbook key of a component's resource kind, and the functions that read it.
#[derive(Debug)]
pub(crate) struct KindDefinition {
    pub(crate) word: &'static str,
    from_toml: fn(ValueDeserializer<'_>) -> Result<AnyResource, toml::de::Error>,
    from_json: fn(Value) -> serde_json::Result<AnyResource>,
}

impl KindDefinition {
    pub(crate) const fn new<T>(word: &'static str) -> Self
    where
        T: ResourceKind + Serialize + DeserializeOwned + Clone + Debug + Send + Sync + 'static,
    {
        Self {
            word,
            from_toml: |table| Ok(Box::new(T::deserialize(table)?)),
            from_json: |object| Ok(Box::new(T::deserialize(object)?)),
        }
    }

    pub(crate) fn named(word: &str) -> Option<&'static Self> {
        COMPONENT_KINDS.iter().find(|definition| definition.word == word)
    }

    pub(crate) fn read_toml(
        &self,
        table: ValueDeserializer<'_>,
    ) -> Result<Shared<ComponentKind>, toml::de::Error> {
        Ok(ComponentKind { word: self.word, resource: (self.from_toml)(table)? }.into())
    }

    pub(super) fn read_json(&self, object: Value) -> serde_json::Result<Shared<ComponentKind>> {
        Ok(ComponentKind { word: self.word, resource: (self.from_json)(object)? }.into())
    }
}

/// A resource of one of the registered kinds.
#[derive(Debug)]
pub struct ComponentKind {
    pub(super) word: &'static str,
    pub(super) resource: AnyResource,
}

impl Clone for ComponentKind {
    fn clone(&self) -> Self {
        Self { word: self.word, resource: self.resource.boxed_clone() }
    }
}

type AnyResource = Box<dyn ErasedResource>;

/// Provides `Clone` and `Serialize`, which a trait object cannot require.
pub(super) trait ErasedResource: ResourceKind + Any + Debug + Send + Sync {
    fn boxed_clone(&self) -> AnyResource;
    fn to_json(&self) -> serde_json::Result<Value>;
}

impl<T: ResourceKind + Serialize + Clone + Any + Debug + Send + Sync> ErasedResource for T {
    fn boxed_clone(&self) -> AnyResource {
        Box::new(self.clone())
    }

    fn to_json(&self) -> serde_json::Result<Value> {
        serde_json::to_value(self)
    }
}
